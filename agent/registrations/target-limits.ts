/**
 * Limits the targets that can be registered if other users can open the agent's socket. The agent
 * connects to targets with its own permissions. Without limits, those users could reach any Unix
 * socket that the agent can open and any host that it can reach.
 */
import { isIP } from "node:net";
import { resolve, sep } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { isLoopback } from "../../transport/addresses.ts";
import type { LocalTarget, RegisteredPort } from "./registration.ts";

export interface TargetLimits {
  /** Directory whose Unix sockets may be registered; undefined: none. */
  readonly folder: string | undefined;
}

/** Checks the targets, and adds the limits to be enforced on connect. Throws `forbidden`. */
export function limitPorts(
  ports: readonly RegisteredPort[],
  { folder }: TargetLimits,
): readonly RegisteredPort[] {
  return ports.map(({ servicePort, target }) => ({
    servicePort,
    target: "unix" in target ? limitSocket(target.unix, folder) : limitAddress(target),
  }));
}

/**
 * Like `limitPorts`, for stored targets. One that was accepted without limits stays in use. One that
 * was admitted because of its directory is refused once that directory is no longer allowed.
 */
export function limitStoredPorts(
  ports: readonly RegisteredPort[],
  { folder }: TargetLimits,
): readonly RegisteredPort[] {
  return ports.map((port) => {
    const { servicePort, target } = port;
    const isLimited =
      "unix" in target && (target.within !== undefined || isInside(target.unix, folder));
    return isLimited ? { servicePort, target: limitSocket(target.unix, folder) } : port;
  });
}

function isInside(unix: string, folder: string | undefined): boolean {
  return folder !== undefined && resolve(unix).startsWith(resolve(folder) + sep);
}

function limitAddress(target: Extract<LocalTarget, { host: string }>): LocalTarget {
  const { host } = target;
  if (host === "localhost" || (isIP(host) !== 0 && isLoopback(host))) return target;
  throw new GrapevineError(
    "forbidden",
    `${host} is not this host: with --socket-group, only loopback addresses can be registered ` +
      "over the local API; declare other targets in the agent's configuration",
  );
}

function limitSocket(unix: string, folder: string | undefined): LocalTarget {
  if (folder !== undefined && isInside(unix, folder)) return { unix, within: folder };
  const where = folder === undefined ? "no Unix socket" : `only Unix sockets in ${folder}`;
  throw new GrapevineError(
    "forbidden",
    `${unix}: with --socket-group, ${where} can be registered over the local API; set their ` +
      "directory with --socket-targets DIR, or declare the target in the agent's configuration",
  );
}
