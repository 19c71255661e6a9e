/**
 * Builds the Location of a redirect from the rule, and from the request for parts that it omits.
 */
import type { RoutedRequest } from "../../core/router/routing.ts";
import type { RequestRedirect } from "../documents/filters.ts";
import { modifiedTarget } from "./paths.ts";

const STATUS_DEFAULT = 302;
const SCHEME_PORTS = { http: 80, https: 443 } as const;

export interface Redirection {
  readonly status: number;
  readonly location: string;
}

/** `prefix`: the path that the rule matched; `scheme`: the one that the client used. */
export function redirect(
  { scheme, hostname, path, port, statusCode = STATUS_DEFAULT }: RequestRedirect,
  request: RoutedRequest,
  prefix: string,
): Redirection {
  const to = scheme ?? request.scheme;
  // A different scheme implies a different port; keeping the request's would lead to the wrong
  // listener.
  const toPort = port ?? (scheme === undefined ? request.port : SCHEME_PORTS[scheme]);
  const host = hostname ?? hostOf(request.authority);
  const place = toPort === SCHEME_PORTS[to] ? host : `${host}:${toPort}`;
  const target = path === undefined ? request.target : modifiedTarget(request.target, prefix, path);
  return { status: statusCode, location: `${to}://${place}${target}` };
}

/** Without the port; an IPv6 address keeps its brackets. */
function hostOf(authority: string): string {
  return authority.replace(/:[0-9]*$/, "");
}
