/**
 * Converts a trace into the data for the replay page: a single JSON string of bounded size. The
 * page computes everything else in the browser. If a run has too many events, the most frequent and
 * least informative kinds are dropped first, and the page says which.
 */

import { orUndefined } from "../core/errors.ts";
import { validatePlan } from "./plans/check.ts";
import { upgradeEvent, upgradePlan } from "./plans/former-names.ts";

/** Above this number, browsers become slow. */
const EVENTS_MAX = 1_500_000;
/** Above this number of events, these kinds are dropped one after the other. */
const ENOUGH = 300_000;
const DISPENSABLE = ["stored", "executed", "outcome", "request"];

type Line = Readonly<Record<string, unknown>>;

/** `lines` is a trace as written by `sim run --trace`. Undefined if invalid. */
export function replayData(lines: readonly string[]): string | undefined {
  const [first, ...rest] = lines.filter((line) => line.trim() !== "");
  const plan = upgradePlan(read(first)?.["plan"]);
  if (validatePlan(plan) !== undefined) return undefined;
  const all = rest.map(read).filter((line) => line !== undefined);
  const report = all.at(-1)?.["report"];
  let events = all.filter((event) => typeof event["kind"] === "string").map(upgradeEvent);
  const damaged = rest.length - all.length;
  const dropped = damaged === 0 ? [] : [`damaged lines (${damaged})`];
  for (const kind of DISPENSABLE) {
    if (events.length <= ENOUGH) break;
    events = events.filter((event) => event["kind"] !== kind);
    dropped.push(kind);
  }
  if (events.length > EVENTS_MAX) {
    events = events.filter((event) => event["kind"] !== "linked");
    dropped.push("linked");
  }
  if (events.length > EVENTS_MAX) {
    dropped.push(`${events.length - EVENTS_MAX} events at the end`);
    events = events.slice(0, EVENTS_MAX);
  }
  return JSON.stringify({ plan, report: report ?? null, dropped, events });
}

function read(line: string | undefined): Line | undefined {
  const value: unknown = orUndefined(() => JSON.parse(line ?? ""));
  return typeof value === "object" && value !== null ? (value as Line) : undefined;
}
