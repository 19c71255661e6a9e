/** What only the process that hosts an actor type knows about its health. It reports that to its agent. */
import { isRecord, isText, isWhole } from "../trust/fields.ts";
import { parseActorType } from "./definition.ts";

export const VITALS_INTERVAL_MS = 2_000;
const DURATIONS_MAX = 1_000;
const CODE_CHARS_MAX = 64;

/** It contains neither keys nor messages of errors, because every member of the mesh may see it. */
export interface Vitals {
  /** "cart", or "shop/cart" outside the default namespace. */
  readonly type: string;
  /** Since the last report: how long commits took, turns that ran on outdated state, and messages that failed. */
  readonly commits: readonly (readonly [durationMs: number, count: number])[];
  readonly conflicts: number;
  readonly failedMessages: number;
  /** Actors that are stuck, or were restarted for it since the last report. */
  readonly stuck: number;
  /** The age of the oldest due message; null for a type without state. */
  readonly dueMs: number | null;
  /** The code of the error with which the store fails, and for how long it has; "" if it works. */
  readonly storeError: string;
  readonly storeFailingMs: number;
}

export function noVitals(type: string): Vitals {
  const counts = { conflicts: 0, failedMessages: 0, stuck: 0, storeFailingMs: 0 };
  return { type, commits: [], dueMs: null, storeError: "", ...counts };
}

/** Leaves out what is malformed. */
export function readVitals(body: unknown): Vitals[] {
  const count = (value: unknown) => (isWhole(value, Number.MAX_SAFE_INTEGER) ? value : 0);
  return (Array.isArray(body) ? body : []).filter(isRecord).flatMap((row): Vitals[] => {
    const { type, commits, dueMs, storeError } = row;
    if (typeof type !== "string" || parseActorType(type) === undefined) return [];
    const pairs = (Array.isArray(commits) ? commits : []).slice(0, DURATIONS_MAX);
    return [
      {
        type,
        commits: pairs
          .filter((pair) => Array.isArray(pair) && Number.isFinite(pair[0]) && pair[0] >= 0)
          .map(([durationMs, times]) => [durationMs, count(times)]),
        conflicts: count(row["conflicts"]),
        failedMessages: count(row["failedMessages"]),
        stuck: count(row["stuck"]),
        dueMs: dueMs === null ? null : count(dueMs),
        storeError: isText(storeError, CODE_CHARS_MAX) ? storeError : "",
        storeFailingMs: count(row["storeFailingMs"]),
      },
    ];
  });
}
