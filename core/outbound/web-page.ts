/**
 * Keeps web pages away from listeners that are meant for programs on their host. Browsers reach
 * loopback as well: any site can send requests to it, and a site whose name suddenly resolves to
 * 127.0.0.1 (DNS rebinding) can even read the responses. Programs and reverse proxies send foreign
 * hosts and origins too, so they are told apart by what a page cannot change: the HTTP version,
 * the port in Host, and the fields that only its browser may set.
 */

import { type Authority, parseAuthority } from "../http/authority.ts";
import { section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import type { RawHeaders } from "../http/message.ts";
import type { Dialled } from "../http/parsed-request.ts";
import { fieldValue, type HttpProblem } from "../http/syntax.ts";
import { MESH_DOMAIN, parseMeshHost } from "../names.ts";
import type { ServiceKey } from "../types.ts";
import type { ClientContext } from "./client-context.ts";

const ADDRESS = /^[\d.]+$|:/;
const LOOPBACK = /^(?:127(?:\.\d{1,3}){3}|::1|(?:.+\.)?localhost)$/;
const FORWARDING = [
  "x-forwarded-for",
  "x-forwarded-proto",
  "x-forwarded-host",
  "x-real-ip",
  "forwarded",
];
const HTTP_PORT = 80;

type Listener = Pick<ClientContext, "isOwnAddress" | "allowedHosts" | "aliasOf">;

/** Returns the reason to refuse the request that was parsed last, if a web page may have caused it. */
export function validatePage(
  request: Dialled,
  service: ServiceKey,
  listener: Listener,
): HttpProblem | undefined {
  const { place } = request;
  const { allowedHosts = [] } = listener;
  const isForeign =
    place !== undefined &&
    !isHarmless(place.host, service) &&
    !isAllowed(place.host, allowedHosts) &&
    listener.aliasOf?.(place.host)?.service !== service;
  if (!isForeign && !head.isOfPage) return undefined;
  const { fields } = request;
  // No browser speaks HTTP/1.0, as nginx does by default, or lets a page set Via.
  if (head.isOld || has(fields, "via") || allowedHosts.includes("*")) return undefined;
  if (isForeign && mayBeRebound(place, fields, listener)) {
    const [namespace, name] = service.split("/");
    const message =
      `a web page may have sent this request for ${place.host}; use 127.0.0.1, localhost or ` +
      `${name}.${namespace}.${MESH_DOMAIN} as Host, or start the agent with --allow-host ${place.host}`;
    return { code: "cross_origin", message };
  }
  // A page can set these fields only for its own site.
  if (isForwarded(fields) || !isOfBrowser(fields)) return undefined;
  return validateOrigin(fields, service, allowedHosts);
}

function validateOrigin(
  fields: RawHeaders,
  service: ServiceKey,
  allowedHosts: readonly string[],
): HttpProblem | undefined {
  const origin = fieldValue(fields, "origin");
  const host = parseAuthority(origin?.split("://")[1] ?? "")?.host;
  if (host !== undefined && isAllowed(host, allowedHosts)) return undefined;
  const isOwn = origin === undefined || (host !== undefined && isLocal(host, service));
  if (isOwn && fieldValue(fields, "sec-fetch-site") !== "cross-site") return undefined;
  const message =
    "a web page of another site sent this request; to accept it, have the reverse proxy send " +
    `X-Forwarded-For, or start the agent with --allow-host ${isOwn ? "'*'" : (host ?? "'*'")}`;
  return { code: "cross_origin", message };
}

/** Whether a page at this foreign host may have sent the request. Such a page can add most fields. */
function mayBeRebound({ port }: Authority, fields: RawHeaders, listener: Listener): boolean {
  const isOwnPort = listener.isOwnAddress("localhost", port ?? HTTP_PORT);
  if (isOwnPort && port !== undefined) return true;
  // Browsers ask for keep-alive, except for WebSockets, to which a page cannot add fields.
  if (isForwarded(fields) && !section.hasKeepAlive) return false;
  // A browser reaches another port through a tunnel, as with ssh -L.
  if (!isOwnPort && port === undefined) return !isForwarded(fields) && isOfBrowser(fields);
  // A page can replace User-Agent, but cannot remove these.
  const isNegotiating = has(fields, "accept-encoding") || has(fields, "range");
  return isOfBrowser(fields) || (section.hasKeepAlive && isNegotiating);
}

/** A page can remove neither sign from a request to another site, or from its preflight. */
function isOfBrowser(fields: RawHeaders): boolean {
  return has(fields, "sec-fetch-site") || /^Mozilla\//.test(fieldValue(fields, "user-agent") ?? "");
}

function isForwarded(fields: RawHeaders): boolean {
  return FORWARDING.some((name) => has(fields, name));
}

function has(fields: RawHeaders, name: string): boolean {
  return fieldValue(fields, name) !== undefined;
}

/** Addresses cannot be rebound, and names without a dot cannot be registered. */
function isHarmless(host: string, service: ServiceKey): boolean {
  return !host.includes(".") || ADDRESS.test(host) || isLocal(host, service);
}

function isLocal(host: string, service: ServiceKey): boolean {
  return LOOPBACK.test(host) || parseMeshHost(host)?.service === service;
}

function isAllowed(host: string, patterns: readonly string[]): boolean {
  return patterns.some((each) => (each[0] === "*" ? host.endsWith(each.slice(1)) : host === each));
}
