/**
 * Counts the tries of a message, and decides when it runs again. A try that ends its process cannot
 * count itself, so a message that may have done that is marked in the store before it runs.
 *
 * Marks follow the text of the message's error, as in `Error: no [scheduled=1798329600000]`. That
 * keeps the store in format 1: hosts that do not know marks overwrite them with their next error.
 */
import { GrapevineError } from "../../errors.ts";
import type { MessageRow, Postponement, TryNote } from "../store/contract.ts";
import { INTERRUPTIONS_MAX, MESSAGE_TRIES_MAX } from "./limits.ts";

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 60 * 60 * 1_000;
const ERROR_CHARS_MAX = 1_000;
/** A message that is younger has not been given to a host that has died since. */
const RECENT_MS = 500;
const SUSPECT_INTERRUPTIONS = 2;
const MARKS = / \[((?:(?:begun|interrupted|notBefore|scheduled)=\d+ ?)+)\]$/;
const INTERRUPTED = "the process ended while it ran, or its result could not be saved";

interface Marks {
  /** The number of a try that has no result yet. */
  readonly begun?: number | undefined;
  /** Tries in a row that have had no result. */
  readonly interrupted?: number | undefined;
  /** A message that keeps its place among those of its sender waits until then, and they with it. */
  readonly notBefore?: number | undefined;
  /** When this repetition of a reminder was due before it was put off. */
  readonly scheduled?: number | undefined;
}

export interface Circumstances {
  /** By the store's clock. */
  readonly nowMs: number;
  /** It was waiting when this activation began, so an earlier one may have tried it. */
  readonly isInherited: boolean;
  readonly isStarted: boolean;
  readonly random: () => number;
  /** Takes the process's one place for a message that may end it. Returns false if that is taken. */
  readonly isolate: () => boolean;
}

export interface Verdict {
  readonly note: TryNote;
  readonly problem: GrapevineError | undefined;
}

export type Plan =
  | { readonly kind: "run" | "wait" }
  | ({ readonly kind: "note and run" | "note and wait" } & Verdict);

export function planTry(message: MessageRow, circumstances: Circumstances): Plan {
  const { nowMs, isInherited, isStarted, random, isolate } = circumstances;
  const marks = marksOf(message);
  // `store retry` resets the tries, and leaves the error.
  const before = Math.min(marks.interrupted ?? 0, message.tries);
  if (marks.begun !== undefined) return afterInterruption(message, before + 1, nowMs, random);
  const isExcused = isStarted && before === 0;
  if (isPutOff(message, nowMs) && !isExcused) return { kind: "wait" };
  // Those that have only run beside the guilty one must not be parked with it.
  if (before >= SUSPECT_INTERRUPTIONS && !isolate()) return { kind: "wait" };
  const isRecent = isOrdered(message) && nowMs - message.sentAtMs < RECENT_MS;
  if (message.error === null && (!isInherited || isRecent)) return { kind: "run" };
  return { kind: "note and run", note: begin(message, message.tries, before), problem: undefined };
}

/** The first interruption is usually the fault of the host, so the message runs again at once. */
function afterInterruption(
  message: MessageRow,
  interrupted: number,
  nowMs: number,
  random: () => number,
): Plan {
  const tries = message.tries + 1;
  const isParked = interrupted >= INTERRUPTIONS_MAX || tries >= MESSAGE_TRIES_MAX;
  if (interrupted === 1 && !isParked) {
    const problem = describe(message, INTERRUPTED, 0, undefined);
    return { kind: "note and run", note: begin(message, tries, interrupted), problem };
  }
  // Jitter keeps different hosts from trying their suspects at the same moment.
  const afterMs = isParked ? null : Math.round(backoffMs(interrupted - 1) * (1 + random()));
  const note = putOff(message, INTERRUPTED, nowMs, afterMs, interrupted);
  return {
    kind: "note and wait",
    note,
    problem: describe(message, INTERRUPTED, afterMs, undefined),
  };
}

/** For a message whose method has failed. Later messages pass it. */
export function failureOf(
  message: MessageRow,
  cause: Error,
): { readonly postponement: Postponement; readonly problem: GrapevineError } {
  const afterMs = nextTryAfterMs(message);
  const error = withMarks(textOf(cause), { scheduled: scheduleOf(message) });
  const problem = describe(message, textOf(cause), afterMs, cause);
  return { postponement: { id: message.id, afterMs, error }, problem };
}

/** For the due messages of an actor that cannot start. The first holds back those that follow it. */
export function startFailuresOf(
  messages: readonly MessageRow[],
  cause: GrapevineError,
  nowMs: number,
): Verdict[] {
  const first = messages.find(isOrdered);
  return messages
    .filter((message) => !isOrdered(message) || (message === first && !isPutOff(message, nowMs)))
    .map((message) => {
      const afterMs = nextTryAfterMs(message);
      const note = putOff(message, textOf(cause), nowMs, afterMs, undefined);
      return { note, problem: describe(message, textOf(cause), afterMs, cause) };
    });
}

/** When this repetition of a reminder was due, whatever its tries have made of that. */
export function scheduleOf(message: MessageRow): number | undefined {
  if (message.everyMs === null) return undefined;
  return marksOf(message).scheduled ?? message.dueAtMs ?? undefined;
}

/** Whether it has a place in the order of its sender. */
export function isOrdered({ dueAtMs }: MessageRow): boolean {
  return dueAtMs === 0;
}

function isPutOff(message: MessageRow, nowMs: number): boolean {
  return isOrdered(message) && (marksOf(message).notBefore ?? 0) > nowMs;
}

function nextTryAfterMs({ tries }: MessageRow): number | null {
  return tries + 1 >= MESSAGE_TRIES_MAX ? null : backoffMs(tries);
}

function backoffMs(failures: number): number {
  return Math.min(RETRY_MS_MIN * 2 ** failures, RETRY_MS_MAX);
}

function begin(message: MessageRow, tries: number, interrupted: number): TryNote {
  const last = tries > message.tries ? INTERRUPTED : message.error?.replace(MARKS, "");
  const marks = {
    begun: tries + 1,
    interrupted: interrupted || undefined,
    scheduled: marksOf(message).scheduled,
  };
  const error = withMarks(last ?? "the first try has no result yet", marks);
  return noteOf(message, tries, error, message.dueAtMs);
}

function putOff(
  message: MessageRow,
  text: string,
  nowMs: number,
  afterMs: number | null,
  interrupted: number | undefined,
): TryNote {
  const atMs = afterMs === null ? null : Math.ceil(nowMs + afterMs);
  const keepsPlace = isOrdered(message) && atMs !== null;
  const notBefore = keepsPlace ? atMs : undefined;
  const error = withMarks(text, { interrupted, notBefore, scheduled: scheduleOf(message) });
  return noteOf(message, message.tries + 1, error, keepsPlace ? 0 : atMs);
}

function noteOf(
  message: MessageRow,
  tries: number,
  error: string,
  dueAtMs: number | null,
): TryNote {
  const { type, key, id } = message;
  const formerTries = message.tries;
  return { type, key, id, formerTries, formerError: message.error, tries, error, dueAtMs };
}

function describe(
  { id, type, key, name, method, tries }: MessageRow,
  error: string,
  afterMs: number | null,
  cause: Error | undefined,
): GrapevineError {
  const what = `${name === null ? "message" : "reminder"} ${id}, ${method} of ${type}/${key}`;
  const when = afterMs === 0 ? "now" : `in ${Math.round((afterMs ?? 0) / 1_000)} s`;
  const next =
    afterMs === null
      ? `it is parked until \`grapevine store retry ${id}\``
      : `it is tried again ${when}`;
  const text = `${what}, failed in try ${tries + 1}: ${error}; ${next}`;
  const short = cause instanceof GrapevineError ? cause.short : "handler_error";
  return new GrapevineError(short, text, { cause, saved: "no" });
}

function textOf({ name, message }: Error): string {
  const text = `${name}: ${message}`.slice(0, ERROR_CHARS_MAX).toWellFormed();
  return MARKS.test(text) ? `${text}.` : text;
}

function withMarks(text: string, marks: Marks): string {
  const given = Object.entries(marks).filter(([, value]) => value !== undefined);
  return given.length === 0 ? text : `${text} [${given.map((mark) => mark.join("=")).join(" ")}]`;
}

function marksOf({ error }: MessageRow): Marks {
  const found = error === null ? undefined : MARKS.exec(error)?.[1];
  const pairs = found?.split(" ").map((mark) => mark.split("=")) ?? [];
  return Object.fromEntries(pairs.map(([name, value]) => [name, Number(value)]));
}
