/**
 * The host and port that a request is for. A proxy must know them for certain, so anything unusual
 * (user names, empty hosts, ports that are not numbers) is refused instead of guessed.
 */
import { memoize } from "../collections/memoize.ts";
import { isRegName, parseDecimal } from "./syntax.ts";

export interface Authority {
  /** In lower case, without brackets and without a trailing dot. */
  readonly host: string;
  readonly port: number | undefined;
}

const IPV6 = /^[0-9a-f:.]{2,45}$/i;

/** Parses "host", "host:port", "[v6]" and "[v6]:port"; undefined for anything else. */
export const parseAuthority = memoize(parse);

function parse(text: string): Authority | undefined {
  const inBrackets = text.charCodeAt(0) === 91;
  const hostEnd = inBrackets ? text.indexOf("]") + 1 : hostLength(text);
  if (hostEnd === 0) return undefined;
  const host = inBrackets ? text.slice(1, hostEnd - 1) : text.slice(0, hostEnd);
  if (inBrackets ? !IPV6.test(host) : !isRegName(host)) return undefined;
  const plain = (host.endsWith(".") ? host.slice(0, -1) : host).toLowerCase();
  if (plain === "") return undefined;
  if (hostEnd === text.length) return { host: plain, port: undefined };
  if (text.charCodeAt(hostEnd) !== 58) return undefined;
  const digits = text.slice(hostEnd + 1);
  // "host:" is allowed by RFC 3986 and means the default port.
  if (digits === "") return { host: plain, port: undefined };
  const port = parseDecimal(digits);
  if (port === undefined || port < 1 || port > 65_535) return undefined;
  return { host: plain, port };
}

function hostLength(text: string): number {
  const colon = text.indexOf(":");
  return colon < 0 ? text.length : colon;
}
