/**
 * The messages that an activation has read from the store. They enter its mailbox one at a time, so
 * a call waits for at most one of them, however many there are.
 */
import type { TimerTurn } from "../context.ts";
import {
  INBOX_PAGE,
  type Inbox,
  type MessageRow,
  type OutgoingMessage,
} from "../store/contract.ts";
import { nextRepetition } from "./reminders.ts";
import type { Effect } from "./transaction.ts";
import { isOrdered } from "./tries.ts";

export interface MessageTurn extends TimerTurn {
  message: MessageRow;
  /** When the store handed it out, by the store's clock. */
  readonly readAtMs: number;
  /** It was among the first that this activation read. */
  readonly isInherited: boolean;
  /** "noted": the store knows that this try has begun. */
  stage: "read" | "offered" | "cleared" | "noted";
}

export class InboxReader {
  /** Reading is a turn of its own, so that it never overlaps a commit. */
  readonly readTurn: TimerTurn = {
    callback: ignore,
    label: "the reading of messages",
    isQueued: false,
    isCanceled: false,
  };
  #waiting: MessageTurn[] = [];
  /** Reminders that the factory has set while they were due. They apply from the next repetition. */
  readonly #wanted = new Map<string, OutgoingMessage>();
  #hasMore = false;
  #hasRead = false;
  /** What to add to this process's clock to get the store's. */
  #clockOffsetMs = 0;

  get hasWork(): boolean {
    return this.#hasMore || this.#waiting.length > 0;
  }

  storeTime(now: number): number {
    return Math.floor(now + this.#clockOffsetMs);
  }

  /** The store may have messages that were not read yet. */
  onWake(): void {
    this.#hasMore = true;
  }

  /** Returns the turn to queue, unless one is queued: the next message, or else a read. */
  next(): TimerTurn | undefined {
    const [first] = this.#waiting;
    if (first !== undefined) {
      if (first.stage !== "read") return undefined;
      first.stage = "offered";
      return first;
    }
    if (!this.#hasMore || this.readTurn.isQueued) return undefined;
    this.readTurn.isQueued = true;
    return this.readTurn;
  }

  /** A wake-up that arrives from now on may concern a message that this read misses. */
  onReading(): void {
    this.#hasMore = false;
  }

  onRead({ messages, nowMs }: Inbox, now: number): void {
    this.#clockOffsetMs = nowMs - now;
    // The read may have been queued again while it was under way.
    if (this.#waiting.length > 0) {
      this.#hasMore = true;
      return;
    }
    if (messages.length >= INBOX_PAGE) this.#hasMore = true;
    const isInherited = !this.#hasRead;
    this.#hasRead = true;
    this.#waiting = messages.map((message) => ({
      callback: ignore,
      label: `the message ${message.method}`,
      isQueued: true,
      isCanceled: false,
      message,
      readAtMs: nowMs,
      isInherited,
      stage: "read",
    }));
  }

  /** Returns the effects of running the message, which those of its method may override. */
  take(turn: MessageTurn): Effect {
    this.#waiting = this.#waiting.filter((each) => each !== turn);
    const { id, name, everyMs } = turn.message;
    const wanted = name === null ? undefined : this.#wanted.get(name);
    if (name === null || (wanted ?? { everyMs }).everyMs === null) return { kind: "consume", id };
    return { kind: "remind", name, message: nextRepetition(turn.message, turn.readAtMs, wanted) };
  }

  /** The message does not run now, nor those that must follow it. A scan wakes the actor again. */
  skip(turn: MessageTurn): void {
    const holdsBack = isOrdered(turn.message);
    this.#drop((each) => each === turn || (holdsBack && isOrdered(each.message)));
    if (holdsBack) this.#hasMore = false;
  }

  onFactoryReminder(name: string, wanted: OutgoingMessage): void {
    this.#wanted.set(name, wanted);
  }

  /** A reminder that has been read must not run once a turn has replaced or canceled it. */
  onEffects(effects: readonly Effect[]): void {
    if (this.#waiting.length === 0 && this.#wanted.size === 0) return;
    const names = new Set(effects.flatMap((each) => (each.kind === "remind" ? [each.name] : [])));
    const isErased = effects.some(({ kind }) => kind === "erase");
    if (names.size === 0 && !isErased) return;
    const isGone = (name: string | null) => name !== null && (isErased || names.has(name));
    this.#drop(({ message }) => isGone(message.name));
    for (const name of this.#wanted.keys()) if (isGone(name)) this.#wanted.delete(name);
  }

  #drop(isDropped: (turn: MessageTurn) => boolean): void {
    for (const turn of this.#waiting) turn.isCanceled = isDropped(turn);
    this.#waiting = this.#waiting.filter(({ isCanceled }) => !isCanceled);
  }
}

function ignore(): void {}
