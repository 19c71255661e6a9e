/**
 * Nodes that some nodes can reach and others cannot, because of a firewall, a missing route, or a path that
 * is broken in one direction. The failure detector works around that, so no node is declared dead.
 */
import type { Finding } from "./contract.ts";
import { type Facts, type FindingsOf, isSilent } from "./facts.ts";
import { formatDuration, listNames, plural } from "./format.ts";
import type { Part } from "./part.ts";
import { isCut } from "./tally.ts";

/** Probes that get lost for a shorter time are routine. */
const LASTING_DETOUR_MS = 5_000;

/** One node does not reach another. */
interface Cut {
  readonly from: string;
  readonly to: string;
  /** Attempts of requests that failed for it. */
  readonly lost: number;
  /** For how long probes have arrived only through other nodes. */
  readonly detourMs: number;
}

export const reachFindings: FindingsOf = (facts) => {
  const findings = [...facts.parts.values()].flatMap((part) => misaddressed(part, facts));
  const told = new Set(findings.map(({ node }) => node));
  let left = cutsOf(facts).filter(({ from, to }) => !told.has(from) && !told.has(to));
  while (left.length > 0) {
    const subject = mostCutOff(left);
    const own = left.filter(({ from, to }) => from === subject || to === subject);
    left = left.filter((cut) => !own.includes(cut));
    findings.push(unreachable(subject, own, facts));
  }
  return findings;
};

/** A node knows that its peers cannot dial it, and has the more exact remedy. */
function misaddressed({ name, condition, missed }: Part, { at }: Facts): Finding[] {
  const all = missed === 0 ? (condition?.unreached ?? []) : [];
  const [first] = all;
  if (first === undefined) return [];
  const failures = all.map(({ address, why }) => `${address} (${why})`);
  return [
    {
      id: `unreachable_node ${name}`,
      rule: "unreachable_node",
      node: name,
      service: null,
      level: "warning",
      since: at,
      title: `${first.from} cannot reach ${name}`,
      brief: `${name}: not reachable from ${first.from}`,
      reason: `It advertises ${listNames(failures)}. Only connections that it opens itself work.`,
      remedy: `On ${name}: ${[...new Set(all.map(({ remedy }) => remedy))].join("; ")}`,
    },
  ];
}

/** Some nodes do not reach it, but others do: so it is not silent. */
export function isDetoured(node: string, { parts }: Facts): boolean {
  return [...parts.values()].some(
    ({ condition, missed }) =>
      missed === 0 && condition?.detours.some(({ agent }) => agent === node),
  );
}

function cutsOf(facts: Facts): Cut[] {
  const { surroundings, tally, parts } = facts;
  const silent = surroundings.nodes.filter(
    (node) =>
      node.state !== "alive" ||
      (isSilent(node, parts.get(node.name)) && !isDetoured(node.name, facts)),
  );
  const out = new Set(silent.map(({ name }) => name));
  const cuts = new Map<string, Cut>();
  for (const { from, to, unreached } of [...tally.reaches.values()].filter(isCut)) {
    cuts.set(`${from} ${to}`, { from, to, lost: unreached, detourMs: 0 });
  }
  for (const { name: from, condition, missed } of parts.values()) {
    for (const { agent: to, ms } of missed === 0 ? (condition?.detours ?? []) : []) {
      if (ms < LASTING_DETOUR_MS) continue;
      const lost = cuts.get(`${from} ${to}`)?.lost ?? 0;
      cuts.set(`${from} ${to}`, { from, to, lost, detourMs: ms });
    }
  }
  return [...cuts.values()].filter(({ from, to }) => !out.has(from) && !out.has(to));
}

/** The node with the most cuts; of two equal ones the one that is not reached. */
function mostCutOff(cuts: readonly Cut[]): string {
  const scores = new Map<string, number>();
  const add = (node: string, score: number) => scores.set(node, (scores.get(node) ?? 0) + score);
  for (const { from, to, lost } of cuts) {
    add(to, lost > 0 ? 102 : 101);
    add(from, 100);
  }
  const ranked = [...scores].sort(([one, ofOne], [other, ofOther]) => {
    return ofOther - ofOne || (one < other ? -1 : 1);
  });
  return ranked[0]?.[0] ?? "";
}

function unreachable(subject: string, cuts: readonly Cut[], facts: Facts): Finding {
  const callers = cuts.filter(({ to }) => to === subject).map(({ from }) => from);
  const missed = cuts.filter(({ from }) => from === subject).map(({ to }) => to);
  const [blocked, blockedFrom] = callers.length > 0 ? [[subject], callers] : [missed, [subject]];
  const detourMs = Math.max(...cuts.map((cut) => cut.detourMs));
  const node = facts.surroundings.nodes.find(({ name }) => name === blocked[0]);
  const address = (detourMs > 0 ? node?.bind : node?.link) ?? "";
  return {
    id: `unreachable_node ${subject}`,
    rule: "unreachable_node",
    node: subject,
    service: null,
    level: "warning",
    since: facts.at - detourMs,
    title: `${listNames(blockedFrom)} cannot reach ${listNames(blocked)}`,
    brief: `${listNames(blocked, 2)}: not reachable from ${listNames(blockedFrom, 2)}`,
    reason: reasonOf(subject, cuts, detourMs, facts),
    remedy: `On ${blockedFrom[0]}: nc -vz ${address.replace(/:(\d+)$/, " $1")}; check firewalls and routes in both directions`,
  };
}

function reasonOf(
  subject: string,
  cuts: readonly Cut[],
  detourMs: number,
  { tally }: Facts,
): string {
  const said: string[] = [];
  const lost = cuts.reduce((sum, cut) => sum + cut.lost, 0);
  if (lost > 0) said.push(`${plural(lost, "attempt")} failed in the last half minute.`);
  if (detourMs > 0) {
    const duration = formatDuration(detourMs);
    said.push(`Probes between them have arrived only through other nodes for ${duration}.`);
  }
  const through = [...tally.reaches.values()]
    .filter((reach) => reach.to === subject && !isCut(reach))
    .map(({ from }) => from);
  if (through.length > 0) {
    said.push(`${listNames(through)} ${through.length === 1 ? "gets" : "get"} through.`);
  } else if (detourMs === 0) said.push("No node gets through.");
  return said.join(" ");
}
