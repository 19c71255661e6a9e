/** One row for each change in the mesh, however many agents saw it, with the delay of each. */
import type { Change, Level } from "./contract.ts";
import type { Part } from "./part.ts";

/** The same event later than this is another change. */
const SPREAD_MS_MAX = 15_000;

const WORDS: Readonly<Record<string, readonly [text: string, level: Level]>> = {
  "member.joined": ["joined", "ok"],
  "member.alive": ["alive again", "ok"],
  "member.suspect": ["suspected", "warning"],
  "member.dead": ["dead", "critical"],
  "member.left": ["left", "ok"],
  "member.revoked": ["revoked", "warning"],
  "member.replaced": ["replaced", "ok"],
  "member.leaving": ["leaving", "ok"],
  "member.maintenance": ["maintenance begins", "ok"],
  "member.resumed": ["maintenance ends", "ok"],
  "member.forgotten": ["forgotten", "ok"],
  "instance.registered": ["registered", "ok"],
  "instance.updated": ["updated", "ok"],
  "instance.deregistered": ["deregistered", "ok"],
  "instance.expired": ["lease expired", "warning"],
  "instance.passing": ["check passes", "ok"],
  "instance.failing": ["check fails", "critical"],
  "instance.maintenance": ["maintenance begins", "ok"],
  "instance.conflict": ["registered twice", "warning"],
  "breaker.open": ["breaker opens", "warning"],
  "breaker.half-open": ["breaker half-open", "ok"],
  "breaker.closed": ["breaker closes", "ok"],
  "policy.created": ["created", "ok"],
  "policy.changed": ["changed", "ok"],
  "policy.deleted": ["deleted", "ok"],
};

/** The detail of an event about a state that an agent found, which is therefore no change. */
export const FOUND_DETAIL = "found when this agent started";

/** Event types that agents report to each other. */
export function isReported(type: string): boolean {
  return type in WORDS;
}

/** The oldest first. */
export function changesOf(parts: Iterable<Part>): Change[] {
  const seen = [...parts].flatMap((part) =>
    part.events.map((event) => ({
      agent: part.name,
      event,
      at: Math.round(event.at - part.aheadMs),
    })),
  );
  seen.sort((one, other) => one.at - other.at);
  const changes: Change[] = [];
  const latest = new Map<string, Change>();
  for (const { agent, event, at } of seen) {
    const { type, subject, service, detail } = event;
    if (detail === FOUND_DETAIL) continue;
    const [text, level] = WORDS[type] ?? [type, "ok"];
    const isPolicy = type.startsWith("policy.");
    // The detail of a policy's change is its revision.
    const key = `${type} ${subject} ${service} ${isPolicy ? detail : ""}`;
    const known = latest.get(key);
    const isSame = known !== undefined && at - known.at < SPREAD_MS_MAX;
    if (isSame && !known.seen.some((one) => one.agent === agent)) {
      (known.seen as { agent: string; afterMs: number }[]).push({ agent, afterMs: at - known.at });
      continue;
    }
    const change: Change = {
      at,
      type: text,
      subject,
      service: service === "" ? null : service,
      detail,
      level,
      isPolicy,
      seen: [{ agent, afterMs: 0 }],
    };
    latest.set(key, change);
    changes.push(change);
  }
  return changes;
}
