/**
 * Daily totals of requests per caller and service, kept for 90 days: the evidence for a report. The
 * caller's agent counts what it sends. The instance's agent counts the verdicts of AccessPolicy
 * objects, by the caller's proven identity and the rule that decided.
 */
import { hash } from "node:crypto";
import { getOrCreate } from "../../core/collections/maps.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { shortCaller } from "../../core/trust/callers.ts";
import { isRecord, isText, isWhole } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { OUTSIDE } from "../../observe/history.ts";
import type { AccessReport } from "../../policies/access/access-control.ts";
import type { FileFolder } from "../../transport/storage/file-folder.ts";

const FORMAT_VERSION = 1;
export const USAGE_DAYS_MAX = 90;
export const DAY_MS = 86_400_000;
/** Per day. Further combinations are only counted, and the report says that it is incomplete. */
const ROWS_MAX = 4_096;
/** Any program can make up host names, and must not crowd out the services with them. */
const OUTSIDE_ROWS_MAX = 512;
const TEXT_MAX = 300;
const FILE = /^(\d{4}-\d\d-\d\d)\.json$/;

/** The last two are verdicts of dry runs. */
const OUTCOMES = ["sent", "admitted", "refused", "would-admit", "would-refuse"] as const;
export type Outcome = (typeof OUTCOMES)[number];

/** `rule`: its fingerprint, or "" if no rule was involved. */
export type UsageRow = readonly [
  service: string,
  caller: string,
  outcome: Outcome,
  rule: string,
  count: number,
  /** The last day with such a request, in days since 1970. */
  lastDay: number,
];

export interface UsageTotals {
  /** When counting began, in Unix milliseconds, and on how many days since then the agent ran. */
  readonly since: number;
  readonly days: number;
  /** Requests to services for which there was no room; hosts outside are summed up as "*". */
  readonly dropped: number;
  readonly rows: readonly UsageRow[];
}

interface Day {
  readonly since: number;
  dropped: number;
  outsideRows: number;
  /** By service, caller, outcome and rule, joined with line feeds. */
  readonly counts: Map<string, number>;
}

interface Tally {
  readonly key: string;
  count: number;
}

export interface UsageOptions {
  readonly folder: FileFolder;
  readonly wall: () => number;
  /** The fingerprint of the rule with this name, as policies are now. */
  readonly fingerprintOf: (service: ServiceKey, rule: string) => string;
}

export class Usage {
  readonly #options: UsageOptions;
  /** Read from the folder when they are first needed. */
  readonly #days = new Map<number, Day>();
  /** Counted since the last `settle`, in maps that a request can use without making a string. */
  readonly #sent = new Map<string, Map<string, Tally>>();
  readonly #outside = new Map<string, Map<string, Tally>>();
  readonly #judged = new Map<string, Map<string, Map<string, Tally>>>();
  readonly #tried = new Map<string, Map<string, Map<string, Tally>>>();
  #tallies: Tally[] = [];
  #since: number;
  readonly #changed = new Set<number>();

  constructor(options: UsageOptions) {
    this.#options = options;
    this.#since = options.wall();
  }

  onRecord({ kind, destination, service, caller, route, attempts }: DecisionRecord): void {
    // Only a sample of actor calls has records, and a request without an attempt reached nobody.
    if (kind === "actor") return;
    if (destination === "outside") this.#countSent(this.#outside, OUTSIDE, service, caller ?? "");
    else if (attempts.length > 0) {
      this.#countSent(this.#sent, "", service, caller ?? "");
      const backend = route?.backend ?? service;
      if (backend !== service) this.#countSent(this.#sent, "", backend, caller ?? "");
    }
  }

  onVerdict({ service, caller, verdict, isDryRun }: AccessReport): void {
    const byService = isDryRun ? this.#tried : this.#judged;
    const { rule, isAdmitted } = verdict;
    const known = byService.get(service)?.get(caller)?.get(rule);
    if (known !== undefined) known.count += 1;
    else {
      const admitted = isDryRun ? "would-admit" : "admitted";
      const outcome = isAdmitted ? admitted : isDryRun ? "would-refuse" : "refused";
      const tally = this.#begin(
        service,
        caller,
        outcome,
        this.#options.fingerprintOf(service, rule),
      );
      inner(inner(byService, service), caller).set(rule, tally);
    }
  }

  /** Adds what was counted to its day. Call it when policies change: rules are known by their names. */
  settle(): void {
    const number = Math.floor(this.#since / DAY_MS);
    const day = this.#dayOf(number) ?? emptyDay(this.#since);
    if (!this.#days.has(number) || this.#tallies.length > 0) this.#changed.add(number);
    this.#days.set(number, day);
    for (const { key, count } of this.#tallies) addTo(day, key, count);
    this.#tallies = [];
    for (const map of [this.#sent, this.#outside, this.#judged, this.#tried]) map.clear();
    this.#since = this.#options.wall();
  }

  /** Writes the days that have changed, and deletes those that have expired. */
  save(): Promise<boolean> {
    const { folder } = this.#options;
    this.settle();
    for (const number of this.#changed) {
      const { since, dropped, counts } = this.#days.get(number) as Day;
      const rows = [...counts].map(([key, count]) => [...key.split("\n"), count]);
      folder.writeJson(fileOf(number), { version: FORMAT_VERSION, since, dropped, rows });
    }
    const oldest = Math.floor(this.#since / DAY_MS) - USAGE_DAYS_MAX + 1;
    for (const { name } of this.#changed.size > 0 ? folder.entries() : []) {
      if (Date.parse(FILE.exec(name)?.[1] ?? "") < oldest * DAY_MS) folder.remove(name);
    }
    for (const number of this.#days.keys()) if (number < oldest) this.#days.delete(number);
    this.#changed.clear();
    return folder.flush();
  }

  /** Of the last days, today included. */
  totals(days: number): UsageTotals {
    this.settle();
    const today = Math.floor(this.#since / DAY_MS);
    const sums = new Map<string, [count: number, lastDay: number]>();
    const found = { since: this.#since, days: 0, dropped: 0 };
    for (let number = today - days + 1; number <= today; number += 1) {
      const day = this.#dayOf(number);
      if (day === undefined) continue;
      found.since = Math.min(found.since, day.since);
      found.days += 1;
      found.dropped += day.dropped;
      for (const [key, count] of day.counts)
        sums.set(key, [(sums.get(key)?.[0] ?? 0) + count, number]);
    }
    const rows = [...sums].flatMap(([key, sum]) => readRows([[...key.split("\n"), ...sum]]));
    return { ...found, rows };
  }

  #countSent(map: Map<string, Map<string, Tally>>, prefix: string, to: string, from: string): void {
    const known = map.get(to)?.get(from);
    if (known !== undefined) known.count += 1;
    else {
      const tally = this.#begin(prefix + to.slice(0, 255), shortCaller(from), "sent", "");
      inner(map, to).set(from, tally);
    }
  }

  #begin(service: string, caller: string, outcome: Outcome, rule: string): Tally {
    if (this.#tallies.length >= ROWS_MAX) this.settle();
    const tally = { key: [service, caller, outcome, rule].join("\n"), count: 1 };
    this.#tallies.push(tally);
    return tally;
  }

  #dayOf(number: number): Day | undefined {
    const known = this.#days.get(number);
    const stored = known ?? this.#options.folder.readJson(fileOf(number));
    if (known !== undefined || !isRecord(stored)) return known;
    const { since, dropped, rows } = stored;
    const day = emptyDay(typeof since === "number" ? since : number * DAY_MS);
    day.dropped = typeof dropped === "number" ? dropped : 0;
    const dated = Array.isArray(rows)
      ? rows.filter(Array.isArray).map((row) => [...row, number])
      : [];
    for (const row of readRows(dated)) addTo(day, row.slice(0, 4).join("\n"), row[4]);
    this.#days.set(number, day);
    return day;
  }
}

/**
 * Identifies a rule by its object and by what it permits, not by its position or its callers, so
 * that its evidence survives when other rules or callers are added.
 */
export function fingerprint(name: string, conditions: string): string {
  return hash("sha256", `${name.replace(/ \d+$/, "")}\n${withoutCallers(conditions)}`).slice(0, 16);
}

/** The methods and paths among the conditions of a rule. */
export function withoutCallers(conditions: string): string {
  return conditions.replace(/^from [^;]*(?:; |$)|^everything$/, "");
}

/** Leaves out what is not a row. */
export function readRows(rows: readonly unknown[]): UsageRow[] {
  return rows.filter((row): row is UsageRow => {
    if (!Array.isArray(row)) return false;
    const [service, caller, outcome, rule, count, lastDay] = row;
    const isNamed = [service, caller, rule].every((text) => isText(text, TEXT_MAX));
    const isCounted = isWhole(count, Number.MAX_SAFE_INTEGER) && isWhole(lastDay, 2_900_000);
    return isNamed && isCounted && OUTCOMES.includes(outcome);
  });
}

export function formatDay(number: number): string {
  return new Date(number * DAY_MS).toISOString().slice(0, 10);
}

function fileOf(number: number): string {
  return `${formatDay(number)}.json`;
}

function emptyDay(since: number): Day {
  return { since: Math.round(since), dropped: 0, outsideRows: 0, counts: new Map() };
}

function addTo(day: Day, wanted: string, count: number): void {
  const { counts } = day;
  const isOutside = wanted.startsWith(OUTSIDE);
  const isCrowded = isOutside && day.outsideRows >= OUTSIDE_ROWS_MAX && !counts.has(wanted);
  const key = isCrowded ? wanted.replace(/^.*/, `${OUTSIDE}*`) : wanted;
  const known = counts.get(key);
  if (known === undefined && counts.size >= ROWS_MAX) day.dropped += count;
  else counts.set(key, (known ?? 0) + count);
  if (known === undefined && isOutside) day.outsideRows += 1;
}

function inner<Value>(map: Map<string, Map<string, Value>>, key: string): Map<string, Value> {
  return getOrCreate(map, key, () => new Map());
}
