/** Derives the event, with its kind and a readable reason, from a change in the member table. */
import type { Millis, NodeId } from "../../core/types.ts";
import { ALIVE, DEAD, FORGOTTEN, LEFT, type Members, type Rank, SUSPECT } from "./members.ts";
import type { Observers } from "./observers.ts";
import type { MemberEvent, MemberEventKind, MembershipOutput } from "./output.ts";
import type { Announcement, Life, SignedRecord } from "./records.ts";

export interface MemberEventParts {
  readonly self: NodeId;
  readonly members: Members;
  readonly observers: Observers;
  /** Runs before the event is emitted, so that probes and connections are updated first. */
  readonly onEvent: (event: MemberEvent, now: Millis, out: MembershipOutput) => void;
}

/** One row that may have changed. */
export interface RowChange {
  readonly slot: number;
  /** The state shown before. */
  readonly before: Rank;
  readonly why: string;
  /** The record that caused the change, and the announcement that it replaced. */
  readonly record?: SignedRecord;
  readonly replaced?: Announcement | undefined;
}

export class MemberEvents {
  readonly #parts: MemberEventParts;

  constructor(parts: MemberEventParts) {
    this.#parts = parts;
  }

  /** Updates the overlay and emits an event if the change is visible. */
  report(change: RowChange, now: Millis, out: MembershipOutput): void {
    const { members, observers, self } = this.#parts;
    const { slot, before, why } = change;
    const wasPresent = before === ALIVE || before === SUSPECT;
    if (!wasPresent && members.isPresent(slot)) observers.onPresent(slot);
    if (wasPresent && !members.isPresent(slot)) observers.onAbsent(slot);
    const announcement = members.announcement(slot);
    if (announcement === undefined || announcement.subject === self) return;
    const kind = kindOf(change, members.rank(slot));
    if (kind === undefined) return;
    const life = members.life(slot) ?? announcement;
    const { replaced } = change;
    const hasMoved = replaced?.nonce === announcement.nonce && replaced.bind !== announcement.bind;
    this.emit(kind, announcement.subject, life, why, now, out, hasMoved);
  }

  emit(
    kind: MemberEventKind,
    peer: NodeId,
    { epoch, incarnation }: Life,
    why: string,
    now: Millis,
    out: MembershipOutput,
    hasMoved = false,
  ): void {
    const plain = { kind, peer, why, epoch, incarnation, at: now };
    const event = hasMoved ? { ...plain, hasMoved } : plain;
    this.#parts.onEvent(event, now, out);
    out.changed(event);
  }
}

export function whyOf(record: SignedRecord): string {
  if (record.kind === "accusation") return `${record.basis}, reported by ${record.accuser}`;
  return `epoch ${record.epoch} incarnation ${record.incarnation} at ${record.bind}`;
}

function kindOf({ before, record, replaced }: RowChange, after: Rank): MemberEventKind | undefined {
  const isFirst = record?.kind === "announcement" && replaced === undefined;
  const isSame = before === after && !isFirst;
  if (after === DEAD) return isSame ? undefined : "dead";
  if (after === LEFT) return isSame ? undefined : "left";
  if (after === FORGOTTEN) return isSame ? undefined : "forgotten";
  if (after === SUSPECT) return isSame ? undefined : "suspect";
  if (record?.kind === "announcement") {
    if (replaced === undefined || replaced.epoch < record.epoch) return "joined";
    if (record.leaving && !replaced.leaving) return "leaving";
  }
  return before === SUSPECT ? "refuted" : "alive";
}
