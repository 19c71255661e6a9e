/**
 * Opens the connection to a target. If the target was chosen by a user with fewer privileges than
 * this process, the actual address or file is checked instead of its name, which could refer to
 * something else a moment after the check. A refused target yields a socket that fails with the
 * reason.
 */
import type { LookupAddress } from "node:dns";
import { closeSync, openSync, readlinkSync, realpathSync } from "node:fs";
import net from "node:net";
import { sep } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import { isOfThisHost } from "../addresses.ts";
import { type Addresses, lookupHost } from "../dns/host-lookup.ts";
import { raceAddresses } from "./address-race.ts";
import { connectSecurely } from "./client-tls.ts";

/** The address of a calling pod, and the network namespace of the pod that it calls. */
export interface CallerOrigin {
  readonly path: string;
  readonly address: string;
}

export type UpstreamTarget =
  | {
      readonly host: string;
      readonly port: number;
      /**
       * True: addresses that only this host should reach are refused as `egress_denied`. Absent for
       * instances, for which 127.0.0.1 also stands for ::1.
       */
      readonly isForRemote?: boolean;
      /** Set if the server is to see this address instead of the agent's. */
      readonly origin?: CallerOrigin;
      readonly tls?: ExternalTls;
    }
  | {
      readonly unix: string;
      /** The folder that must contain the socket once all links are resolved. */
      readonly within?: string;
      readonly tls?: ExternalTls;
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
  const how = target.tls === undefined ? "" : ` with TLS of ${target.tls.id}`;
  if ("unix" in target)
    return name + (target.within === undefined ? "" : ` in ${target.within}`) + how;
  if (target.origin !== undefined) return `${name} from ${target.origin.address}${how}`;
  if (target.isForRemote === undefined) return name + how;
  return `${name} for ${target.isForRemote ? "remote" : "local"} clients${how}`;
}

/** What a dial needs of the host. Tests pass one that cannot leave loopback. */
export interface Network {
  lookup(host: string): Promise<Addresses>;
  connect(options: TcpOptions, tls: ExternalTls | undefined): net.Socket;
  /** Resolves with a bound socket, or without one if the agent's own address must do. */
  readonly openCallerSocket?: ((origin: CallerOrigin) => Promise<number | undefined>) | undefined;
}

type TcpOptions = net.SocketConstructorOpts & net.TcpNetConnectOpts;

export const SYSTEM_NETWORK: Network = { lookup: lookupHost, connect };

function connect(options: net.NetConnectOpts, tls: ExternalTls | undefined): net.Socket {
  return tls === undefined ? net.connect(options) : connectSecurely(options, tls);
}

export function dial(
  target: UpstreamTarget,
  options: net.SocketConstructorOpts = {},
  network = SYSTEM_NETWORK,
): net.Socket {
  const { tls } = target;
  if ("unix" in target) {
    const open = (path: string) => connect({ ...options, path }, tls);
    return target.within === undefined
      ? open(target.unix)
      : dialWithin(target.within, target.unix, open);
  }
  const { host, port, isForRemote } = target;
  const place = { ...options, host, port };
  if (target.origin !== undefined) return dialFrom(target.origin, place, tls, network);
  if (host === IPV4_LOOPBACK && isForRemote === undefined) return dialInstance(place, tls, network);
  if (net.isIP(host) === 0) return dialName(place, tls, network, isForRemote === true);
  if (isForRemote === true && isOfThisHost(host)) return failing(ownHost(host));
  return network.connect(place, tls);
}

/** If `isGuarded`, the addresses that only this host should reach are left out. */
function dialName(
  place: TcpOptions & { readonly host: string },
  tls: ExternalTls | undefined,
  network: Network,
  isGuarded: boolean,
): net.Socket {
  const { port, noDelay, keepAlive, keepAliveInitialDelay } = place;
  const attempt = (host: string) =>
    network.connect({ host, port, noDelay, keepAlive, keepAliveInitialDelay }, undefined);
  const lookup: net.LookupFunction = (host, { all }, done) => {
    const onFound = (found: readonly LookupAddress[]) => {
      const addresses = found.filter(({ address }) => !isGuarded || !isOfThisHost(address));
      const [first] = addresses;
      if (first === undefined) return done(ownHost(host), []);
      if (addresses.length > 1 && raceAddresses(socket, addresses, attempt)) return;
      if (all === true) done(null, addresses);
      else done(null, first.address, first.family);
    };
    network
      .lookup(host)
      .then(onFound)
      .catch((error) => socket.destroy(error));
  };
  const socket = network.connect({ ...place, lookup }, tls);
  return socket;
}

/** A socket has no descriptor while it waits for its lookup, so it can be given one then. */
function dialFrom(
  origin: CallerOrigin,
  place: TcpOptions & { readonly host: string },
  tls: ExternalTls | undefined,
  network: Network,
): net.Socket {
  const lookup: net.LookupFunction = async (_host, _options, done) => {
    const descriptor = await network.openCallerSocket?.(origin);
    const { _handle: handle } = socket as unknown as { _handle?: { open(fd: number): number } };
    const isTaken =
      descriptor === undefined || (!socket.destroyed && handle?.open(descriptor) === 0);
    if (!isTaken) new net.Socket({ fd: descriptor, readable: false }).destroy();
    done(null, place.host, net.isIP(place.host));
  };
  const options = { ...place, host: "pod.invalid", autoSelectFamily: false, lookup };
  const socket = network.connect(options, tls);
  return socket;
}

const IPV4_LOOPBACK = "127.0.0.1";
const LOOPBACKS = [
  { address: IPV4_LOOPBACK, family: 4 },
  { address: "::1", family: 6 },
];
/** Only a refusal leads to ::1, and a full backlog does not. */
const BOTH_LOOPBACKS: Partial<TcpOptions> = {
  host: "localhost",
  autoSelectFamily: true,
  autoSelectFamilyAttemptTimeout: 600_000,
  lookup: (_host, _options, done) => process.nextTick(done, null, LOOPBACKS),
};
/** Ports whose last connection was to 127.0.0.1. Their next one is spared the cost of a choice. */
const ipv4Ports = new Set<number>();

/** A program that was told to listen on "localhost" may have chosen ::1 alone. */
function dialInstance(
  place: TcpOptions,
  tls: ExternalTls | undefined,
  network: Network,
): net.Socket {
  const { port } = place;
  if (ipv4Ports.has(port)) {
    return network.connect(place, tls).on("error", ({ code }: NodeJS.ErrnoException) => {
      if (code === "ECONNREFUSED") ipv4Ports.delete(port);
    });
  }
  const socket = network.connect({ ...place, ...BOTH_LOOPBACKS }, tls);
  return socket.once("connect", () => {
    if (socket.remoteFamily === "IPv4") ipv4Ports.add(port);
  });
}

function failing(error: Error): net.Socket {
  return new net.Socket().destroy(error);
}

function ownHost(host: string): GrapevineError {
  const whom = "which its proxy only opens to clients on that host";
  return new GrapevineError("egress_denied", `${host} is the agent's own host, ${whom}`);
}

/** Linux: refers to a file without opening it, to check it before connecting to it. */
const O_PATH = 0o10000000;

function dialWithin(folder: string, path: string, open: (path: string) => net.Socket): net.Socket {
  let file: number | undefined;
  try {
    if (process.platform === "linux") file = openSync(path, O_PATH);
    // On other systems, the path could still be replaced between the two steps.
    const place = file === undefined ? realpathSync(path) : `/proc/self/fd/${file}`;
    const real = file === undefined ? place : readlinkSync(place);
    if (real.startsWith(realpathSync(folder) + sep)) return open(place);
    return failing(new Error(`it leads to ${real}, outside ${folder}`));
  } catch (error) {
    return failing(error as Error);
  } finally {
    // connect has resolved the path by the time it returns.
    if (file !== undefined) closeSync(file);
  }
}
