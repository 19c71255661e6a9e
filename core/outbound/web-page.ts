/**
 * Keeps web pages away from listeners that are meant for programs on their host. Browsers reach
 * loopback as well: any site can send requests to it, and a site whose name suddenly resolves to
 * 127.0.0.1 (DNS rebinding) can even read the responses. Both can be recognized by fields that a
 * page cannot forge.
 */

import { parseAuthority } from "../http/authority.ts";
import type { Dialled } from "../http/parsed-request.ts";
import { fieldValue, type HttpProblem } from "../http/syntax.ts";
import { MESH_DOMAIN, parseMeshHost } from "../names.ts";
import type { ServiceKey } from "../types.ts";

const ADDRESS = /^[\d.]+$|:/;
const LOOPBACK = /^(?:127(?:\.\d{1,3}){3}|::1|(?:.+\.)?localhost)$/;

/** Returns the reason to refuse the request if a web page may have caused it. */
export function validatePage(
  { place, fields }: Dialled,
  service: ServiceKey,
): HttpProblem | undefined {
  if (place !== undefined && !isHarmless(place.host, service)) {
    const [namespace, name] = service.split("/");
    const message =
      `this port only serves programs on its own host and does not accept ${place.host} as Host; ` +
      `use 127.0.0.1, localhost or ${name}.${namespace}.${MESH_DOMAIN} instead`;
    return { code: "cross_origin", message };
  }
  // Set by a reverse proxy on this host. Pages can only set it for their own site.
  if (fieldValue(fields, "x-forwarded-for") !== undefined) return undefined;
  const origin = fieldValue(fields, "origin");
  const isForeign = origin !== undefined && !isOwnOrigin(origin, service);
  if (!isForeign && fieldValue(fields, "sec-fetch-site") !== "cross-site") return undefined;
  const message = "a web page of another site sent this request; this port only serves programs";
  return { code: "cross_origin", message };
}

/** Addresses cannot be rebound, and names without a dot cannot be registered. */
function isHarmless(host: string, service: ServiceKey): boolean {
  if (!host.includes(".") || ADDRESS.test(host) || LOOPBACK.test(host)) return true;
  return parseMeshHost(host)?.service === service;
}

function isOwnOrigin(origin: string, service: ServiceKey): boolean {
  const host = parseAuthority(origin.slice(origin.indexOf("://") + 3))?.host;
  if (host === undefined || !origin.includes("://")) return false;
  return LOOPBACK.test(host) || parseMeshHost(host)?.service === service;
}
