/**
 * The reasons for closing a connection that lie in the state of a node: its instances' health, its view
 * of their services, and its permission to leave the mesh.
 */
import { GrapevineError } from "../core/errors.ts";
import type { InboundPolicy, InboundRequest } from "../core/inbound/inbound-policy.ts";
import { type Lapse, lapseOf, type OpenConnection } from "../core/inbound/open-connections.ts";
import type { ServiceSettings } from "../core/router/service-settings.ts";
import type { InstanceHealth, ServiceKey } from "../core/types.ts";
import type { InstanceView, LocalInstance, MeshView, ServiceView } from "../core/view.ts";
import type { NetworkState } from "../policies/network/contract.ts";

/** "unchecked": its check is new, and has no result yet. */
export type LocalHealth = InstanceHealth | "unchecked";

export interface LapsesOptions {
  readonly view: () => MeshView;
  readonly egress: () => "allow" | "deny";
  readonly settingsOf: (service: ServiceKey) => ServiceSettings;
  readonly healthOf: (service: ServiceKey, id: string) => LocalHealth;
}

/** As a policy, it refuses what it would have to close again. */
export class Lapses implements InboundPolicy {
  readonly #options: LapsesOptions;
  /** This node's instances in each service, by the key under which they are registered. */
  readonly #own = new WeakMap<ServiceView, ReadonlyMap<string, InstanceView>>();
  #ofPods = new Set<string>();

  constructor(options: LapsesOptions) {
    this.#options = options;
  }

  setPods({ pods }: NetworkState): void {
    this.#ofPods = new Set(pods.flatMap(({ instances }) => Object.keys(instances)));
  }

  selects(service: ServiceKey): boolean {
    return this.#options.settingsOf(service).closesUnhealthy;
  }

  follows(): boolean {
    return true;
  }

  check(request: InboundRequest): GrapevineError | undefined {
    const { service, instance } = request.arrived ?? request;
    if (this.#options.healthOf(service, instance) === "passing") return undefined;
    return new GrapevineError("draining", `instance ${instance} of ${service} is unhealthy`);
  }

  /** `isRegistered`: whether the connection's instance still is. */
  judge(connection: OpenConnection, isRegistered: boolean): Lapse | undefined {
    const { instance, extension } = connection;
    if (instance === undefined) {
      const isDenied = this.#options.egress() === "deny";
      return isDenied ? lapseOf("the agent runs with --egress deny", true) : undefined;
    }
    const { service, id } = instance;
    const closesUnhealthy = () =>
      this.selects(service) || extension.addressed.some((each) => this.selects(each.service));
    if (!isRegistered) {
      // A pod that is unready or terminating keeps its connections, as it does without a mesh.
      const isPod = this.#ofPods.has(keyOf(instance));
      if (isPod && !closesUnhealthy()) return undefined;
      return lapseAt(instance, isPod ? "is not ready" : "was deregistered", isPod);
    }
    const health = closesUnhealthy() ? this.#options.healthOf(service, id) : "passing";
    if (health !== "passing") return lapseAt(instance, "is unhealthy", health === "failing");
    const { selecting } = extension;
    if (selecting !== undefined && this.#listed(selecting, instance) === undefined) {
      return lapseAt(instance, `is no longer selected by ${selecting}`);
    }
    const isReplaced = this.#listed(service, instance)?.conflict === true;
    return isReplaced ? lapseAt(instance, "was replaced by one of another agent") : undefined;
  }

  #listed(service: ServiceKey, instance: LocalInstance): InstanceView | undefined {
    const { self, services } = this.#options.view();
    const view = services.get(service);
    if (view === undefined) return undefined;
    let own = this.#own.get(view);
    if (own === undefined) {
      const local = view.instances.filter(({ agent }) => agent === self);
      own = new Map(local.map((each) => [keyOf(each.registered ?? each), each]));
      this.#own.set(view, own);
    }
    return own.get(keyOf(instance));
  }
}

function keyOf({ service, id }: Pick<LocalInstance, "service" | "id">): string {
  return `${service}/${id}`;
}

function lapseAt({ service, id }: LocalInstance, what: string, isUrgent = false): Lapse {
  return lapseOf(`instance ${id} of ${service} ${what}`, isUrgent);
}
