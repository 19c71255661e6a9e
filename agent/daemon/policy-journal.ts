/** Follows the changes of policies: for their history, events, both logs and the verdict. */
import { join } from "node:path";
import { titleOf } from "../../core/policy.ts";
import type { LocalInstance } from "../../core/view.ts";
import { type PolicyStatement, validatePolicy } from "../../membership/policies/statement.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import { FileFolder } from "../../transport/storage/file-folder.ts";
import { RecentChanges } from "../observe/policy-changes.ts";
import { PolicyVersions } from "../observe/policy-versions.ts";
import { changeBy, PolicyHistory, type Succession } from "../policies/history.ts";
import { signatureOf, signerOf } from "../policies/signature.ts";
import type { Queries } from "../queries/queries.ts";
import type { Parts } from "./parts.ts";
import { isRevoked } from "./revocations.ts";

/** Earlier changes cannot explain trouble that the history of traffic still shows. */
const RECENT_MS = 11 * 60_000;
const CATCH_UP_MS = 60_000;

type Sources = Parts<"config" | "log" | "events" | "audit" | "trust" | "clock">;

export class PolicyJournal {
  readonly history: PolicyHistory;
  readonly versions: PolicyVersions;
  readonly recent = new RecentChanges();
  readonly #parts: Sources;
  readonly #node: MeshNode<LocalInstance>;
  readonly #folder: FileFolder;
  readonly #startedAt: number;

  constructor(parts: Sources, node: MeshNode<LocalInstance>, queries: Queries) {
    const { config, log, trust, clock } = parts;
    this.#parts = parts;
    this.#node = node;
    this.#startedAt = clock.wall();
    this.#folder = new FileFolder(join(config.dataDir, "policy-history"), (error) =>
      log.component("storage").warn(`cannot keep the history of policies: ${error.message}`),
    );
    this.history = new PolicyHistory(node.policies.store, this.#folder);
    const verifier = new KeyVerifier();
    this.versions = new PolicyVersions({
      queries,
      history: this.history,
      isRevoked: (certificate) => isRevoked(certificate, trust, clock.wall()),
      isGenuine: (statement) => validatePolicy(statement, verifier, trust.checkOwner) === undefined,
    });
  }

  /** The replica has stored the statement with this hash. */
  onPolicy(hash: string): void {
    const statement = this.#node.policies.store.find(hash);
    const succession = statement && this.history.onStored(statement);
    if (succession !== undefined) this.#announce(succession);
  }

  /** The policies were compiled: after they were restored, and after changes. */
  onPolicies(): void {
    for (const current of this.history.adopt()) this.#recall(current);
    this.history.sweep();
  }

  async close(): Promise<void> {
    await this.#folder.flush();
  }

  /** A restart must not hide the change that has just broken a service. */
  #recall(current: PolicyStatement): void {
    if (current.acceptedAt < this.#startedAt - RECENT_MS) return;
    const former = this.history.find(current.basis[0] ?? "");
    this.recent.add({ current, former }, current.acceptedAt);
  }

  #announce(succession: Succession): void {
    const { events, log, clock, audit } = this.#parts;
    const { current, former } = succession;
    const { revision, acceptedAt } = current;
    const [change, policy, signer] = [
      changeBy(current, former),
      titleOf(current),
      signerOf(current),
    ];
    const { hash, signedAt, acceptedBy, acceptedAt: time } = signatureOf(current, () => false);
    const signature = { revision, hash, signer, signedAt, acceptedBy, acceptedAt: time };
    audit.record(`policy.${change}`, { policy, ...signature });
    // What an agent catches up on when it starts has long been in force on the others.
    const isCaughtUp = acceptedAt < this.#startedAt;
    if (acceptedAt >= this.#startedAt - RECENT_MS) {
      this.recent.add(succession, isCaughtUp ? acceptedAt : clock.wall());
    }
    if (isCaughtUp && clock.wall() - this.#startedAt < CATCH_UP_MS) return;
    const detail = `revision ${revision}, signed by ${signer}`;
    events.publish(`policy.${change}`, { policy, detail });
    log.component("policies").info({ policy, revision, signer }, `${policy} ${change}: ${detail}`);
  }
}
