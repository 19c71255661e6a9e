/** The changes of policies in the last minutes, which the verdict compares with the start of errors. */
import { type PolicyDocument, titleOf } from "../../core/policy.ts";
import { keyOf } from "../../membership/policies/policy-store.ts";
import type { PolicyStatement } from "../../membership/policies/statement.ts";
import type { AppliedChange } from "../../observe/facts.ts";
import { isDryRun, reachOf } from "../../policies/reach.ts";
import { kubectlDeletion, ownerOf } from "../kubernetes/owner.ts";
import { changeBy, isSameContent, type Succession } from "../policies/history.ts";
import { signerOf } from "../policies/signature.ts";

const CHANGES_MAX = 1_024;
/** Trouble is dated as far back as it has been watched, which may exceed the history of traffic. */
const KEPT_MS = 60 * 60_000;

interface Entry extends Succession {
  readonly at: number;
  undoneAt: number | null;
  /** Computed when the verdict first asks. */
  shown?: Omit<AppliedChange, "undoneAt">;
}

export class RecentChanges {
  #entries: Entry[] = [];

  /** `at`: when it came into force, in Unix milliseconds. */
  add(succession: Succession, at: number): void {
    const { current } = succession;
    for (const entry of this.#entries) {
      if (entry.current.name !== current.name || keyOf(entry.current) !== keyOf(current)) continue;
      const isUndone = isKnown(entry) && isSameContent(entry.former, current);
      entry.undoneAt = isUndone ? (entry.undoneAt ?? at) : null;
    }
    this.#entries.push({ ...succession, at, undoneAt: null });
    if (this.#entries.length > CHANGES_MAX) this.#entries.shift();
  }

  list(nowMs: number): readonly AppliedChange[] {
    this.#entries = this.#entries.filter(({ at }) => at > nowMs - KEPT_MS);
    return this.#entries.map((entry) => {
      entry.shown ??= describe(entry);
      return { ...entry.shown, undoneAt: entry.undoneAt };
    });
  }
}

/** Whether it is known what was in force before. */
function isKnown({ current, former }: Succession): boolean {
  return former !== undefined || changeBy(current, former) === "created";
}

function describe({ current, former, at }: Entry): Omit<AppliedChange, "undoneAt"> {
  const { kind, namespace, name, revision } = current;
  const change = changeBy(current, former);
  const named = `${kind.toLowerCase()}/${name} --namespace ${namespace}`;
  const back = former?.revision ?? revision - 1;
  // After concurrent edits, two versions have the same number.
  const to = former !== undefined && back >= revision ? former.hash.slice(0, 8) : back;
  const cluster =
    ownerOf(current) ?? (current.object === null && former ? ownerOf(former) : undefined);
  // A Service of a cluster is more than what the mesh holds of it, and is never the thing to delete.
  const isDeletable = change === "created" && !["Service", "Namespace"].includes(kind);
  const [inMesh, inCluster] = [
    change === "created"
      ? `grapevine policy delete ${named}`
      : `grapevine policy rollback ${named} --to ${to}`,
    isDeletable ? kubectlDeletion(kind, namespace, name) : "restore the former state with kubectl",
  ];
  return {
    at,
    kind,
    policy: titleOf(current),
    change,
    signer: signerOf(current),
    services: [...new Set([former, current].flatMap(enforcedFor))],
    undo: cluster === undefined ? inMesh : `in the cluster ${cluster}, ${inCluster}`,
  };
}

function enforcedFor(statement: PolicyStatement | undefined): readonly string[] {
  if (statement === undefined || statement.object === null) return [];
  const document = statement as PolicyDocument;
  return isDryRun(document) ? [] : reachOf(document);
}
