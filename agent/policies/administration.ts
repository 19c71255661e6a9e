/**
 * Applies, deletes and lists policies on behalf of operators. An operator either signs changes with
 * an identity of their own, or has this agent sign them, if its certificate permits that. All changes
 * of one call are on disk before they are acknowledged, or none is.
 */

import { setImmediate, setTimeout } from "node:timers/promises";
import { GrapevineError } from "../../core/errors.ts";
import {
  type PolicyDocument,
  type PolicyKey,
  type PolicyObject,
  titleOf,
} from "../../core/policy.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { backendCheckOf } from "../../core/router/backend-check.ts";
import type { Random } from "../../core/seams.ts";
import { permits, readCertificate } from "../../core/trust/certificate.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { ServiceKey, WallMillis } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import type { OwnerCheck } from "../../membership/directory/document-codec.ts";
import { keyOf } from "../../membership/policies/policy-store.ts";
import type { PolicyReplica } from "../../membership/policies/replica.ts";
import {
  acceptPolicy,
  nextVersion,
  type PolicyStatement,
  readKeptPolicy,
  readSigned,
  signPolicy,
  validateSigner,
} from "../../membership/policies/statement.ts";
import type { PolicySignature } from "../../observe/contract.ts";
import { CompiledRouting } from "../../policies/compiled-routing.ts";
import type { ServiceSpec } from "../../policies/documents/core-kinds.ts";
import { hasEnded, withoutEnded } from "../../policies/documents/injected-faults.ts";
import { PolicyIndex } from "../../policies/documents/policy-index.ts";
import { gatewayPorts } from "../../policies/gateways/gateway-routing.ts";
import type { GatewayHosts } from "../../policies/gateways/gateway-status.ts";
import type { MeshFacts } from "../../policies/kind-status.ts";
import { bypassWarnings } from "../../policies/services/warnings.ts";
import { statusOf } from "../../policies/status.ts";
import type { NodeIdentity } from "../../transport/identity/node-identity.ts";
import type { StoredPolicy } from "../../transport/storage/contract.ts";
import { Sequencer } from "../sequencer.ts";
import { validateUpdate } from "./broken-updates.ts";
import { certificateConditions } from "./certificate-ends.ts";
import { isSecret, type SecretReader, signedContent, wantedPolicies } from "./changes.ts";
import { deletionWarnings, mayHaveDependents, type Problems } from "./dependents.ts";
import {
  previewRequest,
  replay,
  type SupposedDecision,
  type SupposedRequest,
  withGateways,
} from "./preview.ts";
import { isPlainSecret, readersOf, withoutSeals } from "./secrets.ts";
import { type IsRevoked, signatureOf, signerOf } from "./signature.ts";
import { problemsInStatus } from "./status-problems.ts";
import { mistakeInSigned, readObjects } from "./submitted.ts";

/** A live agent whose certificate lets it serve Gateways. */
export interface GatewayAgent extends SecretReader {
  /** Where clients reach it. */
  readonly host: string;
  /** It has the label gateway=true. */
  readonly isServing: boolean;
}

export interface AdministrationSeams {
  readonly replica: PolicyReplica;
  /** Publishes the statements to the mesh. */
  readonly spread: (statements: readonly PolicyStatement[]) => void;
  /** Durable when it returns. */
  readonly persist: (policies: readonly StoredPolicy[]) => Promise<void>;
  readonly identity: () => Pick<NodeIdentity, "name" | "signer" | "certificate">;
  readonly check: OwnerCheck;
  readonly isRevoked: IsRevoked;
  readonly wall: () => WallMillis;
  readonly view: () => MeshView;
  readonly routing: () => CompiledRouting;
  readonly random: Random;
  readonly gatewayAgents: () => readonly GatewayAgent[];
  /** Of Gateways, those at which this agent cannot listen. */
  readonly unusableAddresses: () => readonly string[];
  /** Why ports of a Gateway, "NAMESPACE/NAME", are not open on this agent. */
  readonly closedPorts?: (gateway: string) => readonly string[];
  /** The newest first. */
  readonly records: () => readonly DecisionRecord[];
  /** Of the callers on this host, and of objects that name none. */
  readonly namespace: string;
}

/** Signatures of many objects are made and checked in pieces, between which requests are served. */
const PIECE_MS = 10;
const SPREAD_MS_MAX = 5_000;
const SPREAD_CHECK_MS = 10;

export interface PolicyChange {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly change: "created" | "changed" | "unchanged" | "deleted" | "missing";
  /** Why parts of it have no effect, or not yet. */
  readonly problems: readonly string[];
}

interface KeyedChange {
  readonly key: PolicyKey;
  readonly change: PolicyChange["change"];
  /** What its deletion has broken. */
  readonly warnings?: readonly string[];
}

export interface Signing {
  readonly namespace: string;
  readonly secretReaders: readonly SecretReader[];
  /** Hashes of versions whose signer is revoked: applying the same content signs it anew. */
  readonly revokedVersions?: readonly string[];
}

/** An object in force, with its signature and what is wrong with it. */
export interface Standing {
  readonly document: PolicyDocument;
  readonly problems: readonly string[];
  readonly signature: PolicySignature;
}

export class PolicyAdministration {
  readonly #seams: AdministrationSeams;
  /** Changes are made one call after the other. */
  readonly #turns = new Sequencer();

  constructor(seams: AdministrationSeams) {
    this.#seams = seams;
  }

  /** All objects in force with their status, as Kubernetes shows them. */
  list(): readonly Readonly<Record<string, unknown>>[] {
    const { replica } = this.#seams;
    const documents = this.#documents();
    const index = new PolicyIndex(documents);
    const facts = this.#facts(index);
    const shapes = documents.map((document) => {
      const { generation, createdAt, kind } = document;
      const object = kind === "Secret" ? withoutSeals(document.object) : document.object;
      const metadata = object["metadata"] as PolicyObject;
      const creationTimestamp = formatUtc(createdAt);
      const conflicts = replica.store.versions(document).slice(1).map(conflictShape);
      return {
        ...object,
        metadata: { ...metadata, generation, creationTimestamp },
        // Only `status` may grow: what else is listed must be accepted by `apply` again.
        status: {
          ...statusOf(document, documents, index, facts),
          signature: this.#signatureOf(document),
        },
        ...(conflicts.length === 0 ? {} : { conflicts }),
      };
    });
    return shapes.sort((one, other) => (sortKey(one) < sortKey(other) ? -1 : 1));
  }

  /** `portsOf` says how the ports of a Gateway fare on the agents that serve it. */
  statuses(
    wanted: readonly PolicyDocument[],
    portsOf: (gateway: PolicyDocument) => Omit<GatewayHosts, "addresses">,
  ): readonly Readonly<Record<string, unknown>>[] {
    const documents = this.#documents();
    const index = new PolicyIndex(documents);
    const own = this.#facts(index);
    const hostsOf = (gateway: PolicyDocument) => ({ ...own.hostsOf(gateway), ...portsOf(gateway) });
    return wanted.map((document) => statusOf(document, documents, index, { ...own, hostsOf }));
  }

  /** Of all objects in force, or only of the one that is named. */
  standings(only?: Omit<PolicyKey, "group">): readonly Standing[] {
    const documents = this.#documents();
    const index = new PolicyIndex(documents);
    const facts = this.#facts(index);
    const wanted = documents.filter(
      (each) => only === undefined || titleOf(each) === titleOf(only),
    );
    wanted.sort((one, other) => (titleOf(one) < titleOf(other) ? -1 : 1));
    return wanted.map((document) => {
      const rivals = this.#seams.replica.store.versions(document).slice(1).map(signerOf);
      const problems = [
        ...rivals.map((signer) => `Conflict: ${signer} changed it at the same time`),
        ...problemsInStatus(statusOf(document, documents, index, facts)),
      ];
      return { document, problems, signature: this.#signatureOf(document) };
    });
  }

  #signatureOf(key: PolicyKey): PolicySignature {
    const { replica, isRevoked } = this.#seams;
    return signatureOf(replica.store.versions(key)[0] as PolicyStatement, isRevoked);
  }

  /**
   * Waits until the connected agents hold the same policies, or a few seconds; gives the names of
   * those that have not confirmed it.
   */
  async whenSpread(): Promise<readonly string[]> {
    const { replica, view } = this.#seams;
    const until = performance.now() + SPREAD_MS_MAX;
    const members = () => view().members;
    const missing = () => [...replica.behind].filter((id) => members().get(id)?.state === "alive");
    while (missing().length > 0 && performance.now() < until) await setTimeout(SPREAD_CHECK_MS);
    return missing().map((id) => members().get(id)?.name ?? id);
  }

  /** Signs with this agent's identity. Rejects with `policy_invalid` or `forbidden`. */
  apply(
    inputs: readonly unknown[],
    namespace = this.#seams.namespace,
  ): Promise<readonly PolicyChange[]> {
    return this.#turns.run("", () => {
      const readers = this.#seams.gatewayAgents();
      return this.#sign(
        readObjects(inputs, namespace).map((wanted) => {
          return { key: wanted.key, object: signedContent(wanted, readers) };
        }),
      );
    });
  }

  /** How the routes in force would handle a request from this host. */
  preview(request: Omit<SupposedRequest, "from"> & { readonly from?: string }): SupposedDecision {
    const { routing, namespace, view } = this.#seams;
    const supposed = { ...request, from: request.from ?? namespace };
    return previewRequest(routing(), supposed, this.#isOffered, backendCheckOf(view(), routing()));
  }

  /** Which of the recorded requests would fare differently if the objects were applied. */
  replay(inputs: readonly unknown[], namespace = this.#seams.namespace) {
    const { replica, routing, random, records, wall } = this.#seams;
    const proposed = readObjects(inputs, namespace);
    const keys = new Set(proposed.map(({ key }) => keyOf(key)));
    const current = [...replica.enforced()].filter((document) => !hasEnded(document, wall()));
    const kept = current.filter((document) => !keys.has(keyOf(document)));
    const added = proposed.map(({ key, object }): PolicyDocument => {
      const createdAt = replica.store.versions(key)[0]?.createdAt ?? wall();
      return { ...key, object, generation: 0, createdAt, acceptedAt: wall() };
    });
    const wanted = [...kept, ...added];
    const before = withGateways(routing(), gatewayPorts(current, random));
    const after = withGateways(new CompiledRouting(wanted, random), gatewayPorts(wanted, random));
    return replay(records(), before, after, this.#seams.namespace, this.#isOffered);
  }

  readonly #isOffered = (key: ServiceKey) => {
    const service = this.#seams.view().services.get(key);
    return service !== undefined && service.isUnregistered !== true;
  };

  /** Objects that do not exist count as deleted. */
  delete(
    inputs: readonly PolicyObject[],
    namespace = this.#seams.namespace,
  ): Promise<readonly PolicyChange[]> {
    return this.#turns.run("", () =>
      this.#sign(wantedPolicies(inputs, namespace).map(({ key }) => ({ key, object: null }))),
    );
  }

  /** What an operator needs to know to sign objects. */
  signing(): Signing {
    const { namespace, gatewayAgents, replica, isRevoked } = this.#seams;
    const secretReaders = gatewayAgents().map(({ id, gateways }) => ({ id, gateways }));
    const revokedVersions = [...replica.store.objects()]
      .flat()
      .flatMap(({ hash, certificate }) => (isRevoked(certificate) ? hash : []));
    return { namespace, secretReaders, revokedVersions };
  }

  /** The signed versions that a new one has to name. */
  versions(key: PolicyKey): readonly Uint8Array[] {
    return this.#seams.replica.store.versions(key).map(({ signed }) => signed);
  }

  /** Accepts statements signed by operators. Rejects with `policy_invalid`, `forbidden` or `conflict`. */
  accept(signed: readonly Uint8Array[]): Promise<readonly PolicyChange[]> {
    return this.#turns.run("", async () => this.#describe(await this.#accept(signed)));
  }

  async #accept(signed: readonly Uint8Array[]): Promise<readonly KeyedChange[]> {
    const { persist, spread } = this.#seams;
    const statements: PolicyStatement[] = [];
    const pieces = new Pieces();
    for (const bytes of signed) {
      if (pieces.isOver) await pieces.next();
      statements.push(this.#receive(bytes));
    }
    // Other agents may have sent changes in between.
    const changes = statements.map((statement) => this.#changeBy(statement));
    this.#checkLimits(statements);
    await persist(statements.map(({ hash, message }) => ({ hash, bytes: message })));
    const deleted = statements.filter((each) => each.object === null && mayHaveDependents(each));
    const before = deleted.length === 0 ? undefined : this.#problems();
    spread(statements);
    if (before === undefined) return changes;
    const warnings = deletionWarnings(deleted, before, this.#problems());
    return changes.map((each) => ({ ...each, warnings: warnings.get(titleOf(each.key)) ?? [] }));
  }

  #problems(): Problems {
    return new Map(this.standings().map(({ document, problems }) => [titleOf(document), problems]));
  }

  #checkLimits(statements: readonly PolicyStatement[]): void {
    const { replica, view } = this.#seams;
    const excess = replica.excessOf(statements);
    if (excess === undefined) return;
    const names = excess.agents.map((id) => view().members.get(id)?.name ?? id);
    const agents = names.length === 0 ? "" : `: ${names.join(", ")}`;
    throw new GrapevineError("forbidden", `nothing was applied: ${excess.message}${agents}`);
  }

  /** Checks a signed object, and adds this agent's receipt. */
  #receive(bytes: Uint8Array): PolicyStatement {
    const { replica, identity, check, wall } = this.#seams;
    const { signer, certificate } = identity();
    const draft = readSigned(bytes);
    if (typeof draft === "string") throw new GrapevineError("policy_invalid", draft);
    const what = titleOf(draft);
    const fault = validateSigner(draft, check, wall());
    if (fault !== undefined) throw new GrapevineError("forbidden", `${what}: ${fault}${REMEDY}`);
    if (draft.object !== null && isSecret(draft) && isPlainSecret(draft.object)) {
      throw new GrapevineError("policy_invalid", `${what} is not encrypted`);
    }
    const mistake = draft.object === null ? undefined : mistakeInSigned(draft.object);
    if (mistake !== undefined) throw new GrapevineError("policy_invalid", `${what}: ${mistake}`);
    const statement = readKeptPolicy(acceptPolicy(bytes, wall(), certificate, signer));
    const refusal = typeof statement === "string" ? statement : replica.validate(statement);
    if (refusal !== undefined) throw new GrapevineError("forbidden", `${what}: ${refusal}`);
    return statement as PolicyStatement;
  }

  #changeBy(statement: PolicyStatement): KeyedChange {
    const { replica, wall } = this.#seams;
    const versions = replica.store.versions(statement);
    if (versions.some(({ hash }) => !statement.basis.includes(hash))) {
      const what = titleOf(statement);
      throw new GrapevineError(
        "conflict",
        `${what} was changed by another operator in the meantime; apply it again`,
      );
    }
    const [former] = withoutEnded(versions, wall());
    const fault =
      former?.object && statement.object && validateUpdate(former.object, statement.object, wall());
    if (fault) {
      const remedy = "the version in force stays; correct the new one, or delete the object";
      throw new GrapevineError("policy_invalid", `${titleOf(statement)}: ${fault}; ${remedy}`);
    }
    const isNew = (former?.object ?? null) === null;
    const change = statement.object === null ? "deleted" : isNew ? "created" : "changed";
    return { key: statement, change };
  }

  /** What is in force. */
  #documents(): readonly PolicyDocument[] {
    const { replica, wall } = this.#seams;
    const now = wall();
    return replica.documents().filter((document) => !hasEnded(document, now));
  }

  async #sign(
    wanted: readonly { readonly key: PolicyKey; readonly object: PolicyObject | null }[],
  ): Promise<readonly PolicyChange[]> {
    const { replica, identity, wall } = this.#seams;
    const { signer, certificate } = identity();
    const signed: Uint8Array[] = [];
    const unchanged: KeyedChange[] = [];
    const pieces = new Pieces();
    for (const { key, object } of wanted) {
      if (pieces.isOver) await pieces.next();
      const versions = withoutEnded(replica.store.versions(key), wall());
      const isOrphan = versions.some((each) => this.#seams.isRevoked(each.certificate));
      const draft = nextVersion(versions, key, object, wall(), isOrphan);
      if (draft !== undefined) signed.push(signPolicy(draft, certificate, signer));
      else unchanged.push({ key, change: object === null ? "missing" : "unchanged" });
    }
    return this.#describe([...unchanged, ...(await this.#accept(signed))]);
  }

  /** With what is wrong with each object now that all changes are in force. */
  #describe(changes: readonly KeyedChange[]): readonly PolicyChange[] {
    const documents = this.#documents();
    const byKey = new Map(documents.map((document) => [keyOf(document), document]));
    const index = new PolicyIndex(documents);
    const facts = this.#facts(index);
    const routing = this.#seams.routing();
    // A new policy for a route's parent leaves the backends behind, although the route is unchanged.
    const bypassesOf = (policy: PolicyDocument | undefined) =>
      policy === undefined
        ? []
        : bypassWarnings(policy, documents, routing, (key) => facts.service?.(key)).map(
            ({ reason, message }) => `${reason}: ${message}`,
          );
    return changes.map(({ key, change, warnings = [] }) => {
      const { kind, namespace, name } = key;
      const document = byKey.get(keyOf(key));
      const status = document && statusOf(document, documents, index, facts);
      return {
        kind,
        namespace,
        name,
        change,
        problems: [...problemsInStatus(status), ...bypassesOf(document), ...warnings],
      };
    });
  }

  #facts(index: PolicyIndex): MeshFacts {
    const { services } = this.#seams.view();
    return {
      ports: (service: ServiceKey) => {
        const slash = service.indexOf("/");
        const { instances = [] } = services.get(service) ?? {};
        const offered = this.#isOffered(service)
          ? instances.flatMap(({ ports }) => ports)
          : undefined;
        const [namespace, name] = [service.slice(0, slash), service.slice(slash + 1)];
        const declared = index.find("Service", namespace, name);
        if (offered === undefined && declared === undefined) return undefined;
        const known = declared === undefined ? [] : portsOf(declared.object);
        return [...new Set([...(offered ?? []), ...known])];
      },
      service: (service) => services.get(service),
      view: this.#seams.view(),
      certificatesOf: (document, documents) =>
        certificateConditions(document, documents, this.#seams.wall()),
      hostsOf: ({ namespace, name }) => {
        const agents = this.#seams
          .gatewayAgents()
          .filter((agent) => agent.isServing && permits(agent.gateways, namespace, name));
        const closed = this.#seams.closedPorts?.(`${namespace}/${name}`) ?? [];
        const unusable = this.#seams.unusableAddresses();
        return { addresses: agents.map(({ host }) => host), unusable, closed };
      },
      excludedFrom: ({ namespace, name, object }) => {
        const readers = readersOf(object);
        const members = this.#seams.view().members;
        return this.#seams
          .gatewayAgents()
          .filter((agent) => agent.isServing && permits(agent.gateways, namespace, name))
          .flatMap(({ id }) => (readers.includes(id) ? [] : (members.get(id)?.name ?? id)));
      },
    };
  }
}

/** Work that pauses regularly. */
class Pieces {
  #until = performance.now() + PIECE_MS;

  get isOver(): boolean {
    return performance.now() >= this.#until;
  }

  async next(): Promise<void> {
    await setImmediate();
    this.#until = performance.now() + PIECE_MS;
  }
}

const REMEDY =
  "; sign with an operator's identity (--signer FILE), issued by `grapevine ca issue --policies`";

function portsOf(service: PolicyObject): readonly number[] {
  const { ports = [] } = (service["spec"] ?? {}) as ServiceSpec;
  return ports.map(({ port }) => port);
}

function conflictShape({ certificate, signedAt, object }: PolicyStatement) {
  const signer = readCertificate(certificate)?.name ?? "";
  return { signer, signedAt: formatUtc(signedAt), object };
}

function sortKey(shape: Readonly<Record<string, unknown>>): string {
  const { namespace = "", name } = shape["metadata"] as Readonly<Record<string, string>>;
  return `${shape["kind"]}/${namespace}/${name}`;
}
