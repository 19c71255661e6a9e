/**
 * The checkers. They compare what callers were told, what methods did, and what the store accepted,
 * and take no word of the runtime for any of these. Each stored commit makes a new version of its
 * actor, and every turn runs on one version.
 */
import { RemoteError } from "../core/actors/remote-error.ts";
import type { Commit } from "../core/actors/store/contract.ts";
import { getOrCreate } from "../core/collections/maps.ts";
import type { GrapevineError } from "../core/errors.ts";
import type { Violation } from "./story.ts";

export interface Version {
  /** What made it, in words. */
  readonly origin: string;
  /** The next version, and how many calls had begun when that was stored. */
  successor?: { readonly version: Version; readonly callsBefore: number };
}

export interface CallRecord {
  /** Counts the calls in the order in which they began. */
  readonly id: number;
  readonly actor: string;
  readonly what: string;
  readonly oneWay: boolean;
  readonly idempotencyKey: string | undefined;
  turn?: TurnRecord;
  error?: GrapevineError | RemoteError;
}

export interface ActivationRecord {
  readonly actor: string;
  readonly node: string;
  /** Undefined unless the actor is durable. */
  version: Version | undefined;
  /** Turns with changes that belong to the next commit. */
  writes: TurnRecord[];
}

export interface TurnRecord {
  readonly what: string;
  readonly node: string;
  readonly call: CallRecord | undefined;
  /** Names the idempotency key or the message, for which only one turn may be stored. */
  readonly once: string | undefined;
  readonly isMessage: boolean;
  /** The version that it saw, if that must be current. */
  readonly base: Version | undefined;
  sends: number;
  isWrite: boolean;
  isStored: boolean;
}

export interface CommitRecord {
  readonly actor: string;
  readonly base: Version | undefined;
  readonly version: Version;
  readonly turns: readonly TurnRecord[];
  isStored: boolean;
}

interface ActorRecord {
  current: Version;
  /** The stored turns by their `once`, since the last erasure; and all such names ever. */
  readonly stored: Map<string, TurnRecord>;
  readonly everStored: Set<string>;
}

const RULES = {
  lost: "an acknowledged write is lost",
  doubled: "something took effect twice",
  forked: "an actor's history has forked",
  stale: "a call saw outdated state",
  denied: "an error denies what happened",
  dropped: "a message is lost",
} as const;

export class History {
  readonly calls: CallRecord[] = [];
  readonly #actors = new Map<string, ActorRecord>();
  readonly #onViolation: (violation: Violation) => void;

  constructor(onViolation: (violation: Violation) => void) {
    this.#onViolation = onViolation;
  }

  current(actor: string): Version {
    return this.#recordOf(actor).current;
  }

  onCall(call: Omit<CallRecord, "id">): CallRecord {
    const record = { ...call, id: this.calls.length };
    this.calls.push(record);
    return record;
  }

  onTurn(turn: TurnRecord): void {
    const { call } = turn;
    if (call === undefined) return;
    if (call.turn !== undefined) {
      this.#report("doubled", call, `${call.what} ran on ${call.turn.node} and on ${turn.node}`);
    }
    call.turn = turn;
    this.#checkDenial(call);
  }

  onAnswer(call: CallRecord, error: GrapevineError | RemoteError | undefined): void {
    const { actor, what, turn, idempotencyKey } = call;
    if (error !== undefined) {
      call.error = error;
      this.#checkDenial(call);
      if (error instanceof RemoteError) this.#checkCurrent(call);
    } else if (!call.oneWay) {
      const isKept =
        idempotencyKey === undefined
          ? turn !== undefined && (turn.isStored || !turn.isWrite)
          : this.#recordOf(actor).everStored.has(onceOfKey(idempotencyKey));
      if (isKept) this.#checkCurrent(call);
      else this.#report("lost", call, `${what} succeeded, but the store does not have its turn`);
    }
  }

  /** An activation sends a commit for the first time. */
  onCommitSent(activation: ActivationRecord): CommitRecord {
    const { actor, node, version: base, writes: turns } = activation;
    const version = { origin: `${turns.at(-1)?.what ?? "a turn"} on ${node}` };
    activation.version = version;
    activation.writes = [];
    return { actor, base, version, turns, isStored: false };
  }

  /** The store has accepted `commit`, which has the token of `record`. */
  onCommitStored(record: CommitRecord, commit: Commit): void {
    const { actor, base, version, turns } = record;
    const { current, stored, everStored } = this.#recordOf(actor);
    if (record.isStored) {
      if (current === version && commit.sent.length === 0) return;
      this.#report("doubled", record, `the commit of ${version.origin} was stored again`);
      return;
    }
    record.isStored = true;
    if (base !== current) {
      const what = `${version.origin} has overwritten ${current.origin}, which it had not seen`;
      this.#report("forked", record, what);
    }
    this.#append(actor, version);
    for (const turn of turns) {
      turn.isStored = true;
      if (turn.call !== undefined) this.#checkDenial(turn.call);
      if (turn.once === undefined) continue;
      const former = stored.get(turn.once);
      if (former !== undefined) {
        const what = `${turn.what} was stored by ${former.node} and again by ${turn.node}`;
        this.#report("doubled", record, `${what}, for the same ${turn.once}`);
      }
      stored.set(turn.once, turn);
      everStored.add(turn.once);
    }
    this.#checkMessages(record, commit);
  }

  onErased(actor: string): void {
    this.#append(actor, { origin: "the erasure" });
    this.#recordOf(actor).stored.clear();
  }

  #checkMessages(record: CommitRecord, { sent, consumed }: Commit): void {
    const { turns, version } = record;
    const sends = turns.reduce((sum, turn) => sum + turn.sends, 0);
    if (sent.filter(({ name }) => name === null).length < sends) {
      this.#report("dropped", record, `${version.origin} was stored without all that it sent`);
    }
    if (turns.filter(({ isMessage }) => isMessage).length < consumed.length) {
      this.#report("dropped", record, `${version.origin} removed a message that had not run`);
    }
  }

  #checkCurrent(call: CallRecord): void {
    const { turn, what, id } = call;
    const successor = turn?.base?.successor;
    if (successor === undefined || successor.callsBefore > id) return;
    const missed = `${successor.version.origin}, which was stored before the call began`;
    this.#report("stale", call, `${what} was answered by ${turn?.node} without ${missed}`);
  }

  #checkDenial(call: CallRecord): void {
    const { error, turn, what } = call;
    if (error === undefined || turn === undefined) return;
    if (error.executed === "no") {
      this.#report("denied", call, `${what} failed with executed: "no", but ran on ${turn.node}`);
    } else if (error.saved === "no" && turn.isStored) {
      this.#report("denied", call, `${what} failed with saved: "no", but ${turn.node} stored it`);
    }
  }

  #append(actor: string, version: Version): void {
    const record = this.#recordOf(actor);
    record.current.successor = { version, callsBefore: this.calls.length };
    record.current = version;
  }

  #recordOf(actor: string): ActorRecord {
    return getOrCreate(this.#actors, actor, () => ({
      current: { origin: "the initial state" },
      stored: new Map(),
      everStored: new Set(),
    }));
  }

  #report(rule: keyof typeof RULES, { actor }: { readonly actor: string }, detail: string): void {
    const blame = "This breaks a guarantee of Grapevine, whatever the actor does.";
    this.#onViolation({ rule, actor, text: `${RULES[rule]}. At ${actor}, ${detail}. ${blame}` });
  }
}

export function onceOfKey(idempotencyKey: string): string {
  return `idempotency key ${idempotencyKey}`;
}
