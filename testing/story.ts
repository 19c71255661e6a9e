/** What happened in a run, in words. Only runs that are shown keep it, because words cost time. */
import { inspect } from "node:util";

export interface Line {
  /** Since the scenario began. */
  readonly atMs: number;
  readonly text: string;
  /** "cart/ada", if it concerns one actor. */
  readonly actor?: string | undefined;
}

/** `text` is called at once, or never. */
export type Narrate = (text: () => string, actor?: string) => void;

/** Why a run has failed. */
export interface Violation {
  /** Equal in runs that fail alike. */
  readonly rule: string;
  readonly text: string;
  readonly actor?: string;
  readonly cause?: unknown;
}

const VALUE_CHARS_MAX = 60;

export function describeValue(value: unknown): string {
  const text = inspect(value, { breakLength: Infinity, compact: true, maxArrayLength: 8 });
  return text.length <= VALUE_CHARS_MAX ? text : `${text.slice(0, VALUE_CHARS_MAX)}…`;
}

export function describeCall(method: string, args: readonly unknown[]): string {
  return `${method}(${args.map(describeValue).join(", ")})`;
}

export function describeThrown(thrown: unknown): string {
  if (!(thrown instanceof Error)) return describeValue(thrown);
  const { short = thrown.name } = thrown as { short?: string };
  return `${short}: ${thrown.message}`;
}
