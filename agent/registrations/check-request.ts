/** Validates what an HTTP or gRPC check adds to its request: the host and other headers. */
import { parseAuthority } from "../../core/http/authority.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { Fields } from "./fields.ts";
import type { CheckRequest } from "./registration.ts";

/** A name of full length, and a port. */
export const HOST_LENGTH_MAX = 259;
const HEADERS_MAX = 16;
const VALUE_LENGTH_MAX = 1_024;
const NAME = /^[\w!#$%&'*+.^`|~-]{1,128}$/;
const VALUE = /^[\x20-\x7e]*$/;
/** They frame the request, or describe its connection. */
const RESERVED = [
  "connection",
  "content-length",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
];

/** Fields that were not given are left out, so that earlier releases can read the stored check. */
export function readCheckRequest(fields: Fields): CheckRequest {
  const host = fields.text("host", HOST_LENGTH_MAX);
  if (host !== undefined && parseAuthority(host) === undefined) {
    fields.problem("host", "must be HOST or HOST:PORT, such as shop.example.org");
  }
  const headers = readHeaders(fields);
  return {
    ...(host === undefined ? {} : { host }),
    ...(headers.size === 0 ? {} : { headers: Object.fromEntries(headers) }),
  };
}

function readHeaders(fields: Fields): ReadonlyMap<string, string> {
  const given = fields.raw("headers") ?? {};
  const headers = new Map<string, string>();
  if (!isRecord(given) || Object.keys(given).length > HEADERS_MAX) {
    fields.problem("headers", `must be an object with at most ${HEADERS_MAX} string values`);
    return headers;
  }
  for (const [key, value] of Object.entries(given)) {
    const name = key.toLowerCase();
    const problem = headers.has(name) ? "is given twice" : problemOf(name, value);
    if (problem === undefined) headers.set(name, value as string);
    else fields.problem(`headers.${key.slice(0, 64)}`, problem);
  }
  return headers;
}

function problemOf(name: string, value: unknown): string | undefined {
  if (name === "host") return "is set by the check's field host, or by --check-host";
  if (!NAME.test(name)) return "is not the name of a header";
  if (RESERVED.includes(name)) return "is set by the agent";
  const isValid =
    typeof value === "string" && value.length <= VALUE_LENGTH_MAX && VALUE.test(value);
  return isValid ? undefined : `must be a string of at most ${VALUE_LENGTH_MAX} ASCII characters`;
}
