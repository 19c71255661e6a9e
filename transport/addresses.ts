/**
 * Converts between HOST:PORT ("10.0.0.1:7946", "[::1]:7946", "seed.example:7946") and libp2p's
 * multiaddrs ("/ip4/10.0.0.1/tcp/7946"). Names are not resolved here, but at each dial.
 */
import { BlockList, isIP, isIPv4, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { orUndefined } from "../core/errors.ts";

export interface HostPort {
  /** IPv4, IPv6 without brackets (a zone such as "%eth0" may follow), or a DNS name. */
  readonly host: string;
  readonly port: number;
}

const PORT = /^\d{1,5}$/;
const DNS_LABEL = "[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?";
const DNS_NAME = new RegExp(`^(?=.{1,254}$)${DNS_LABEL}(?:\\.${DNS_LABEL})*\\.?$`);
const ALL_DIGITS_AND_DOTS = /^[\d.]+$/;

/** Parses HOST:PORT; undefined if invalid. Port 0 is valid: a listener then picks a free port. */
export function parseHostPort(text: string): HostPort | undefined {
  const colon = text.lastIndexOf(":");
  if (colon <= 0) return undefined;
  const portText = text.slice(colon + 1);
  const port = Number(portText);
  if (!PORT.test(portText) || port > 65_535) return undefined;
  const left = text.slice(0, colon);
  if (left.startsWith("[")) {
    const host = left.slice(1, -1);
    return left.endsWith("]") && isIPv6(host) ? { host, port } : undefined;
  }
  if (isIPv4(left)) return { host: left, port };
  // "1.2.3" and "300.1.1.1" are mistyped addresses, not names.
  if (ALL_DIGITS_AND_DOTS.test(left) || !DNS_NAME.test(left)) return undefined;
  return { host: left, port };
}

export function formatHostPort(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}

/** True for 127.0.0.0/8, ::1, and the names reserved for them (RFC 6761). */
export function isLoopback(host: string): boolean {
  if (isIPv4(host)) return host.startsWith("127.");
  if (isIPv6(host)) {
    const plain = withoutZone(host);
    return normalizeIPv6(plain) === "::1" || mappedIPv4(plain)?.startsWith("127.") === true;
  }
  const name = host.toLowerCase().replace(/\.$/, "");
  return name === "localhost" || name.endsWith(".localhost");
}

/** True for 0.0.0.0 and ::, which mean "all interfaces" when listening. */
export function isUnspecified(host: string): boolean {
  if (isIPv4(host)) return host === "0.0.0.0";
  if (!isIPv6(host)) return false;
  return normalizeIPv6(withoutZone(host)) === "::" || mappedIPv4(host) === "0.0.0.0";
}

/** True for an address of this host, including IPv4-mapped IPv6 addresses. */
export function isOwnAddress(address: string): boolean {
  if (isLoopback(address)) return true;
  const own = new BlockList();
  for (const entry of Object.values(networkInterfaces()).flatMap((entries) => entries ?? [])) {
    own.addAddress(entry.address, entry.family === "IPv4" ? "ipv4" : "ipv6");
  }
  return isIn(own, address);
}

/** Link-local addresses, and unspecified ones: connecting to 0.0.0.0 reaches loopback. */
const LOCAL_SCOPE = new BlockList();
LOCAL_SCOPE.addSubnet("0.0.0.0", 8, "ipv4");
LOCAL_SCOPE.addSubnet("169.254.0.0", 16, "ipv4");
LOCAL_SCOPE.addAddress("::", "ipv6");
LOCAL_SCOPE.addSubnet("fe80::", 10, "ipv6");

/**
 * True for addresses that clients on other hosts must not reach: this host's own, and link-local
 * ones, where clouds serve credentials.
 */
export function isOfThisHost(address: string): boolean {
  return isIn(LOCAL_SCOPE, address) || isOwnAddress(address);
}

function isIn(list: BlockList, address: string): boolean {
  return list.check(withoutZone(address), isIPv4(address) ? "ipv4" : "ipv6");
}

/**
 * The host at which others reach a listener bound to `host`. For "all interfaces" this is the most
 * likely of its addresses, or loopback if there is none.
 */
export function reachableHost(host: string): string {
  if (!isUnspecified(host)) return host;
  return outwardHosts().find((each) => isIPv6(host) || isIPv4(each)) ?? "127.0.0.1";
}

/** The link that `dns setup` adds for systemd-resolved; it leads nowhere. */
export const DNS_LINK = "grapevine0";
/** Interfaces that usually lead only to this host's own containers and virtual machines. */
const INWARD = /^(?:docker|br-|virbr|veth|cni|podman|lx[cd]br|incusbr|vboxnet|vmnet|kube-|lo)/;

/**
 * The addresses at which other hosts may reach this one, the most likely first. Link-local IPv6
 * addresses are left out, because they mean nothing without the dialer's zone.
 */
export function outwardHosts(interfaces = networkInterfaces()): string[] {
  return Object.entries(interfaces)
    .filter(([name]) => name !== DNS_LINK)
    .flatMap(([name, entries = []]) =>
      entries.flatMap(({ address }) => {
        // A node has one for each pod, and is asked every second; the lists below are slow.
        if (address.startsWith("fe80:")) return [];
        const isUnlikely = INWARD.test(name) || isIn(LOCAL_SCOPE, address);
        return { address, rank: (isUnlikely ? 2 : 0) + (isIPv4(address) ? 0 : 1) };
      }),
    )
    .filter(
      ({ address }) => !isLoopback(address) && (isIPv4(address) || !isIn(LOCAL_SCOPE, address)),
    )
    .sort((one, other) => one.rank - other.rank)
    .map(({ address }) => address);
}

/** Undefined if the process has no file descriptor left, which listing the interfaces needs. */
export function readOutwardHosts(): string[] | undefined {
  return orUndefined(outwardHosts);
}

/** An address of a socket as the host's interfaces list it: IPv4 is not mapped into IPv6. */
export function plainHost(address: string): string {
  return isIPv6(address) ? (mappedIPv4(address) ?? withoutZone(address)) : address;
}

/** The host on which a listener accepts IPv4 and, if this host has it, IPv6. */
export function everyInterface(): string {
  const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return own.some(({ family }) => family === "IPv6") ? "::" : "0.0.0.0";
}

/** True if dialling `host` on this machine reaches a listener bound to `bound`. */
export function isBoundTo(host: string, bound: string): boolean {
  if (host === bound) return true;
  if (!isUnspecified(bound) || (isIPv4(bound) && isIPv6(host))) return false;
  return isLoopback(host) || readOutwardHosts()?.includes(host) === true;
}

/** "/ip4/…/tcp/…", "/ip6/…/tcp/…" or "/dns/…/tcp/…". */
export function toMultiaddrText(address: HostPort): string {
  const { host, port } = address;
  if (isIPv4(host)) return `/ip4/${host}/tcp/${port}`;
  if (isIP(host) === 0) return `/dns/${host.replace(/\.$/, "")}/tcp/${port}`;
  const percent = host.indexOf("%");
  const zone = percent < 0 ? "" : `/ip6zone/${host.slice(percent + 1)}`;
  return `${zone}/ip6/${withoutZone(host)}/tcp/${port}`;
}

/** HOST:PORT of a TCP multiaddr, ignoring anything after the port; undefined for other kinds. */
export function fromMultiaddrText(text: string): string | undefined {
  const [, zone, kind, host, port] =
    /^(?:\/ip6zone\/([^/]+))?\/(ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d{1,5})(?:\/|$)/.exec(
      text,
    ) ?? [];
  if (kind === undefined || host === undefined || port === undefined) return undefined;
  return formatHostPort(zone === undefined ? host : `${host}%${zone}`, Number(port));
}

function withoutZone(host: string): string {
  const percent = host.indexOf("%");
  return percent < 0 ? host : host.slice(0, percent);
}

/** The canonical short form, as defined by the URL standard. */
function normalizeIPv6(host: string): string {
  return new URL(`http://[${host}]`).hostname.slice(1, -1);
}

/** The IPv4 address inside ::ffff:a.b.c.d. */
function mappedIPv4(host: string): string | undefined {
  const [, high, low] =
    /^::ffff:([0-9a-f]+):([0-9a-f]+)$/.exec(normalizeIPv6(withoutZone(host))) ?? [];
  if (high === undefined || low === undefined) return undefined;
  const bits = Number.parseInt(high, 16) * 65_536 + Number.parseInt(low, 16);
  return [24, 16, 8, 0].map((shift) => Math.floor(bits / 2 ** shift) % 256).join(".");
}
