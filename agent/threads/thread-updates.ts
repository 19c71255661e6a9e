/**
 * What the data threads have been told. Running threads are told what changes; a new one is told everything.
 */
import type { PolicyDocument } from "../../core/policy.ts";
import type { NodeId } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import type { ThreadUpdate } from "./messages.ts";
import { policiesBetween } from "./policy-changes.ts";
import { changesBetween, emptyView } from "./view-changes.ts";

/** Messages that replace all earlier ones of their kind. */
export type WholeUpdate = Extract<
  ThreadUpdate,
  {
    kind:
      | "instances"
      | "trust"
      | "egress"
      | "network"
      | "workloads"
      | "captureTargets"
      | "captureNames";
  }
>;

export class ThreadUpdates {
  readonly #tellAll: (message: ThreadUpdate) => void;
  readonly #whole = new Map<WholeUpdate["kind"], WholeUpdate>();
  readonly #empty: MeshView;
  #view: MeshView;
  #policies: readonly PolicyDocument[] = [];

  constructor(self: NodeId, tellAll: (message: ThreadUpdate) => void) {
    this.#tellAll = tellAll;
    this.#empty = emptyView(self);
    this.#view = this.#empty;
  }

  setView(view: MeshView): void {
    const change = changesBetween(this.#view, view);
    this.#view = view;
    this.#tellAll({ kind: "view", change });
  }

  setPolicies(policies: readonly PolicyDocument[]): void {
    const change = policiesBetween(this.#policies, policies);
    this.#policies = policies;
    this.#tellAll({ kind: "policies", change });
  }

  set(message: WholeUpdate): void {
    this.#whole.set(message.kind, message);
    this.#tellAll(message);
  }

  /** Everything, for a thread that knows nothing yet. */
  whole(): readonly ThreadUpdate[] {
    return [
      ...this.#whole.values(),
      { kind: "policies", change: policiesBetween([], this.#policies) },
      { kind: "view", change: changesBetween(this.#empty, this.#view) },
    ];
  }
}
