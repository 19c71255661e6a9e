/**
 * The contract of a store for durable actors. Safety rests on `commit` alone: it is atomic, and
 * conditional on the token that the actor last saw. Every operation is one round trip and answers
 * in the order of its list. Times are Unix milliseconds on the store's clock.
 */
import { GrapevineError } from "../../errors.ts";

/** The version of the schema and of all encodings in it. */
export const STORE_FORMAT = 1;

/** Names one commit of one actor. It is random, so that it does not recur after a restore. */
export type Token = number;
/** The token of an actor without a row. */
export const ABSENT: Token = 0;

/** How long receipts, and the tokens of actors without state, are kept. */
export const RETENTION_MS = 24 * 60 * 60 * 1_000;
/** `takeDue` leaves a new message alone for this long, because its sender wakes the receiver. */
export const WAKE_DELAY_MS = 1_000;
/** `inboxes` returns up to this many messages, and as many reminders and retries. */
export const INBOX_PAGE = 64;

export const BACKLOG_ROWS_MAX = 10_000;
/** No due message rests longer than this after `takeDue`, so the index of wake-up times finds them all. */
export const REST_MS_MAX = 5_000;

export interface ActorId {
  /** "cart", or "shop/cart" outside the default namespace. */
  readonly type: string;
  readonly key: string;
}

export interface StoredActor {
  readonly token: Token;
  readonly version: number;
  /** Null if the actor has never saved any, or has been erased. */
  readonly state: Uint8Array | null;
}

export interface Receipt {
  /** The idempotency key. */
  readonly id: string;
  /** A digest of the method and its arguments. */
  readonly fingerprint: Uint8Array;
  readonly result: Uint8Array;
}

export interface Entry {
  /** The entry's key in UTF-8. Entries are ordered by these bytes. */
  readonly id: Uint8Array;
  readonly value: Uint8Array;
}

export interface EntryRange extends ActorId {
  readonly collection: string;
  /** Inclusive. */
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
  readonly limit: number;
  readonly reverse: boolean;
}

/** A message to the actor with this type and key. */
export interface OutgoingMessage extends ActorId {
  /** Null unless it is a reminder. */
  readonly name: string | null;
  readonly method: string;
  readonly args: Uint8Array;
  /** It is due at `atMs`, or else `afterMs` from now. With neither, it keeps its sender's order. */
  readonly atMs: number | null;
  readonly afterMs: number | null;
  /** The interval of a reminder that repeats. */
  readonly everyMs: number | null;
}

/** A message whose method has failed. */
export interface Postponement {
  readonly id: number;
  /** Null parks the message until an operator retries it. */
  readonly afterMs: number | null;
  readonly error: string;
}

/** Changes the tries of a message outside a commit, unless they differ from the former ones. */
export interface TryNote extends ActorId {
  readonly id: number;
  readonly formerTries: number;
  readonly formerError: string | null;
  readonly tries: number;
  readonly error: string;
  readonly dueAtMs: number | null;
}

/** The effects of one or more turns, applied in the order of these fields. */
export interface Commit extends ActorId {
  readonly previous: Token;
  readonly token: Token;
  readonly version: number;
  /** With null, the row is removed after RETENTION_MS. */
  readonly state: Uint8Array | null;
  /** Removes all entries and reminders of the actor. */
  readonly clears: boolean;
  /** Each entry at most once; a null value deletes it. */
  readonly entries: readonly {
    readonly collection: string;
    readonly id: Uint8Array;
    readonly value: Uint8Array | null;
  }[];
  readonly consumed: readonly number[];
  readonly postponed: readonly Postponement[];
  /** The names of reminders to remove, including those that `sent` replaces. */
  readonly canceled: readonly string[];
  readonly sent: readonly OutgoingMessage[];
  readonly receipts: readonly Receipt[];
}

export const NO_EFFECTS = {
  clears: false,
  entries: [],
  consumed: [],
  postponed: [],
  canceled: [],
  sent: [],
  receipts: [],
} as const;

export interface ActorRow extends ActorId, StoredActor {
  readonly expiresAtMs: number | null;
}

export interface EntryRow extends ActorId, Entry {
  readonly collection: string;
}

export interface ReceiptRow extends ActorId, Receipt {
  readonly expiresAtMs: number;
}

export interface MessageRow extends ActorId {
  /** Increases in the order in which one actor sends. */
  readonly id: number;
  /** The token of the sender's commit. Unlike the id, it does not recur after a restore. */
  readonly nonce: Token;
  readonly name: string | null;
  readonly method: string;
  readonly args: Uint8Array;
  readonly everyMs: number | null;
  readonly sentAtMs: number;
  /** 0: at once, whatever the clock does. Null: parked. */
  readonly dueAtMs: number | null;
  /** The number of failed tries, and the error of the last. */
  readonly tries: number;
  readonly error: string | null;
}

export interface Inbox {
  readonly nowMs: number;
  /** Due messages, by `dueAtMs` and then by id. */
  readonly messages: readonly MessageRow[];
}

export interface Rows {
  readonly actors: ActorRow;
  readonly entries: EntryRow;
  readonly messages: MessageRow;
  readonly receipts: ReceiptRow;
}

export type TableName = keyof Rows;
export type Row = Rows[TableName];

/** The fields by which each table is ordered; text is compared as UTF-8. */
export const PRIMARY_KEYS = {
  actors: ["type", "key"],
  entries: ["type", "key", "collection", "id"],
  messages: ["id"],
  receipts: ["type", "key", "id"],
} as const;

export interface PageQuery {
  readonly table: TableName;
  readonly type?: string | undefined;
  readonly key?: string | undefined;
  /** Only for messages. */
  readonly isParked?: boolean | undefined;
  /** The primary key of the last row of the previous page. */
  readonly after?: Partial<Row> | undefined;
  readonly limit: number;
}

/** A move seals its source, and activates its target once that has received everything. */
export type StoreStatus = "active" | "sealed" | "receiving";

export interface StoreDescription {
  readonly id: string;
  readonly format: number;
  readonly status: StoreStatus;
  /** The id of the store to which it was moved if it is sealed, else from which; or "". */
  readonly counterpart: string;
}

/** Unless the store is active, all but the last five throw `store_sealed`. */
export interface StoreOperations {
  load(actors: readonly ActorId[]): StoredActor[];
  tokens(actors: readonly ActorId[]): Token[];
  receipts(wanted: readonly (ActorId & { readonly id: string })[]): (Receipt | null)[];
  entries(ranges: readonly EntryRange[]): Entry[][];
  inboxes(actors: readonly ActorId[]): Inbox[];
  /** Each holds the reminder with this name, due or not, or nothing. */
  reminders(wanted: readonly (ActorId & { readonly name: string })[]): Inbox[];
  /** False for each message that is gone, or has neither the former tries and error nor the new ones. */
  noteTries(notes: readonly TryNote[]): boolean[];
  /** False for each commit whose `previous` is not the actor's token. No actor occurs twice. */
  commit(commits: readonly Commit[]): boolean[];
  /** The receivers of up to `limit` due messages of each type, which then rest for `restMs`. */
  takeDue(query: {
    readonly types: readonly string[];
    readonly limit: number;
    readonly restMs: number;
  }): ActorId[];
  /** Up to `limit` receivers of each type whose due messages `takeDue` has not reached. */
  dueActors(query: { readonly types: readonly string[]; readonly limit: number }): ActorId[];
  /** Removes up to `limit` expired rows from each table, and returns their number. */
  sweep(limit: number): number;
  /** Removes all that belongs to the actor, and leaves `token` to refuse commits under way. */
  erase(actor: ActorId & { readonly token: Token }): null;
  /** Makes a failed message, or with null all parked ones, due at once. Returns their number. */
  retry(id: number | null): number;
  /** For each type, the age in milliseconds of its oldest due message, or 0. It may look at only BACKLOG_ROWS_MAX. */
  oldestDue(types: readonly string[]): number[];
  describe(nothing: null): StoreDescription;
  /** Waits for commits under way. Returns false, and changes nothing, unless the status is `from`. */
  setStatus(change: {
    readonly from: StoreStatus;
    readonly to: StoreStatus;
    readonly counterpart: string;
  }): boolean;
  page(query: PageQuery): Row[];
  /** Adds rows to a store that is receiving; with null, empties the table. */
  receive(page: { readonly table: TableName; readonly rows: readonly Row[] | null }): null;
}

export type Operation = keyof StoreOperations;
export type Input<Name extends Operation> = Parameters<StoreOperations[Name]>[0];
export type Output<Name extends Operation> = ReturnType<StoreOperations[Name]>;
export type Done<Result> = (result: Result | GrapevineError) => void;

export interface ActorStore {
  /** Equal in all processes that reach the same data, and different for a copy. */
  readonly identity: string;
  /**
   * Calls `done` once, and never before it returns. After a `retryable` error, the request is worth
   * repeating. Unless the error says `saved: "no"`, the request may have taken effect, or still may.
   */
  request<Name extends Operation>(name: Name, input: Input<Name>, done: Done<Output<Name>>): void;
}

/** `store` names it for the reader. */
export function notActive(store: string, status: string): GrapevineError {
  const why =
    status === "sealed"
      ? "has been sealed by `grapevine store move`; use the store to which it has moved"
      : "is the target of an unfinished move; run `grapevine store move` again";
  return new GrapevineError("store_sealed", `${store} ${why}`);
}

export function notReceiving(store: string): GrapevineError {
  return new GrapevineError("conflict", `${store} is not the target of a move`);
}

/** A string that differs for different actors. */
export function nameOf({ type, key }: ActorId): string {
  return `${type} ${key}`;
}

/** When a message that is sent at `nowMs` is due, and when `takeDue` first returns its receiver. */
export function scheduleOf({ atMs, afterMs }: OutgoingMessage, nowMs: number) {
  if (atMs === null && afterMs === null) return { dueAtMs: 0, wakeAtMs: nowMs + WAKE_DELAY_MS };
  const dueAtMs = Math.max(1, atMs ?? nowMs + (afterMs ?? 0));
  return { dueAtMs, wakeAtMs: dueAtMs };
}
