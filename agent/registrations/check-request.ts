/** Validates what an HTTP or gRPC check adds to its request: the host and other headers. */

import { parseAuthority } from "../../core/http/authority.ts";
import type { Infer } from "../../core/schema/schema.ts";
import { checked, pairs, plainText } from "./field-schemas.ts";
import type { CheckRequest } from "./registration.ts";

/** A name of full length, and a port. */
const HOST_LENGTH_MAX = 259;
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

export const CHECK_HOST = checked(plainText(HOST_LENGTH_MAX), (host) =>
  parseAuthority(host) === undefined
    ? "must be HOST or HOST:PORT, such as shop.example.org"
    : undefined,
);

export const CHECK_HEADERS = pairs(HEADERS_MAX, VALUE_LENGTH_MAX, refusalOfHeader);

/** Fields that were not given are left out, so that earlier releases can read the stored check. */
export function checkRequestOf(
  host: string | undefined,
  given: Infer<typeof CHECK_HEADERS>,
): CheckRequest {
  const headers = Object.entries(given).map(([name, value]) => [name.toLowerCase(), value]);
  return {
    ...(host === undefined ? {} : { host }),
    ...(headers.length === 0 ? {} : { headers: Object.fromEntries(headers) }),
  };
}

function refusalOfHeader(
  key: string,
  value: unknown,
  earlier: readonly string[],
): string | undefined {
  const name = key.toLowerCase();
  if (earlier.some((other) => other.toLowerCase() === name)) return "is given twice";
  if (name === "host") return "is set by the check's field host, or by --check-host";
  if (!NAME.test(name)) return "is not the name of a header";
  if (RESERVED.includes(name)) return "is set by the agent";
  const isValid =
    typeof value === "string" && value.length <= VALUE_LENGTH_MAX && VALUE.test(value);
  return isValid ? undefined : `must be a string of at most ${VALUE_LENGTH_MAX} ASCII characters`;
}
