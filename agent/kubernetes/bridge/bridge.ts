/** The jobs of a running bridge. Both bridges certify nodes; the holder of the Lease does the rest. */
import type { Logger } from "pino";
import type { Credentials } from "../../../membership/trust/credentials.ts";
import type { TrustLoop } from "../../../membership/trust/trust-loop.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { AGENT_ACCOUNT } from "../installation.ts";
import { isEnrolled, type Pod, type Service } from "../objects.ts";
import { Reconciler } from "../reconciler.ts";
import { ClusterObjects } from "./cluster-objects.ts";
import { type BridgeIdentity, limitsOf } from "./identity.ts";
import { LEASE_RENEWAL_MS, Lease } from "./lease.ts";
import type { BridgeSettings } from "./settings.ts";
import { type Node, removeTaints } from "./taints.ts";
import { tokenAttestor } from "./token-attestor.ts";
import { Watches } from "./watches.ts";

const MAINTENANCE_MS = 10_000;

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
  readonly join: (address: string) => void;
}

export class Bridge {
  readonly #options: BridgeOptions;
  readonly #watches: Watches;
  readonly #objects: ClusterObjects;
  readonly #lease: Lease;
  /** By what they do, in words that complete "cannot ...". */
  readonly #jobs = new Map<string, Reconciler>();
  readonly #timers: NodeJS.Timeout[] = [];

  constructor(options: BridgeOptions) {
    const { api, settings, logger, identity, loop, credentials, address } = options;
    this.#options = options;
    this.#watches = new Watches(api, logger);
    this.#lease = new Lease(api, settings.namespace, settings.name);
    const untaint = this.#followNodes();
    this.#objects = new ClusterObjects(this.#watches, settings.readsSecrets, () => {});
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
    });
    this.#every(LEASE_RENEWAL_MS, campaign);
  }

  notReady(): readonly string[] {
    if (this.#objects.snapshot() !== undefined) return [];
    return ["the bridge has not read the cluster's objects yet", ...this.#watches.problems];
  }

  async stop(): Promise<void> {
    this.#watches.stop();
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all([...this.#jobs.values()].map((job) => job.stop()));
    // Otherwise the Lease expires.
    await this.#lease.release().catch(() => {});
  }

  #known() {
    const namespaces = this.#objects.of("Namespace")?.filter(isEnrolled);
    const services = this.#objects.of("Service") as readonly Service[] | undefined;
    return namespaces && services && { namespaces, services };
  }

  #followNodes(): () => void {
    const { api, settings } = this.#options;
    let nodes: readonly Node[] = [];
    let agents: readonly Pod[] = [];
    const untaint = this.#job("remove a node's taint", async () => {
      if (this.#lease.isHeld) await removeTaints(api, nodes, agents);
    });
    this.#watches.add<Node>("/api/v1/nodes", {
      trim: ({ metadata: { name, resourceVersion = "" }, spec = {} }) => {
        return { metadata: { name, resourceVersion }, spec };
      },
      onChange: (items) => {
        nodes = items;
        untaint();
      },
    });
    this.#watches.add<Pod>(`/api/v1/namespaces/${settings.namespace}/pods`, {
      fieldSelector: `spec.serviceAccountName=${AGENT_ACCOUNT}`,
      onChange: (items) => {
        agents = items;
        untaint();
      },
    });
    return untaint;
  }

  /** Returns the function that requests a run. */
  #job(what: string, run: () => Promise<void>): () => void {
    const { logger } = this.#options;
    const job = new Reconciler(run, ({ message }) => logger.warn(`cannot ${what}: ${message}`));
    this.#jobs.set(what, job);
    return job.request;
  }

  #every(intervalMs: number, request: () => void): void {
    this.#timers.push(setInterval(request, intervalMs));
    request();
  }
}
