/** The jobs of a running bridge. Both bridges admit namespaces and certify nodes; the holder of the Lease does the rest. */
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "pino";
import type { Credentials } from "../../../membership/trust/credentials.ts";
import type { TrustLoop } from "../../../membership/trust/trust-loop.ts";
import type { Concern } from "../../../observe/report.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { configMapsIn, isAdmitted, ONLY_ADMISSIONS, readAdmissions } from "../admission.ts";
import { AGENT_ACCOUNT, type DataObject } from "../installation.ts";
import { TroubleLog } from "../node/troubles.ts";
import type { Pod, Service } from "../objects.ts";
import { Reconciler } from "../reconciler.ts";
import { admitNamespaces } from "./admitter.ts";
import { type ClusterObject, ClusterObjects } from "./cluster-objects.ts";
import { type Coverage, findCoverage } from "./coverage.ts";
import { forgetDeletedNodes, type Members } from "./deleted-nodes.ts";
import { GatewayPorts } from "./gateway-ports.ts";
import { type BridgeIdentity, limitsOf } from "./identity.ts";
import { LEASE_RENEWAL_MS, Lease } from "./lease.ts";
import { type MeshAccess, type Outcome, Publisher } from "./publisher.ts";
import { refusedPolicies, unservedGateways } from "./refusals.ts";
import { select } from "./selection.ts";
import type { BridgeSettings } from "./settings.ts";
import { hasStatusField, writeStatuses } from "./status.ts";
import { type Node, removeTaints } from "./taints.ts";
import { tokenAttestor } from "./token-attestor.ts";
import { Watches } from "./watches.ts";

const MAINTENANCE_MS = 10_000;
/** While changes keep coming. A route must still be in force within a second. */
const PAUSE_MS_MAX = 400;
/** Without a change, a large cluster is gone through less often. */
const ROUTINE_MS_PER_OBJECT = 2;

export interface BridgeOptions {
  readonly api: KubernetesApi;
  readonly settings: BridgeSettings;
  readonly logger: Logger;
  readonly region: string;
  readonly identity: BridgeIdentity;
  readonly loop: TrustLoop;
  readonly credentials: Credentials;
  /** HOST:PORT at which nodes reach this bridge. */
  readonly address: string;
  readonly mesh: MeshAccess;
  readonly members: Members;
  readonly join: (address: string) => void;
}

export class Bridge {
  readonly #options: BridgeOptions;
  readonly #watches: Watches;
  readonly #objects: ClusterObjects;
  readonly #lease: Lease;
  /** By what they do, in words that complete "cannot ...". */
  readonly #jobs = new Map<string, Reconciler>();
  readonly #refusals = new TroubleLog();
  #admissions: ReadonlySet<string> | undefined;
  /** Undefined until the nodes and their agents are known. */
  #coverage: Coverage | undefined;
  #routineAt = 0;
  #unsubscribe = () => {};
  readonly #timers: NodeJS.Timeout[] = [];

  constructor(options: BridgeOptions) {
    const { api, settings, logger, identity, loop, credentials, address } = options;
    this.#options = options;
    this.#watches = new Watches(api, logger);
    this.#lease = new Lease(api, settings.namespace, settings.name);
    const untaint = this.#followNodes(() => publish());
    const admit = this.#followAdmissions(() => publish());
    this.#objects = new ClusterObjects(this.#watches, settings.readsSecrets, (kind) => {
      if (kind === "Namespace") admit();
      publish();
    });
    const publish = this.#startPublishing();
    const limits = () => limitsOf(credentials);
    loop.addAttestor(tokenAttestor({ ...options, limits, known: () => this.#known() }));
    const maintain = async () => {
      await identity.maintain(loop, credentials, address);
      // Bridges that start together have not read each other's address.
      for (const seed of await identity.seeds()) if (seed !== address) options.join(seed);
    };
    this.#every(MAINTENANCE_MS, this.#job("maintain its identity", maintain));
    const campaign = this.#job("renew the Lease", async () => {
      await this.#lease.campaign();
      untaint();
      // Faults end, and other clusters give up objects, without an event of this cluster.
      if (performance.now() >= this.#routineAt) publish();
    });
    this.#every(LEASE_RENEWAL_MS, campaign);
  }

  notReady(): readonly string[] {
    if (this.#objects.snapshot() !== undefined) return [];
    return ["the bridge has not read the cluster's objects yet", ...this.#watches.problems];
  }

  /** What keeps objects of `kubectl` from taking effect, or nodes from enrolling. */
  problems(): readonly { readonly what: string; readonly why: string }[] {
    const watches = this.#watches.problems.slice(0, 1).map((why) => ["watch the cluster", why]);
    const jobs = [...this.#jobs].map(([what, { problem }]) => [what, problem]);
    const all = [...watches, ...jobs].map(([what = "", why = ""]) => ({ what, why }));
    return all.filter(({ why }) => why !== "");
  }

  refusals(): Concern[] {
    return this.#lease.isHeld ? this.#refusals.concerns(Date.now()) : [];
  }

  async stop(): Promise<void> {
    this.#watches.stop();
    this.#unsubscribe();
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all([...this.#jobs.values()].map((job) => job.stop()));
    // Otherwise the Lease expires.
    await this.#lease.release().catch(() => {});
  }

  #startPublishing(): () => void {
    const { api, settings, mesh, logger } = this.#options;
    const publisher = new Publisher(mesh, settings.cluster, logger);
    const ports = new GatewayPorts(mesh);
    let outcomes: readonly Outcome[] = [];
    let isInformed = false;
    // A job of its own, so that a slow API server delays no route.
    const report = this.#job("write the status of objects", async () => {
      const coverage = this.#coverage;
      if (!this.#lease.isHeld || coverage === undefined) return;
      const current = outcomes;
      const documents = current.flatMap(({ source, document }) =>
        document !== undefined && hasStatusField(source.kind) ? document : [],
      );
      if (documents.some(({ kind }) => kind === "Gateway")) await ports.refresh();
      // The next run is requested already, and has documents that are still in force.
      if (current !== outcomes || !publisher.areInForce(documents)) return;
      const statuses = mesh.policies.statuses(documents, (gateway) => ports.of(gateway));
      const byDocument = new Map(documents.map((each, at) => [each, statuses[at]]));
      await writeStatuses(api, current, byDocument, coverage);
    });
    const publish = this.#job("sign the cluster's objects", async () => {
      const snapshot = this.#objects.snapshot();
      // A bridge starts without policies, and would take the objects of others for new ones.
      isInformed ||= !mesh.replica.isCatchingUp;
      const admissions = this.#admissions;
      if (snapshot === undefined || admissions === undefined || !this.#lease.isHeld || !isInformed)
        return;
      const addressOf = (gateway: ClusterObject) => publisher.addressOf(gateway);
      const facts = { admissions, addressOf, hasInstances: mesh.hasInstances, nowMs: Date.now() };
      const selected = select(snapshot, { ...settings, ...facts });
      outcomes = await publisher.publish(selected, new Set(snapshot.keys()));
      this.#routineAt = performance.now() + selected.length * ROUTINE_MS_PER_OBJECT;
      this.#refusals.update(
        [...refusedPolicies(outcomes), ...unservedGateways(outcomes)],
        Date.now(),
      );
      report();
    });
    this.#unsubscribe = mesh.subscribe(publish);
    return publish;
  }

  #known() {
    const admissions = this.#admissions;
    if (admissions === undefined) return undefined;
    const namespaces = this.#objects
      .of("Namespace")
      ?.filter((each) => isAdmitted(each, admissions));
    const services = this.#objects.of("Service") as readonly Service[] | undefined;
    return namespaces && services && { namespaces, services };
  }

  #followAdmissions(onChange: () => void): () => void {
    const { api, settings } = this.#options;
    const admit = this.#job("admit namespaces", () =>
      admitNamespaces(api, settings.namespace, this.#admissions),
    );
    this.#watches.add<DataObject>(configMapsIn(settings.namespace), {
      ...ONLY_ADMISSIONS,
      onChange: ([map]) => {
        this.#admissions = readAdmissions(map) ?? this.#admissions;
        admit();
        onChange();
      },
    });
    // The policies that keep a namespace out are not watched.
    this.#every(MAINTENANCE_MS, admit);
    return admit;
  }

  #followNodes(onCoverage: () => void): () => void {
    const { api, settings, members, logger } = this.#options;
    let nodes: readonly Node[] | undefined;
    let agents: readonly Pod[] | undefined;
    const untaint = this.#job("remove a node's taint", async () => {
      if (this.#lease.isHeld) await removeTaints(api, nodes ?? [], agents ?? []);
    });
    const survey = this.#job("find the pods that have no agent", async () => {
      if (nodes === undefined || agents === undefined) return;
      const former = this.#coverage;
      this.#coverage = await findCoverage(api, nodes, agents);
      if (!isDeepStrictEqual(former, this.#coverage)) onCoverage();
    });
    const forget = this.#job("forget deleted nodes", async () => {
      // A list that is out of date may lack a new node.
      if (!this.#lease.isHeld || nodes === undefined || this.#watches.problems.length > 0) return;
      for (const name of forgetDeletedNodes(members, settings.cluster, nodes)) {
        logger.info(`forgot ${name}, because its node was deleted`);
      }
    });
    // Pods are not watched, and members die some time after their nodes.
    this.#every(MAINTENANCE_MS, survey);
    this.#every(MAINTENANCE_MS, forget);
    this.#watches.add<Node>("/api/v1/nodes", {
      trim: ({ metadata: { name, resourceVersion = "" }, spec = {} }) => {
        return { metadata: { name, resourceVersion }, spec };
      },
      onChange: (items) => {
        if (nodes === undefined) survey();
        nodes = items;
        untaint();
      },
    });
    this.#watches.add<Pod>(`/api/v1/namespaces/${settings.namespace}/pods`, {
      fieldSelector: `spec.serviceAccountName=${AGENT_ACCOUNT}`,
      onChange: (items) => {
        agents = items;
        survey();
        untaint();
      },
    });
    return untaint;
  }

  /** Returns the function that requests a run. */
  #job(what: string, run: () => Promise<void>): () => void {
    const { logger } = this.#options;
    const onError = ({ message }: Error) => logger.warn(`cannot ${what}: ${message}`);
    const job = new Reconciler(run, onError, PAUSE_MS_MAX);
    this.#jobs.set(what, job);
    return job.request;
  }

  #every(intervalMs: number, request: () => void): void {
    this.#timers.push(setInterval(request, intervalMs));
    request();
  }
}
