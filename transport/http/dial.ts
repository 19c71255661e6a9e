/**
 * Opens the connection to a target. If the target was chosen by a user with fewer privileges than
 * this process, the actual address or file is checked instead of its name, which could refer to
 * something else a moment after the check. A refused target yields a socket that fails with the
 * reason.
 */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { closeSync, openSync, readlinkSync, realpathSync } from "node:fs";
import net from "node:net";
import { sep } from "node:path";
import { connect as connectSecurely } from "node:tls";
import { GrapevineError } from "../../core/errors.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import { isOfThisHost } from "../addresses.ts";

export type UpstreamTarget =
  | {
      readonly host: string;
      readonly port: number;
      /** True: addresses that only this host should reach are refused as `egress_denied`. */
      readonly isForRemote?: boolean;
      readonly tls?: ExternalTls;
    }
  | {
      readonly unix: string;
      /** The folder that must contain the socket once all links are resolved. */
      readonly within?: string;
    };

/** The target of a connection, for display. */
export function targetName(target: UpstreamTarget): string {
  if ("unix" in target) return `unix:${target.unix}`;
  return target.host.includes(":")
    ? `[${target.host}]:${target.port}`
    : `${target.host}:${target.port}`;
}

/** Equal for targets that may share connections: those subject to the same checks. */
export function targetKey(target: UpstreamTarget): string {
  const name = targetName(target);
  if ("unix" in target) return target.within === undefined ? name : `${name} in ${target.within}`;
  const whom = target.isForRemote === true ? " for remote clients" : "";
  const how = target.tls === undefined ? "" : ` with TLS of ${target.tls.id}`;
  return name + whom + how;
}

/** What a dial needs of the host. Tests pass one that cannot leave loopback. */
export interface Network {
  lookup(host: string): Promise<readonly LookupAddress[]>;
  connect(options: TcpOptions, tls: ExternalTls | undefined): net.Socket;
}

export const SYSTEM_NETWORK: Network = {
  lookup: (host) => lookup(host, { all: true }),
  connect: (options, tls) => (tls === undefined ? net.connect(options) : dialSecure(options, tls)),
};

export function dial(
  target: UpstreamTarget,
  options: net.SocketConstructorOpts = {},
  network = SYSTEM_NETWORK,
): net.Socket {
  if ("unix" in target) {
    const { unix, within } = target;
    if (within === undefined) return net.connect({ ...options, path: unix });
    return dialWithin(within, unix, options);
  }
  const { host, port, isForRemote, tls } = target;
  const isGuarded = isForRemote === true;
  if (isGuarded && net.isIP(host) !== 0 && isOfThisHost(host)) return failing(ownHost(host));
  return network.connect({ ...options, host, port, lookup: lookupIn(network, isGuarded) }, tls);
}

type TcpOptions = net.SocketConstructorOpts & net.TcpNetConnectOpts;

function dialSecure(options: TcpOptions, tls: ExternalTls): net.Socket {
  const { serverName, authorities, protocols } = tls;
  const socket = connectSecurely({
    ...options,
    servername: serverName,
    ALPNProtocols: [...protocols],
    ...(authorities === undefined ? {} : { ca: [...authorities] }),
  });
  // Not among the options that TLS passes on.
  return socket.setNoDelay(options.noDelay).setKeepAlive(options.keepAlive);
}

function failing(error: Error): net.Socket {
  return new net.Socket().destroy(error);
}

/** If `isGuarded`, the result leaves out the addresses that only this host should reach. */
function lookupIn(network: Network, isGuarded: boolean): net.LookupFunction {
  return (host, options, done) => {
    network.lookup(host).then(
      (found) => {
        const addresses = found.filter(({ address }) => !isGuarded || !isOfThisHost(address));
        const [first] = addresses;
        if (first === undefined) done(ownHost(host), []);
        else if (options.all === true) done(null, addresses);
        else done(null, first.address, first.family);
      },
      (error) => done(error, []),
    );
  };
}

function ownHost(host: string): GrapevineError {
  const whom = "which its proxy only opens to clients on that host";
  return new GrapevineError("egress_denied", `${host} is the agent's own host, ${whom}`);
}

/** Linux: refers to a file without opening it, to check it before connecting to it. */
const O_PATH = 0o10000000;

function dialWithin(folder: string, path: string, options: net.SocketConstructorOpts): net.Socket {
  let file: number | undefined;
  try {
    if (process.platform === "linux") file = openSync(path, O_PATH);
    // On other systems, the path could still be replaced between the two steps.
    const place = file === undefined ? realpathSync(path) : `/proc/self/fd/${file}`;
    const real = file === undefined ? place : readlinkSync(place);
    if (real.startsWith(realpathSync(folder) + sep))
      return net.connect({ ...options, path: place });
    return failing(new Error(`it leads to ${real}, outside ${folder}`));
  } catch (error) {
    return failing(error as Error);
  } finally {
    // connect has resolved the path by the time it returns.
    if (file !== undefined) closeSync(file);
  }
}
