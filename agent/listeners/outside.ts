/**
 * Servers outside the mesh. If the proxy accepts clients on other hosts, they must not reach services
 * that listen only for this host.
 */
import { GrapevineError } from "../../core/errors.ts";
import type { ExternalHost } from "../../core/router/external-hosts.ts";
import { isOwnAddress, parseHostPort } from "../../transport/addresses.ts";
import type { UpstreamTarget } from "../../transport/http/dial.ts";

/** A server outside, for the client at `remote`. */
export function outsideTarget(host: string, port: number, remote: string): UpstreamTarget {
  const client = parseHostPort(remote)?.host;
  return { host, port, isForRemote: client === undefined || !isOwnAddress(client) };
}

/**
 * A declared one. Other agents connect to it directly: for them, `remote` is undefined, and this host does
 * not relay. Tunnels carry what the client has encrypted itself, unless only the agent can encrypt it.
 */
export function externalTarget(
  { host, port, tls, protocol, service, refusal }: ExternalHost,
  kind: "http" | "tcp",
  remote: string | undefined,
): UpstreamTarget | GrapevineError {
  if (remote === undefined) {
    const message = `${service} is outside the mesh; this agent connects to it only for programs on its own host`;
    return new GrapevineError("not_owner", message);
  }
  const target = outsideTarget(host, port, remote);
  const isEncrypting = kind === "http" || protocol === "tcp";
  return tls === undefined || !isEncrypting ? target : (refusal ?? { ...target, tls });
}
