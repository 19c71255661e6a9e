/**
 * Chooses the bridge that signs and writes status. Two at once would only sign equal versions, so the
 * choice need not be exact. No clocks are compared: a Lease has expired once it has been seen unchanged.
 */
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import type { KubernetesObject } from "../objects.ts";

const LEASE_NAME = "grapevine-bridge";
const LEASE_MS = 15_000;
export const LEASE_RENEWAL_MS = 2_000;
/** The holder stops well before another may begin. */
const HELD_MS = 10_000;

interface LeaseObject extends KubernetesObject {
  readonly spec?: { readonly holderIdentity?: string };
}

export class Lease {
  readonly #api: KubernetesApi;
  readonly #collection: string;
  readonly #path: string;
  readonly #self: string;
  #seen = { version: "", at: 0 };
  #heldUntil = 0;

  constructor(api: KubernetesApi, namespace: string, self: string) {
    this.#api = api;
    this.#collection = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
    this.#path = `${this.#collection}/${LEASE_NAME}`;
    this.#self = self;
  }

  get isHeld(): boolean {
    return performance.now() < this.#heldUntil;
  }

  /** Takes or renews the Lease, unless another bridge has it. */
  async campaign(): Promise<void> {
    const startedAt = performance.now();
    const lease = await this.#api.find<LeaseObject>(this.#path);
    const { metadata = { name: LEASE_NAME }, spec: former } = lease ?? {};
    const version = metadata.resourceVersion ?? "";
    if (version !== this.#seen.version) this.#seen = { version, at: performance.now() };
    if ((former?.holderIdentity || this.#self) !== this.#self) {
      this.#heldUntil = 0;
      if (performance.now() < this.#seen.at + LEASE_MS) return;
    }
    const spec = {
      holderIdentity: this.#self,
      leaseDurationSeconds: LEASE_MS / 1_000,
      // The field must have microseconds.
      renewTime: new Date().toISOString().replace("Z", "000Z"),
    };
    try {
      if (lease === undefined) await this.#api.create(this.#collection, { metadata, spec });
      else await this.#api.replace(this.#path, { metadata, spec });
      this.#heldUntil = startedAt + HELD_MS;
    } catch (error) {
      if (!hasStatus(error, 409)) throw error;
    }
  }

  /** Spares the other bridge the wait. */
  async release(): Promise<void> {
    if (!this.isHeld) return;
    this.#heldUntil = 0;
    await this.#api.patch(this.#path, { spec: { holderIdentity: null } });
  }
}
