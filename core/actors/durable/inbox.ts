/** The messages that an activation has read from the store, and what becomes of those that fail. */
import { GrapevineError } from "../../errors.ts";
import type { TimerTurn } from "../context.ts";
import { INBOX_PAGE, type Inbox, type MessageRow, type Postponement } from "../store/contract.ts";
import { MESSAGE_TRIES_MAX } from "./limits.ts";
import type { Effect } from "./transaction.ts";

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 60 * 60 * 1_000;
const ERROR_CHARS_MAX = 1_000;

export interface MessageTurn extends TimerTurn {
  readonly message: MessageRow;
  /** When the store handed it out. */
  readonly readAtMs: number;
}

export class InboxReader {
  /** Reading is a turn of its own, so that it never overlaps a commit. */
  readonly readTurn: TimerTurn = {
    callback: ignore,
    label: "the reading of messages",
    isQueued: false,
    isCanceled: false,
  };
  readonly #waiting = new Set<MessageTurn>();
  #hasMore = false;

  get hasWork(): boolean {
    return this.#hasMore || this.#waiting.size > 0;
  }

  /** The store may have messages that were not read yet. */
  onWake(): void {
    this.#hasMore = true;
  }

  /** Returns the turn that reads the inbox if it is needed, and all earlier messages have run. */
  nextRead(): TimerTurn | undefined {
    if (!this.#hasMore || this.#waiting.size > 0 || this.readTurn.isQueued) return undefined;
    this.readTurn.isQueued = true;
    return this.readTurn;
  }

  /** A wake-up that arrives from now on may concern a message that this read misses. */
  onReading(): void {
    this.#hasMore = false;
  }

  onRead({ messages, nowMs }: Inbox): MessageTurn[] {
    if (messages.length >= INBOX_PAGE) this.#hasMore = true;
    // The read may have been queued again while it was under way.
    if (this.#waiting.size > 0) {
      this.#hasMore = true;
      return [];
    }
    return messages.map((message) => {
      const turn = {
        callback: ignore,
        label: `the message ${message.method}`,
        isQueued: true,
        isCanceled: false,
        message,
        readAtMs: nowMs,
      };
      this.#waiting.add(turn);
      return turn;
    });
  }

  onTaken(turn: MessageTurn): void {
    this.#waiting.delete(turn);
  }

  /** A reminder that has been read must not run once a turn has replaced or canceled it. */
  onEffects(effects: readonly Effect[]): void {
    if (this.#waiting.size === 0) return;
    for (const effect of effects) {
      if (effect.kind !== "remind" && effect.kind !== "erase") continue;
      for (const turn of this.#waiting) {
        const { name } = turn.message;
        if (name === null || (effect.kind === "remind" && effect.name !== name)) continue;
        turn.isCanceled = true;
        this.#waiting.delete(turn);
      }
    }
  }
}

/** The effects of running a message, besides those of its method, which may override them. */
export function consumptionOf({ message, readAtMs }: MessageTurn): Effect[] {
  const { id, type, key, name, method, args, everyMs, dueAtMs } = message;
  if (name === null || everyMs === null) return [{ kind: "consume", id }];
  const atMs = readAtMs + everyMs - ((readAtMs - Number(dueAtMs)) % everyMs);
  const next = { type, key, name, method, args, everyMs, atMs, afterMs: null };
  return [{ kind: "remind", name, message: next }];
}

/** Decides when a failed message is tried again, and describes that for the host's owner. */
export function failureOf(
  { id, type, key, name, method, tries }: MessageRow,
  cause: Error,
): { readonly postponement: Postponement; readonly problem: GrapevineError } {
  const isParked = tries + 1 >= MESSAGE_TRIES_MAX;
  const afterMs = isParked ? null : Math.min(RETRY_MS_MIN * 2 ** tries, RETRY_MS_MAX);
  const error = `${cause.name}: ${cause.message}`.slice(0, ERROR_CHARS_MAX).toWellFormed();
  const what = `${name === null ? "message" : "reminder"} ${id}, ${method} of ${type}/${key}`;
  const next =
    afterMs === null
      ? `it is parked until \`grapevine store retry ${id}\``
      : `it is tried again in ${afterMs / 1_000} s`;
  const text = `${what}, failed in try ${tries + 1}: ${error}; ${next}`;
  const short = cause instanceof GrapevineError ? cause.short : "handler_error";
  const problem = new GrapevineError(short, text, { cause, saved: "no" });
  return { postponement: { id, afterMs, error }, problem };
}

function ignore(): void {}
