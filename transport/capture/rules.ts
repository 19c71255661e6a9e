/** The text of the nftables rules. Every address and port is validated here, before it becomes part of one. */
import { isIP, isIPv6 } from "node:net";
import type { HostPort } from "../addresses.ts";
import {
  CALLER_MARK,
  CAPTURE_PORT,
  type ClosedAddress,
  FIRST_DNS_PORT,
  FORWARDING_MARK,
  HOSTS_BLOCK,
  HOSTS_BLOCK_IPV6,
  NAMES_BLOCK,
  NAMES_PREFIX_IPV6,
  type NamespaceRules,
  RELAY_PORT,
  RESOLVERS_MAX,
} from "./contract.ts";

export const TABLES = {
  capture: "grapevine",
  dns: "grapevine_dns",
  guard: "grapevine_guard",
  callers: "grapevine_callers",
  /** On the host, which may have an agent for each engine. */
  docker: "grapevine_docker",
  podman: "grapevine_podman",
};

/** Elements by the name of their set. */
export type Sets = Readonly<Record<string, ReadonlySet<string>>>;

export interface Table {
  readonly name: string;
  readonly chains: string;
  readonly sets: Sets;
}

const SET_TYPES: Readonly<Record<string, string>> = {
  ends4: "ipv4_addr . inet_service",
  ends6: "ipv6_addr . inet_service",
  host4: "ipv4_addr",
  host6: "ipv6_addr",
  guarded: "inet_service",
  open: "inet_service",
  open4: "ipv4_addr . inet_service",
  open6: "ipv6_addr . inet_service",
  refused4: "ipv4_addr . inet_service",
  refused6: "ipv6_addr . inet_service",
  closed4: "ipv4_addr",
  closed6: "ipv6_addr",
  published4: "ipv4_addr . inet_service",
  published6: "ipv6_addr . inet_service",
  wildcard4: "inet_service",
  wildcard6: "inet_service",
};
/** Otherwise, connection tracking may redirect a connection that was open before the rules. */
const SYN = "tcp flags & (syn | ack) == syn";
/**
 * The packets that are refused where all ports are guarded. Tracking may take an old connection of the pod
 * itself for an incoming one, so open connections are ended only below the ports that clients draw.
 */
const INCOMING = [SYN, "ct direction original tcp dport < 32768"];
const DNS_PORTS = `${FIRST_DNS_PORT}-${FIRST_DNS_PORT + RESOLVERS_MAX - 1}`;
/** Before the translations of container engines, such as the one for Docker's DNS server. */
const REDIRECTING = "type nat hook output priority -110";
const FORWARDING_ZONE = 937;

export function endSets(ends: readonly HostPort[]): Record<"ends4" | "ends6", ReadonlySet<string>> {
  const of = (wantsIPv6: boolean) =>
    ends
      .filter(({ host }) => isIPv6(host) === wantsIPv6)
      .map(({ host, port }) => `${addressText(host)} . ${portText(port)}`);
  return { ends4: new Set(of(false)), ends6: new Set(of(true)) };
}

export function targetSets(targets: readonly HostPort[], refused: readonly HostPort[] = []): Sets {
  const { ends4: refused4, ends6: refused6 } = endSets(refused);
  return { ...endSets(targets), refused4, refused6 };
}

/** `holdsQueries`: DNS is redirected by this table, so it waits, too, while the agent is away. */
export function captureTable(rules: NamespaceRules, targets: Sets, holdsQueries: boolean): Table {
  const { isCapturing, guardedPorts, openPorts, hostAddresses, resolvers } = rules;
  const hasNames = isCapturing && resolvers.length > 0;
  const redirect = (match: string, port = CAPTURE_PORT) => `${SYN} ${match} redirect to :${port}`;
  const declaredHosts = [
    redirect(`ip daddr ${HOSTS_BLOCK} ip daddr . tcp dport @ends4`),
    redirect(`ip daddr ${HOSTS_BLOCK}`, RELAY_PORT),
    redirect(`ip6 daddr ${HOSTS_BLOCK_IPV6}`, RELAY_PORT),
  ];
  const chains = [
    chain("refusing", "type filter hook output priority -120", [
      `${SYN} ip daddr . tcp dport @refused4 reject with tcp reset`,
      `${SYN} ip6 daddr . tcp dport @refused6 reject with tcp reset`,
    ]),
    chain("output", REDIRECTING, [
      // A pod that dials its own address has never left itself.
      redirect("oif != lo ip daddr . tcp dport @ends4"),
      redirect("oif != lo ip6 daddr . tcp dport @ends6"),
      ...(hasNames && holdsQueries ? declaredHosts : []),
      hasNames ? redirect(`ip daddr ${NAMES_BLOCK}`) : "",
      hasNames ? redirect(`ip6 daddr ${NAMES_PREFIX_IPV6}/96`) : "",
    ]),
    chain("input", "type filter hook input priority -10", [
      ...waitForSocket(`tcp dport ${CAPTURE_PORT} ${SYN}`),
      ...(hasNames && holdsQueries ? waitForSocket(`tcp dport ${DNS_PORTS} ${SYN}`) : []),
      ...(hasNames && holdsQueries ? waitForSocket(`udp dport ${DNS_PORTS}`) : []),
      ...(hasNames && holdsQueries ? waitForSocket(`tcp dport ${RELAY_PORT} ${SYN}`) : []),
      ...refuseOthers("tcp dport @guarded"),
      ...(openPorts
        ? INCOMING.flatMap((match) => refuseOthers(`${match} tcp dport != @open`))
        : []),
    ]),
    hasNames && holdsQueries ? dnsChains(resolvers) : "",
  ];
  const hosts = hostAddresses.map(addressText);
  const sets = {
    ...targetSets([]),
    ...(isCapturing ? targets : {}),
    host4: new Set(hosts.filter((each) => !isIPv6(each))),
    host6: new Set(hosts.filter((each) => isIPv6(each))),
    guarded: new Set(guardedPorts.map(portText)),
    open: new Set(openPorts?.map(portText)),
  };
  return { name: TABLES.capture, chains: chains.join(""), sets };
}

/** The system removes this table when the process that has loaded it ends, however it ends. */
export function ownedDnsTable(resolvers: readonly string[]): string {
  return `table inet ${TABLES.dns} {\nflags owner\n${dnsChains(resolvers)}}\n`;
}

/** kube-proxy gives callers of a NodePort the node's address, so they are stopped before that. */
export function guardTable(
  ends: readonly HostPort[],
  closed: readonly ClosedAddress[] = [],
): Table {
  const isForeign = "fib saddr type != local";
  const refused = [
    `ip daddr . tcp dport @ends4 ${isForeign}`,
    `ip6 daddr . tcp dport @ends6 ${isForeign}`,
    `${SYN} ip daddr @closed4 ip daddr . tcp dport != @open4 ${isForeign}`,
    `${SYN} ip6 daddr @closed6 ip6 daddr . tcp dport != @open6 ${isForeign}`,
  ];
  const endingIn = (verdict: string) => refused.map((match) => `${match} ${verdict}`);
  const chains = [
    // A caller whose capture follows a moment later would otherwise repeat its SYN past the mesh, and hang.
    chain("forward", "type filter hook forward priority -10", endingIn("reject with tcp reset")),
    // This hook cannot reject, but sees every packet.
    chain("postrouting", "type filter hook postrouting priority 90", endingIn("drop")),
  ].join("");
  const hosts = closed.map(({ host }) => addressText(host));
  const open = endSets(
    closed.flatMap(({ host, openPorts }) => openPorts.map((port) => ({ host, port }))),
  );
  const sets = {
    ...endSets(ends),
    open4: open.ends4,
    open6: open.ends6,
    closed4: new Set(hosts.filter((each) => !isIPv6(each))),
    closed6: new Set(hosts.filter((each) => isIPv6(each))),
  };
  return { name: TABLES.guard, chains, sets };
}

/**
 * Refuses all but the host itself at `ends`, the guarded ports of its containers, and at the host's addresses at which
 * these are `published`.
 */
export function publishedTable(
  name: string,
  ends: readonly HostPort[],
  published: readonly HostPort[],
): Table {
  const refuse = (match: string) => `${match} reject with tcp reset`;
  const dialled = [
    { family: "ip", match: "ip daddr . tcp dport @published4" },
    { family: "ip6", match: "ip6 daddr . tcp dport @published6" },
    { family: "ip", match: "meta nfproto ipv4 tcp dport @wildcard4" },
    { family: "ip6", match: "meta nfproto ipv6 tcp dport @wildcard6" },
  ];
  const chains = [
    // The first translation wins. After the engine's, a caller on a bridge would not recognize its reset.
    chain(
      "prerouting",
      "type nat hook prerouting priority -110",
      dialled.map(
        ({ family, match }) => `${match} fib daddr type local dnat ${family} to ${family} daddr`,
      ),
    ),
    chain(
      "input",
      "type filter hook input priority -10",
      // A port that is no longer published may be drawn for a connection of the host.
      dialled.map(({ match }) => refuse(`iif != lo ${match} ct direction original`)),
    ),
    chain("forward", "type filter hook forward priority -10", [
      refuse("ip daddr . tcp dport @ends4"),
      refuse("ip6 daddr . tcp dport @ends6"),
    ]),
  ];
  const portsAt = (wildcard: string) =>
    new Set(published.filter(({ host }) => host === wildcard).map(({ port }) => portText(port)));
  const { ends4: published4, ends6: published6 } = endSets(published);
  const sets = {
    ...endSets(ends),
    published4,
    published6,
    wildcard4: portsAt("0.0.0.0"),
    wildcard6: portsAt("::"),
  };
  return { name, chains: chains.join(""), sets };
}

/** Gives the replies to a caller's address the mark that routes them to the agent's socket. */
export function callerTable(): string {
  const marking = chain("output", "type route hook output priority -150", [
    `meta mark ${CALLER_MARK} ct mark set ${CALLER_MARK}`,
    `ct mark ${CALLER_MARK} meta mark set ${CALLER_MARK}`,
  ]);
  // Only the first translation counts. This one changes nothing, and keeps the call from rules for
  // the pod's own calls, such as those of an earlier release during an upgrade.
  const pinning = chain("pinning", "type nat hook output priority -140", [
    `meta mark ${CALLER_MARK} dnat ip to ip daddr`,
    `meta mark ${CALLER_MARK} dnat ip6 to ip6 daddr`,
  ]);
  return `${removal(TABLES.callers)}table inet ${TABLES.callers} {\n${marking}${pinning}}\n`;
}

/** Succeeds whether or not the table exists. */
function removal(name: string): string {
  return `table inet ${name}\ndelete table inet ${name}\n`;
}

/** `stamp` tells this load from those of other processes. */
export function wholeTable({ name, chains, sets }: Table, stamp: number): string {
  const declared = Object.entries(sets).map(([set, elements]) => {
    const listed = elements.size === 0 ? "" : `elements = { ${[...elements]} }\n`;
    return `set ${set} {\ntype ${SET_TYPES[set]}\n${listed}}\n`;
  });
  const stamped = `set stamp {\ntype mark\nelements = { ${stamp} }\n}\n`;
  return `${removal(name)}table inet ${name} {\n${stamped}${declared.join("")}${chains}}\n`;
}

/**
 * The commands that lead from one table to the other; they fail unless it has the stamp. "" if there is no
 * difference, and undefined if more than elements differs.
 */
export function tableChanges(from: Table, to: Table, stamp: number): string | undefined {
  if (from.chains !== to.chains) return undefined;
  const command = (verb: string, set: string, elements: readonly unknown[]) =>
    elements.length === 0 ? "" : `${verb} element inet ${to.name} ${set} { ${elements} }\n`;
  const changes = Object.entries(to.sets).map(([set, elements]) => {
    const { removed, added } = difference(from.sets[set] ?? new Set(), elements);
    return command("delete", set, removed) + command("add", set, added);
  });
  if (changes.every((each) => each === "")) return "";
  return command("delete", "stamp", [stamp]) + command("add", "stamp", [stamp]) + changes.join("");
}

interface Difference {
  readonly to: ReadonlySet<string>;
  readonly removed: readonly string[];
  readonly added: readonly string[];
}

/** All namespaces share their sets of targets. */
const differences = new WeakMap<ReadonlySet<string>, Difference>();

function difference(from: ReadonlySet<string>, to: ReadonlySet<string>): Difference {
  if (from === to) return { to, removed: [], added: [] };
  const known = differences.get(from);
  if (known?.to === to) return known;
  const removed = [...from].filter((each) => !to.has(each));
  const found = { to, removed, added: [...to].filter((each) => !from.has(each)) };
  differences.set(from, found);
  return found;
}

/** Refuses all but the namespace itself and its host. */
function refuseOthers(match: string): string[] {
  return ["ip saddr != @host4", "ip6 saddr != @host6"].map(
    (isOther) => `iif != lo ${match} ${isOther} reject with tcp reset`,
  );
}

/** While nobody listens, the packet is dropped instead of refused, and the caller sends it again. */
function waitForSocket(match: string): string[] {
  return [`iif lo ${match} socket transparent 0 accept`, `iif lo ${match} drop`];
}

function dnsChains(resolvers: readonly string[]): string {
  const redirects = resolvers.slice(0, RESOLVERS_MAX).flatMap((address, index) => {
    const to = `${isIPv6(address) ? "ip6" : "ip"} daddr ${addressText(address)}`;
    const redirect = `redirect to :${FIRST_DNS_PORT + index}`;
    return [`${to} udp dport 53 ${redirect}`, `${to} tcp dport 53 ${SYN} ${redirect}`];
  });
  const isForwarded = `meta mark ${FORWARDING_MARK}`;
  // A query from a port that a forwarded one has just used would otherwise follow it, past the agent.
  const apart = `${isForwarded} ct original zone set ${FORWARDING_ZONE}`;
  return (
    chain("forwarded", "type filter hook output priority -300", [apart]) +
    chain("dns", REDIRECTING, [`${isForwarded} accept`, ...redirects])
  );
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return `chain ${name} {\n${[hook, ...rules].filter((line) => line !== "").join("\n")}\n}\n`;
}

export function isAddress(address: string): boolean {
  return typeof address === "string" && isIP(address) !== 0 && !address.includes("%");
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535;
}

function addressText(address: string): string {
  if (isAddress(address)) return address;
  throw new Error(`${JSON.stringify(address)} is not an IP address`);
}

function portText(port: number): string {
  if (isPort(port)) return String(port);
  throw new Error(`${JSON.stringify(port)} is not a port`);
}
