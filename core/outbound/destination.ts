/**
 * Determines where a request goes: a listener of one service sends everything there, a proxy uses
 * the host that the client requested. Names under .mesh belong to the mesh; everything else is
 * outside.
 */

import type { Authority } from "../http/authority.ts";
import type { Dialled } from "../http/parsed-request.ts";
import type { HttpProblem } from "../http/syntax.ts";
import { isMeshHost, parseMeshHost } from "../names.ts";
import type { Destination, GatewayEntry } from "../router/front.ts";
import type { ServiceKey } from "../types.ts";

/** The purpose of a listener: a proxy to any host, or a port for a single service. */
export type ListenerMode =
  | { readonly kind: "proxy" }
  | {
      readonly kind: "gateway";
      /** The Gateway, for records. */
      readonly service: ServiceKey;
      readonly port: number;
      /** Read for each request. */
      readonly entry: () => GatewayEntry;
    }
  | {
      readonly kind: "service";
      readonly service: ServiceKey;
      readonly instance?: string | undefined;
      readonly port: number;
      /** Set for listeners on loopback: requests from web pages are refused. */
      readonly refusesPages?: boolean;
    };

/** A listener with one destination: a fixed service, or the routes of a Gateway. */
export type FixedMode = Exclude<ListenerMode, { kind: "proxy" }>;

/** Set if requests enter through a Gateway. */
export function entryOf(
  mode: ListenerMode,
  serverName: string | undefined,
): GatewayEntry | undefined {
  if (mode.kind !== "gateway") return undefined;
  const { table, scheme } = mode.entry();
  return { table, scheme, serverName };
}

/**
 * A CONNECT to this name leads to the proxy itself: its credentials then count for all requests on the
 * connection. A relay sends it on behalf of a program that cannot send credentials.
 */
export const RELAY_AUTHORITY = "proxy.grapevine.invalid:80";

const HTTP_PORT = 80;

/** Requests share their destinations: by the listener if it has only one, otherwise by the host they ask for. */
const known = new WeakMap<ListenerMode | Authority, Destination>();

export function destinationOf(request: Dialled, mode: ListenerMode): Destination | HttpProblem {
  const source = mode.kind === "proxy" ? request.place : mode;
  if (source === undefined) {
    return {
      code: "bad_request",
      message: "the request names no host; send a Host like web.mesh, or an absolute URL",
    };
  }
  const found = known.get(source);
  const isCurrent = found !== undefined && (mode.kind === "proxy" || leadsTo(mode, found));
  return isCurrent ? found : learn(source);
}

/** The port of a forward changes with the instances of its service, and a pod's address with its agent. */
function leadsTo(mode: FixedMode, found: Destination): boolean {
  if (found.port !== mode.port) return false;
  if (mode.kind !== "service" || found.kind !== "mesh") return true;
  return found.service === mode.service && found.instance === mode.instance;
}

function learn(source: FixedMode | Authority): Destination | HttpProblem {
  const found = "kind" in source ? destinationOfListener(source) : destinationOfHost(source);
  if ("kind" in found) known.set(source, found);
  return found;
}

export function destinationOfListener(mode: FixedMode): Destination {
  const instance = mode.kind === "service" ? mode.instance : undefined;
  return { kind: "mesh", service: mode.service, instance, port: mode.port };
}

function destinationOfHost({ host, port = HTTP_PORT }: Authority): Destination | HttpProblem {
  if (!isMeshHost(host)) return { kind: "outside", host, port };
  const target = parseMeshHost(host);
  if (target === undefined) {
    const forms = "NAME.mesh, NAME.NAMESPACE.mesh or INSTANCE.NAME.NAMESPACE.mesh";
    return {
      code: "unknown_service",
      message: `${host} is not a valid service name; use ${forms}`,
    };
  }
  return { kind: "mesh", service: target.service, instance: target.instance, port };
}
