/** The bounds of durable actors. */

/** Each save encodes and writes all of the state; collections hold what is larger. */
export const STATE_BYTES_MAX = 1024 * 1024;
/** One value of a collection, or the arguments of one message. */
export const ITEM_BYTES_MAX = 256 * 1024;
/** The messages, reminders and changes to collections of one turn, and their size. */
export const TURN_EFFECTS_MAX = 10_000;
export const TURN_BYTES_MAX = 8 * 1024 * 1024;
/** UTF-8 bytes of an idempotency key, and of the name of a reminder or collection. */
export const NAME_BYTES_MAX = 255;
/** UTF-8 bytes of a key in a collection. With the actor's key, it must fit into an index entry. */
export const ENTRY_KEY_BYTES_MAX = 1_024;
/** Entries that one `list` returns. */
export const LIST_ENTRIES_MAX = 1_000;
/** Failed tries after which a message is parked. */
export const MESSAGE_TRIES_MAX = 30;
/** Tries in a row without a result after which it is parked: each may have ended a process. */
export const INTERRUPTIONS_MAX = 5;

/** Keeps optional checks of a state to a few percent of the time, however large it is. */
const CHECKED_BYTES_PER_MS = 1_000;
/** A smaller state is always checked. */
const CHEAP_BYTES = 4_096;

/** Whether a check is worth encoding this much, so long after the last one. */
export function isCheckDue(bytes: number, sinceMs: number): boolean {
  return bytes <= CHEAP_BYTES || sinceMs >= bytes / CHECKED_BYTES_PER_MS;
}
