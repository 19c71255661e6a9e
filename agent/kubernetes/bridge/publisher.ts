/** Makes the mesh hold what a cluster has selected. An object that is refused affects no other. */
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "pino";
import { GrapevineError } from "../../../core/errors.ts";
import { type PolicyDocument, type PolicyObject, titleOf } from "../../../core/policy.ts";
import type { Clock } from "../../../core/seams.ts";
import { permits } from "../../../core/trust/certificate.ts";
import type { PolicyReplica } from "../../../membership/policies/replica.ts";
import type { Problem } from "../../../policies/documents/condition.ts";
import { hasEnded } from "../../../policies/documents/injected-faults.ts";
import { addressesOf } from "../../../policies/gateways/listeners.ts";
import { keyOfObject } from "../../../policies/kinds.ts";
import type { GatewayAgent, PolicyAdministration } from "../../policies/administration.ts";
import { wantedPolicies } from "../../policies/changes.ts";
import { readersOf } from "../../policies/secrets.ts";
import { ownerOf } from "../owner.ts";
import type { ClusterObject } from "./cluster-objects.ts";
import type { GatewayAsker } from "./gateway-ports.ts";
import { type Selected, titleOfSource } from "./selection.ts";

/** A refusal may be due to a limit of the mesh, which a deletion lifts. */
const REFUSAL_MS = 30_000;
/** Bounds the work that one refused object wastes. */
const BATCH_OBJECTS_MAX = 200;

export interface MeshAccess extends GatewayAsker {
  readonly clock: Pick<Clock, "wall">;
  readonly replica: Pick<PolicyReplica, "store" | "documents" | "isCatchingUp">;
  readonly policies: Pick<PolicyAdministration, "apply" | "delete" | "statuses" | "signing">;
  readonly hasInstances: (service: string) => boolean;
  /** Calls `onChange` when policies or members change, until the returned function is called. */
  readonly subscribe: (onChange: () => void) => () => void;
}

export interface Outcome extends Selected {
  /** The object as it is in force, if the mesh holds what the cluster wants. */
  readonly document?: PolicyDocument;
}

export class Publisher {
  readonly #mesh: MeshAccess;
  readonly #cluster: string;
  readonly #logger: Logger;
  readonly #refused = new WeakMap<PolicyObject, { readonly problem: Problem; until: number }>();
  readonly #equal = new WeakMap<PolicyObject, PolicyDocument>();
  #said: ReadonlySet<string> = new Set();

  constructor(mesh: MeshAccess, cluster: string, logger: Logger) {
    this.#mesh = mesh;
    this.#cluster = cluster;
    this.#logger = logger;
  }

  addressOf(gateway: ClusterObject): string | undefined {
    const document = this.#inForce(gateway);
    return document && addressesOf(document)[0];
  }

  areInForce(documents: readonly PolicyDocument[]): boolean {
    const { store } = this.#mesh.replica;
    return documents.every((document) => store.versions(document)[0] === document);
  }

  /** `kinds`: those of which the cluster has listed all objects. */
  async publish(
    selected: readonly Selected[],
    kinds: ReadonlySet<string>,
  ): Promise<readonly Outcome[]> {
    const { replica, policies, clock } = this.#mesh;
    const revoked = new Set(policies.signing().revokedVersions);
    const readers = this.#mesh.gatewayAgents();
    const due = selected.filter((each) => this.#isDue(each, revoked, readers));
    // Where objects compete, the mesh prefers the one that was signed first.
    const rank = ({ source }: Selected) =>
      `${Number(source.kind === "Service")} ${source.metadata.creationTimestamp}`;
    const wanted = due
      .sort((one, other) => Number(rank(one) > rank(other)) - Number(rank(one) < rank(other)))
      .map((each) => each.wanted as PolicyObject);
    // First, so that an object that replaces another leaves no gap in protection.
    for (let at = 0; at < wanted.length; at += BATCH_OBJECTS_MAX) {
      await this.#apply(wanted.slice(at, at + BATCH_OBJECTS_MAX));
    }
    const kept = selected.filter((each) => each.wanted !== undefined || each.isMalformed);
    const titles = new Set(kept.map(({ source }) => titleOfSource(source)));
    const gone = replica
      .documents()
      .filter((each) => ownerOf(each) === this.#cluster && kinds.has(each.kind))
      .filter((each) => !titles.has(titleOf(each)) && !hasEnded(each, clock.wall()));
    if (gone.length > 0) await policies.delete(gone.map(({ object }) => object));
    return this.#withNotes(selected.map((each) => this.#outcomeOf(each)));
  }

  #versions(source: ClusterObject) {
    return this.#mesh.replica.store.versions(keyOfObject({ ...source }, ""));
  }

  #inForce(source: ClusterObject): PolicyDocument | undefined {
    const [current] = this.#versions(source);
    const isInForce = current?.object && !hasEnded(current, this.#mesh.clock.wall());
    return isInForce ? (current as PolicyDocument) : undefined;
  }

  #isDue(
    { source, wanted }: Selected,
    revoked: ReadonlySet<string>,
    readers: readonly GatewayAgent[],
  ): boolean {
    if (wanted === undefined || performance.now() < (this.#refused.get(wanted)?.until ?? 0)) {
      return false;
    }
    const document = this.#inForce(source);
    if (document === undefined) return true;
    if (ownerOf(document) !== this.#cluster) return false;
    const versions = this.#versions(source);
    if (versions.length > 1 || versions.some(({ hash }) => revoked.has(hash))) return true;
    if (!this.#isEqual(wanted, document)) return true;
    if (source.kind !== "Secret") return false;
    const sealedFor = readersOf(document.object);
    return readers.some(
      ({ id, gateways }) =>
        permits(gateways, document.namespace, document.name) && !sealedFor.includes(id),
    );
  }

  #isEqual(wanted: PolicyObject, document: PolicyDocument): boolean {
    if (this.#equal.get(wanted) === document) return true;
    const fields = document.kind === "Secret" ? ["metadata"] : ["metadata", "spec", "data"];
    const isEqual = haveSame(fields, wanted, document);
    if (isEqual) this.#equal.set(wanted, document);
    return isEqual;
  }

  async #apply(objects: readonly PolicyObject[]): Promise<void> {
    const { policies } = this.#mesh;
    try {
      await policies.apply(objects);
      for (const object of objects) this.#refused.delete(object);
    } catch (error) {
      const isRefusal =
        error instanceof GrapevineError && ["policy_invalid", "forbidden"].includes(error.short);
      if (!isRefusal) throw error;
      const [first] = objects as [PolicyObject];
      if (objects.length > 1) {
        await this.#apply(objects.slice(0, objects.length >> 1));
        await this.#apply(objects.slice(objects.length >> 1));
      } else if (first["kind"] === "ConfigMap" && error.message.includes(STAYS)) {
        // Gateway API wants an authority that was taken away to be distrusted, whatever replaces it.
        await policies.delete(objects);
        await this.#apply(objects);
      } else {
        const problem = { reason: "Refused", message: error.message };
        this.#refused.set(first, { problem, until: performance.now() + REFUSAL_MS });
      }
    }
  }

  #outcomeOf(selected: Selected): Outcome {
    const { source, wanted, refusal, isMalformed } = selected;
    if (wanted === undefined && !isMalformed) return selected;
    const document = this.#inForce(source);
    const owner = document && ownerOf(document);
    if (wanted === undefined) {
      const { reason, message } = refusal as Problem;
      const state =
        document === undefined ? "it is not in force" : "a former version stays in force";
      return { ...selected, refusal: { reason, message: `${state}: ${message}` } };
    }
    if (document === undefined || owner === this.#cluster) {
      if (document && this.#isEqual(wanted, document)) return { ...selected, document };
      return { ...selected, refusal: this.#refused.get(wanted)?.problem ?? PENDING };
    }
    if (source.kind !== "Secret" && haveSame(["spec", "data"], wanted, document)) {
      return { ...selected, document };
    }
    const message =
      owner === undefined
        ? "a version from `grapevine policy apply` is in force; delete that one, or this"
        : `the cluster ${owner} has applied it first, and its version is in force`;
    return { ...selected, refusal: { reason: "Conflicted", message } };
  }

  /** Core kinds have no status for Grapevine, so their problems go to the log, and to what names them. */
  #withNotes(outcomes: readonly Outcome[]): readonly Outcome[] {
    const problems = new Map<string, string>();
    for (const { source, refusal } of outcomes) {
      if (refusal === undefined || source.apiVersion !== "v1") continue;
      problems.set(titleOfSource(source), `${titleOfSource(source)}: ${refusal.message}`);
    }
    for (const text of problems.values()) if (!this.#said.has(text)) this.#logger.warn(text);
    this.#said = new Set(problems.values());
    return outcomes.map((outcome) => {
      const added = (outcome.uses ?? []).flatMap((title) => problems.get(title) ?? []);
      return added.length === 0
        ? outcome
        : { ...outcome, notes: [...(outcome.notes ?? []), ...added] };
    });
  }
}

const STAYS = "the version in force stays";
const PENDING: Problem = { reason: "Pending", message: "the bridge has not signed it yet" };

/** Compares with the form in which `wanted` would be signed. */
function haveSame(fields: readonly string[], wanted: PolicyObject, held: PolicyDocument): boolean {
  const signed = wantedPolicies([wanted], held.namespace)[0]?.object ?? {};
  return fields.every((field) => isDeepStrictEqual(signed[field], held.object[field]));
}
