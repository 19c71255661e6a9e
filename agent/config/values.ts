/**
 * Parsers for single values of flags, variables and configuration files. They throw InvalidValue
 * with the expected format and an example; the caller adds the source of the value.
 */

import { isIP } from "node:net";
import { type AddressBlock, isInBlock, parseAddressBlock } from "../../core/dns/address-block.ts";
import { DATA_THREADS_MAX } from "../../core/limits.ts";
import { isLabel } from "../../core/names.ts";
import { formatHostPort, type HostPort, parseHostPort } from "../../transport/addresses.ts";

export class InvalidValue extends Error {}

function expected(what: string, text: string): InvalidValue {
  return new InvalidValue(`expects ${what}, not "${text}"`);
}

const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
type Unit = keyof typeof UNIT_MS;
/** Ten years: longer than any sensible setting, and a safe integer in milliseconds. */
const DURATION_MS_MAX = 3660 * UNIT_MS.d;

export const DURATION = /^(?:\d+(?:\.\d+)?(?:ms|s|m|h|d))+$/;
export const WORD = /^[\w.-]{1,63}$/;
export const PAIR_KEY = /^[A-Za-z][\w./-]{0,62}$/;
export const PAIR_VALUE_LENGTH_MAX = 256;

/** "250ms", "15s", "1h", "1m30s", "90d": whole milliseconds. */
export function readDuration(text: string): number {
  if (text.length > 64 || !DURATION.test(text)) {
    throw expected("a duration such as 250ms, 15s or 1h", text);
  }
  let total = 0;
  for (const [, amount, unit] of text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h|d)/g)) {
    total += Number(amount) * UNIT_MS[unit as Unit];
  }
  if (total > DURATION_MS_MAX) throw new InvalidValue(`"${text}" is longer than ten years`);
  return Math.round(total);
}

const SEED_PORT = 7946;

/** HOST:PORT or [IPv6]:PORT; port 0 lets the system choose. */
export function readHostPort(text: string): HostPort {
  const address = parseHostPort(text);
  if (address !== undefined) return address;
  const bare = isIP(text) === 6 || isIP(text.replace(/:\d+$/, "")) === 6;
  const hint = bare && !text.startsWith("[") ? "; an IPv6 address goes in brackets" : "";
  throw new InvalidValue(
    `expects HOST:PORT such as 127.0.0.1:7946 or [::1]:7946, not "${text}"${hint}`,
  );
}

/**
 * Like readHostPort, for an address to dial, where port 0 is invalid. Returns a normalized string.
 */
export function readDialAddress(text: string): string {
  const { host, port } = readHostPort(text);
  if (port === 0) throw new InvalidValue(`expects a port from 1 to 65535 in "${text}"`);
  return formatHostPort(host, port);
}

/** Like readDialAddress; without a port, it is the one at which agents listen by default. */
export function readSeed(text: string): string {
  if (isIP(text) === 6) return formatHostPort(text, SEED_PORT);
  const hasPort = /:[^\]]*$/.test(text);
  // A number alone is more likely a port than a host.
  const isHost =
    !hasPort && !/^\d*$/.test(text) && parseHostPort(`${text}:${SEED_PORT}`) !== undefined;
  return readDialAddress(isHost ? `${text}:${SEED_PORT}` : text);
}

/** HOST:PORT; "off" is undefined. */
export function readHostPortOrOff(text: string): HostPort | undefined {
  if (text === "off") return undefined;
  try {
    return readHostPort(text);
  } catch {
    throw expected("HOST:PORT such as 127.0.0.1:15001, or off", text);
  }
}

/** Like readAddressBlockOrOff, but returns the reason for a network that the first release accepted. */
export function readVirtualAddresses(text: string): AddressBlock | string | undefined {
  try {
    return readAddressBlockOrOff(text);
  } catch (error) {
    const [, address = "", bits] = /^(.+)\/(\d{1,3})$/.exec(text) ?? [];
    const isNetwork = isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
    if (!isNetwork) throw error;
    return (error as InvalidValue).message;
  }
}

/** A block of loopback addresses used only by Grapevine; "off" is undefined. */
export function readAddressBlockOrOff(text: string): AddressBlock | undefined {
  if (text === "off") return undefined;
  const block = parseAddressBlock(text);
  const [first = ""] = text.split("/");
  if (block === undefined || !first.startsWith("127.")) {
    throw expected(
      "a network of 8 to 24 bits inside 127.0.0.0/8, such as 127.77.0.0/16, or off",
      text,
    );
  }
  if (isInBlock(block, "127.0.0.1")) {
    throw new InvalidValue(
      `"${text}" contains addresses that other programs use, such as 127.0.0.1; use 127.77.0.0/16`,
    );
  }
  return block;
}

/** The address of a DNS server, by default with port 53; "off" is undefined. */
export function readNameserverOrOff(text: string): HostPort | undefined {
  if (text === "off") return undefined;
  if (isIP(text) !== 0) return { host: text, port: 53 };
  const address = parseHostPort(text);
  if (address !== undefined && isIP(address.host) !== 0 && address.port !== 0) return address;
  throw expected("the address of a DNS server such as 10.0.0.2 or 10.0.0.2:5353, or off", text);
}

/** A host, "*.DOMAIN" for its subdomains, or "*". Returns it in lower case. */
export function readHostPattern(text: string): string {
  const pattern = text.toLowerCase().replace(/(?<=\w)\.$/, "");
  if (/^(?:\*|(?:\*\.)?[\w-]+(?:\.[\w-]+)*)$/.test(pattern) || isIP(pattern) === 6) return pattern;
  throw expected(
    "a host without scheme or port, such as shop.example.org, *.example.org or *",
    text,
  );
}

/** Undefined for "off". A single word, such as "on" or "true", is more likely a mistake than a domain. */
export function readDomainOrOff(text: string): string | undefined {
  if (text === "off") return undefined;
  const domain = text.toLowerCase().replace(/\.$/, "");
  const labels = domain.split(".");
  if (labels.length > 1 && labels.every(isLabel)) return domain;
  throw expected("a domain such as cluster.local, or off", text);
}

/** An IP address or a CIDR block. Returns ADDRESS/BITS. */
export function readNetwork(text: string): string {
  const [, address = "", bits] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const bitsMax = isIP(address) === 4 ? 32 : 128;
  const length = Number(bits ?? bitsMax);
  if (isIP(address) !== 0 && length <= bitsMax) return `${address}/${length}`;
  throw expected("an IP address or a network such as 10.0.0.5, 10.0.0.0/24 or fd00::/64", text);
}

export function readLabel(text: string): string {
  if (isLabel(text)) return text;
  throw expected('a DNS label (1 to 63 of a-z, 0-9 and "-", no "-" at either end)', text);
}

/** A free-form short name: zone, region, group. */
export function readWord(text: string): string {
  if (WORD.test(text)) return text;
  throw expected('1 to 63 letters, digits, ".", "_" and "-"', text);
}

/** A path, possibly relative. */
export function readPath(text: string): string {
  if (text !== "" && !text.includes("\0")) return text;
  throw new InvalidValue("expects a path, not an empty string");
}

/** KEY=VALUE. */
export function readPair(text: string): readonly [string, string] {
  const equals = text.indexOf("=");
  if (equals < 1) throw expected("KEY=VALUE", text);
  const key = text.slice(0, equals);
  const value = text.slice(equals + 1);
  if (!PAIR_KEY.test(key)) {
    throw new InvalidValue(
      `expects a key of at most 63 letters, digits, ".", "_", "/", "-" that begins with a letter, ` +
        `not "${key}"`,
    );
  }
  if (value.length > PAIR_VALUE_LENGTH_MAX) {
    throw new InvalidValue(`expects a value of at most ${PAIR_VALUE_LENGTH_MAX} characters`);
  }
  return [key, value];
}

export function readBoolean(text: string): boolean {
  if (/^(?:true|1|yes|on)$/i.test(text)) return true;
  if (/^(?:false|0|no|off)$/i.test(text)) return false;
  throw expected("true or false", text);
}

export function readThreadCount(text: string): number | "auto" {
  const count = Number(text);
  if (text === "auto") return text;
  if (/^\d{1,2}$/.test(text) && count <= DATA_THREADS_MAX) return count;
  throw expected(`auto or a number from 0 to ${DATA_THREADS_MAX}`, text);
}

/** A parser that accepts one of the given words. */
export function oneOf<const Word extends string>(words: readonly Word[]): (text: string) => Word {
  return (text) => {
    const found = words.find((word) => word === text);
    if (found !== undefined) return found;
    const choice = words.join(", ").replace(/, (?=[^,]+$)/, " or ");
    throw expected(`${choice}`, text);
  };
}
