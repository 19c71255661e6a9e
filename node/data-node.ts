/**
 * The data path of a node: its links, the requests of its host's applications, and the gate in front of its
 * instances. It reads the newest view and the policies in force, and knows nothing else of the control loop:
 * an agent may run several of them, each in a thread of its own.
 */

import { isHandoverMessage } from "../core/actors/handover/messages.ts";
import { type Entrance, Gate } from "../core/inbound/gate.ts";
import { type Counter, InboundPolicies } from "../core/inbound/inbound-policy.ts";
import type { LinkConfig } from "../core/link/config.ts";
import { Links } from "../core/link/links.ts";
import type { OnCall } from "../core/link/mux-owner.ts";
import { DEFAULT_NAMESPACE } from "../core/names.ts";
import type { PolicyDocument } from "../core/policy.ts";
import type { SharedNumbers } from "../core/rate/shared-numbers.ts";
import { CallChains } from "../core/router/call-chains.ts";
import type { RoutingPolicies } from "../core/router/policy.ts";
import { Requests, type RequestsSnapshot } from "../core/router/requests.ts";
import { Services } from "../core/router/services.ts";
import type { Random } from "../core/seams.ts";
import type { AcceptStream } from "../core/stream/carrier.ts";
import { Loopback } from "../core/stream/loopback.ts";
import { Callers } from "../core/trust/callers.ts";
import type { NodeId, ServiceKey } from "../core/types.ts";
import type { LocalInstance, MeshView } from "../core/view.ts";
import { AccessControl } from "../policies/access/access-control.ts";
import { Admission, type AdmissionSnapshot } from "../policies/admission.ts";
import { CompiledRouting } from "../policies/compiled-routing.ts";
import { FaultInjection } from "../policies/faults/injection.ts";
import { RateLimits } from "../policies/limits/rate-limits.ts";
import type { LimitPortions } from "../policies/limits/thread-portions.ts";
import type { NetworkState } from "../policies/network/contract.ts";
import { NetworkPolicies } from "../policies/network/network-policies.ts";
import { DataPolicies } from "../policies/privacy/data-policies.ts";
import { Residency } from "../policies/privacy/residency.ts";
import { createRoutingPolicies } from "../policies/routing.ts";
import { SettingsTable } from "../policies/services/settings.ts";
import { acceptActorRequests } from "./actor-entrance.ts";
import type { NodeListener, NodeSeams, NodeSettings } from "./contract.ts";
import { InFlight } from "./in-flight.ts";
import { Lapses, type LocalHealth } from "./lapses.ts";
import { inFlightOf, sharersOf } from "./limit-shares.ts";

export interface DataNodeOptions<Instance extends LocalInstance>
  extends Pick<
    NodeSeams<Instance>,
    "clock" | "random" | "links" | "flushSoon" | "findInstance" | "serve"
  > {
  /** Says which portion of a limit this agent may use. */
  readonly exchange: LimitPortions;
  /** Set if several threads of this agent enforce the limits together. */
  readonly shared: SharedNumbers | undefined;
  readonly settings: DataNodeSettings;
  readonly linkConfig?: Partial<LinkConfig> | undefined;
  readonly view: () => MeshView;
  readonly healthOf?: ((service: ServiceKey, id: string) => LocalHealth) | undefined;
  readonly policies?: ((random: Random) => RoutingPolicies) | undefined;
  /** Answers calls from peers, and those that this node makes for HTTP requests to actors. */
  readonly onCall: OnCall;
  /** The certificate of a peer without a link to this data path, if another one has a link to it. */
  readonly certificateOf?: ((peer: NodeId) => Uint8Array | undefined) | undefined;
  readonly listener: DataListener;
}

export type DataNodeSettings = Pick<
  NodeSettings,
  | "self"
  | "certificate"
  | "egress"
  | "namespace"
  | "hashKey"
  | "sampledShare"
  | "propagation"
  | "drainTimeoutMs"
>;

export interface DataListener
  extends Pick<
    NodeListener,
    "onLinkEvent" | "onRecord" | "onAccess" | "onForeignClaim" | "onBreaker"
  > {
  /** An AccessPolicy has admitted this caller for the first time. */
  onCaller?(service: ServiceKey, caller: string): void;
}

/** What the data path of one thread is doing. */
export interface DataSnapshot {
  readonly links: number;
  readonly requests: RequestsSnapshot;
  readonly counters: readonly Counter[];
  /** Kept apart from the counters, because states and limits are no sums. */
  readonly admission: readonly AdmissionSnapshot[];
}

export class DataNode<Instance extends LocalInstance> {
  /** What listeners hand their requests to. */
  readonly requests: Requests;
  readonly links: Links;
  /** Counts and bounds what peers and this node itself send to its instances. */
  readonly gate: Gate<Instance>;
  /** At each instance, in all threads. */
  readonly inFlight: InFlight<Instance>;
  readonly access: AccessControl;
  readonly privacy: DataPolicies;
  readonly network: NetworkPolicies;
  readonly inboundPolicies: InboundPolicies;
  readonly callers: Callers;
  readonly services: Services;
  readonly routingPolicies: RoutingPolicies;
  readonly limits: RateLimits;
  readonly admission: Admission;
  /** Applied where attempts start, unlike the inbound policies. */
  readonly faults: FaultInjection;
  /** Of this node; replaced when it is renewed. */
  certificate: Uint8Array;
  readonly #splits: Random;
  readonly #chains: CallChains;
  readonly #lapses: Lapses;
  #routing: CompiledRouting;
  #serviceSettings = new SettingsTable([]);
  #isInboundIdle = false;

  constructor(options: DataNodeOptions<Instance>) {
    const { settings, clock, random, listener } = options;
    const { self } = settings;
    this.certificate = settings.certificate;
    this.#chains = new CallChains(options.shared);
    this.#splits = random.fork("splits");
    this.#routing = new CompiledRouting([], this.#splits);
    const { namespace = DEFAULT_NAMESPACE } = settings;
    this.privacy = new DataPolicies({
      view: options.view,
      routing: () => this.#routing,
      namespace,
      hashKey: settings.hashKey,
    });
    this.network = new NetworkPolicies(options.view, () => this.#routing);
    this.access = new AccessControl(
      (report) => listener.onAccess?.(report),
      (service, caller) => listener.onCaller?.(service, caller),
    );
    this.callers = new Callers(
      (peer) => {
        if (peer === self) return this.certificate;
        return this.links.certificateOf(peer) ?? options.certificateOf?.(peer);
      },
      (peer, workload) => listener.onForeignClaim?.(peer, workload),
    );
    this.limits = this.#createLimits(options);
    this.admission = this.#createAdmission(options);
    this.faults = createFaults(options);
    this.#lapses = this.#createLapses(options);
    this.inboundPolicies = this.#createInboundPolicies(self);
    this.gate = this.#createGate(options);
    this.inFlight = new InFlight(this.gate, options.shared, (service) =>
      this.limits.selects(service),
    );
    const acceptStream = options.serve(this.gate);
    this.links = new Links({
      self,
      clock,
      random: random.fork("links"),
      transport: options.links,
      flushSoon: options.flushSoon,
      ...(options.linkConfig === undefined ? {} : { config: options.linkConfig }),
      acceptStream,
      onCall: options.onCall,
      shared: options.shared,
      // Without a reply, a host may start an actor that is still running elsewhere.
      isVital: isHandoverMessage,
      report: (event) => listener.onLinkEvent(event),
    });
    const createPolicies = options.policies ?? createRoutingPolicies;
    this.routingPolicies = createPolicies(random.fork("policies"), options.shared);
    this.services = new Services(
      this.routingPolicies,
      (instance, state) => listener.onBreaker?.(instance, state),
      (service, parent) => this.#serviceSettings.find(service, parent),
    );
    this.requests = this.#createRequests(options, acceptStream);
  }

  /** The current routes; a request keeps those with which it started. */
  get routing(): CompiledRouting {
    return this.#routing;
  }

  /** The current settings of all services. */
  get serviceSettings(): SettingsTable {
    return this.#serviceSettings;
  }

  /** After `gate.drain`: no request from a peer is in progress, and the responses have arrived there. */
  get isInboundIdle(): boolean {
    return this.#isInboundIdle && this.links.confirmDelivery();
  }

  snapshot(): DataSnapshot {
    return {
      links: this.links.snapshot().length,
      requests: this.requests.snapshot(),
      counters: this.inboundPolicies.counters(),
      admission: this.admission.snapshot(),
    };
  }

  /** Enforces these policies from now on. */
  compile(documents: readonly PolicyDocument[]): void {
    this.#routing = new CompiledRouting(documents, this.#splits, this.#routing);
    this.#serviceSettings = new SettingsTable(documents, this.#serviceSettings);
    this.services.reconfigure(this.#serviceSettings.hasKeys);
    this.privacy.compile(documents);
    this.inboundPolicies.compile(documents);
    this.faults.compile(documents);
    this.gate.connections.reconsider(this.inboundPolicies);
  }

  /** Enforces the NetworkPolicy objects of this node's cluster from now on. */
  setNetwork(state: NetworkState): void {
    this.network.update(state);
    this.access.setPods(state.pods);
    this.#lapses.setPods(state);
    this.gate.connections.reconsider(this.inboundPolicies);
  }

  #createInboundPolicies(self: NodeId): InboundPolicies {
    const residency = new Residency(this.privacy, self, (agent) => this.callers.regionOf(agent));
    this.access.privacy = this.privacy;
    // They apply in this order.
    return new InboundPolicies([
      residency,
      this.network,
      this.access,
      this.#lapses,
      this.limits,
      this.admission,
    ]);
  }

  #createGate({ settings, clock, findInstance }: DataNodeOptions<Instance>): Gate<Instance> {
    return new Gate<Instance>({
      inboundPolicies: this.inboundPolicies,
      chains: this.#chains,
      lapseOf: (connection, isRegistered) => this.#lapses.judge(connection, isRegistered),
      drainTimeoutMs: settings.drainTimeoutMs,
      callerOf: (peer, workload) => this.callers.identify(peer, workload),
      servesGateway: (peer, gateway) => this.callers.servesGateway(peer, gateway),
      self: settings.self,
      clock,
      find: findInstance,
      onIdle: () => {
        this.#isInboundIdle = true;
      },
    });
  }

  #createLapses({ view, settings, healthOf }: DataNodeOptions<Instance>): Lapses {
    return new Lapses({
      view,
      egress: settings.egress,
      settingsOf: (service) => this.#serviceSettings.find(service),
      healthOf: healthOf ?? (() => "passing"),
    });
  }

  #createLimits({ clock, exchange, shared, view }: DataNodeOptions<Instance>): RateLimits {
    return new RateLimits({
      clock,
      exchange,
      shared,
      sharersOf: (service) => sharersOf(service, this.#routing, view()),
      inFlightAt: (service) => inFlightOf(service, this.inFlight, view()),
    });
  }

  #createAdmission({ shared }: DataNodeOptions<Instance>): Admission {
    return new Admission(
      (service, parent) => this.#serviceSettings.find(service, parent).admission,
      shared,
    );
  }

  #createRequests(options: DataNodeOptions<Instance>, acceptStream: AcceptStream): Requests {
    const { settings, clock, random, flushSoon, view, onCall } = options;
    const { onRecord } = options.listener;
    const { self, egress, sampledShare = 1, namespace = DEFAULT_NAMESPACE } = settings;
    const loopback = new Loopback(self, flushSoon, acceptStream);
    const gate = this.gate as Entrance<LocalInstance>;
    const toActors = acceptActorRequests({ self, clock, view, gate, flushSoon, onCall });
    return new Requests({
      self,
      actors: new Loopback(self, flushSoon, toActors),
      clock,
      random: random.fork("requests"),
      policies: this.routingPolicies,
      privacy: this.privacy,
      callerOf: (workload) => this.callers.identify(self, workload),
      services: this.services,
      view,
      routing: () => this.#routing,
      namespace,
      egress,
      sampledShare,
      propagation: settings.propagation,
      drainTimeoutMs: settings.drainTimeoutMs,
      carrierTo: (peer, waiter) => {
        if (peer === self) return loopback;
        return this.links.carrierTo(peer, view().members.get(peer)?.link ?? "", waiter);
      },
      chains: this.#chains,
      pods: this.network,
      faultAt: (instance, parent, matching) => this.faults.faultAt(instance, parent, matching),
      faultsMatching: (header) => this.faults.matching(header),
      stopWaiting: (peer, waiter) => this.links.stopWaiting(peer, waiter),
      onRecord,
    });
  }
}

function createFaults<Instance extends LocalInstance>(
  options: DataNodeOptions<Instance>,
): FaultInjection {
  const { settings, clock, random, flushSoon } = options;
  return new FaultInjection({
    random: random.fork("faults"),
    wall: () => clock.wall(),
    carrierTo: (accept) => new Loopback(settings.self, flushSoon, accept),
  });
}
