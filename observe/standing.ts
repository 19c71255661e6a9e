/**
 * Members that are gone for a known reason. The failure detector calls them suspect and then dead,
 * which would send an operator looking for a host that has failed.
 */
import type { MemberState, NodeId } from "../core/types.ts";
import type { MemberView, MeshView } from "../core/view.ts";
import type { Doubt } from "./report.ts";

/** What people are told about a member. */
export type Standing = MemberState | "revoked" | "replaced";

export class Standings {
  readonly #view: MeshView;
  readonly #revoked = new Set<NodeId>();
  readonly #replaced = new Set<NodeId>();

  constructor(view: MeshView, isRevoked: (member: NodeId) => boolean) {
    this.#view = view;
    const absent: MemberView[] = [];
    for (const member of view.members.values()) {
      // An agent reports its own revocation as a reason for not being ready.
      if (member.self) continue;
      if (isRevoked(member.id)) this.#revoked.add(member.id);
      if (member.state !== "alive" || this.#revoked.has(member.id)) absent.push(member);
    }
    const latestStarts = new Map(absent.map(({ name }) => [name, 0]));
    latestStarts.delete("");
    if (latestStarts.size === 0) return;
    for (const { id, name, epoch } of view.members.values()) {
      const latest = latestStarts.get(name);
      if (latest !== undefined && epoch > latest && !this.#revoked.has(id)) {
        latestStarts.set(name, epoch);
      }
    }
    for (const { id, name, epoch } of absent) {
      if (epoch < (latestStarts.get(name) ?? 0)) this.#replaced.add(id);
    }
  }

  of({ id, state }: Pick<MemberView, "id" | "state">): Standing {
    if (this.#replaced.has(id)) return "replaced";
    return this.#revoked.has(id) && state !== "left" ? "revoked" : state;
  }

  /** It is gone, and an agent with another key has started under its name since it last did. */
  isReplaced(member: NodeId): boolean {
    return this.#replaced.has(member);
  }

  counts(): Record<Standing, number> {
    const counts = { alive: 0, suspect: 0, dead: 0, left: 0, revoked: 0, replaced: 0 };
    for (const member of this.#view.members.values()) counts[this.of(member)] += 1;
    return counts;
  }

  /** The view without replaced members, for reports that know hosts by their names. */
  currentView(): MeshView {
    if (this.#replaced.size === 0) return this.#view;
    const members = [...this.#view.members].filter(([id]) => !this.#replaced.has(id));
    return { ...this.#view, members: new Map(members) };
  }

  /**
   * An agent's doubts without those that are about revoked or replaced members. A doubt carries only
   * a name, so each such member accounts for one, and a further one is about its successor.
   */
  openDoubts(doubts: readonly Doubt[]): readonly Doubt[] {
    const open = [...doubts];
    for (const id of new Set([...this.#replaced, ...this.#revoked])) {
      const { name, state } = this.#view.members.get(id) as MemberView;
      const same = open.findIndex((doubt) => doubt.name === name && doubt.state === state);
      const at = same >= 0 ? same : open.findIndex((doubt) => doubt.name === name);
      if (at >= 0) open.splice(at, 1);
    }
    return open;
  }
}
