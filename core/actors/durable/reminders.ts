/** Keeps reminders on their schedule, through failed tries and new activations. */
import type { Inbox, MessageRow, OutgoingMessage } from "../store/contract.ts";
import { scheduleOf } from "./tries.ts";

/** The next repetition of a reminder that runs at `nowMs`. `wanted` is how the factory has set it. */
export function nextRepetition(
  message: MessageRow,
  nowMs: number,
  wanted: OutgoingMessage | undefined,
): OutgoingMessage | null {
  const { type, key, name, method, args, everyMs } = wanted ?? message;
  if (everyMs === null) return null;
  const from = wanted?.atMs ?? scheduleOf(message) ?? nowMs;
  const atMs = from > nowMs ? from : nowMs + everyMs - ((nowMs - from) % everyMs);
  return { type, key, name, method, args, everyMs, atMs, afterMs: null };
}

/**
 * What to store for a reminder that the factory sets; undefined leaves the stored one alone. A
 * factory runs at each activation, including the one that the reminder causes, so it would otherwise
 * put the reminder off forever, and reset its tries.
 */
export function reconcile(
  wanted: OutgoingMessage,
  { messages: [stored], nowMs }: Inbox,
): OutgoingMessage | undefined {
  if (stored === undefined) return wanted;
  const { dueAtMs, everyMs, method, args, tries } = stored;
  const isPending = dueAtMs === null || dueAtMs <= nowMs || tries > 0;
  if (isPending && method === wanted.method) return undefined;
  const keepsRhythm = everyMs !== null && everyMs === wanted.everyMs && wanted.atMs === null;
  if (!isPending && !keepsRhythm) return wanted;
  if (method === wanted.method && Buffer.compare(args, wanted.args) === 0) return undefined;
  return { ...wanted, atMs: scheduleOf(stored) ?? nowMs, afterMs: null };
}
