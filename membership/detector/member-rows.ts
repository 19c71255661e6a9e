/** The member table as the rest of the node sees it. */
import type { NodeId } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import { ABSENT, DEAD, FORGOTTEN, type Members } from "./members.ts";
import type { Suspicions } from "./suspicion.ts";

export interface MemberRow
  extends Pick<
    MemberView,
    "id" | "state" | "leaving" | "self" | "epoch" | "incarnation" | "since"
  > {
  /** HOST:PORT of the control plane. */
  readonly bind: string;
  /** The accuser; empty unless the member is suspect, dead or forgotten. */
  readonly accuser: NodeId | "";
  readonly basis: string;
  /** Number of known accusers while the member is suspect. */
  readonly accusers: number;
}

export interface MemberSnapshot {
  readonly version: number;
  readonly members: readonly MemberRow[];
}

export class MemberRows {
  readonly #members: Members;
  readonly #suspicions: Suspicions;
  readonly #self: number;
  #snapshot: MemberSnapshot | undefined;

  constructor(members: Members, suspicions: Suspicions, self: number) {
    this.#members = members;
    this.#suspicions = suspicions;
    this.#self = self;
  }

  /** Returns the same object until a row changes. */
  snapshot(): MemberSnapshot {
    const { version } = this.#members;
    if (this.#snapshot?.version === version) return this.#snapshot;
    const members: MemberRow[] = [];
    for (const slot of this.#members.slots()) {
      const row = this.#rowOf(slot);
      if (row !== undefined) members.push(row);
    }
    this.#snapshot = { version, members };
    return this.#snapshot;
  }

  row(peer: NodeId): MemberRow | undefined {
    const slot = this.#members.slotOf(peer);
    return slot === undefined ? undefined : this.#rowOf(slot);
  }

  #rowOf(slot: number): MemberRow | undefined {
    const members = this.#members;
    const rank = members.rank(slot);
    const announcement = members.announcement(slot);
    const state = members.state(slot);
    if (rank === ABSENT || rank === FORGOTTEN || announcement === undefined || !state) {
      return undefined;
    }
    const accusation = members.accusation(slot);
    const life = members.life(slot) ?? announcement;
    const suspicion = this.#suspicions.get(slot);
    return {
      id: announcement.subject,
      state,
      leaving: announcement.leaving && rank < DEAD,
      self: slot === this.#self,
      epoch: life.epoch,
      incarnation: life.incarnation,
      bind: announcement.bind,
      since: members.since(slot),
      accuser: accusation?.accuser ?? "",
      basis: accusation?.basis ?? "",
      accusers: suspicion === undefined ? 0 : suspicion.accusers.size + (suspicion.own ? 1 : 0),
    };
  }
}
