/**
 * Assembles a running node from its parts: the control loop on one side; router, links and inbound
 * requests on the other. Between them pass only views and the news that a member is gone. The
 * daemon, the embedded node and the simulator all use this assembly, so the simulated code is the
 * code that ships. It performs no I/O and imports only pure folders.
 */

import { Actors } from "../core/actors/actors.ts";
import { ActorGate } from "../core/actors/gate.ts";
import type { Gate } from "../core/inbound/gate.ts";
import type { Links } from "../core/link/links.ts";
import type { OnCall } from "../core/link/mux-owner.ts";
import { serviceKey } from "../core/names.ts";
import type { ExternalHost } from "../core/router/external-hosts.ts";
import type { Requests } from "../core/router/requests.ts";
import type { Clock } from "../core/seams.ts";
import type { Millis, NodeId } from "../core/types.ts";
import type { LocalInstance, MeshView } from "../core/view.ts";
import { ControlLoop } from "../membership/control-loop.ts";
import { Membership } from "../membership/detector/membership.ts";
import { DIRECTORY_DEFAULTS, Directory } from "../membership/directory/directory.ts";
import type { InstanceEntry } from "../membership/directory/document.ts";
import { PolicyReplica } from "../membership/policies/replica.ts";
import { ViewBuilder } from "../membership/view.ts";
import type { AccessControl } from "../policies/access/access-control.ts";
import type { CompiledRouting } from "../policies/compiled-routing.ts";
import type { FaultInjection } from "../policies/faults/injection.ts";
import { isEnforceable } from "../policies/kinds.ts";
import { LimitExchange } from "../policies/limits/exchange.ts";
import type { RateLimits } from "../policies/limits/rate-limits.ts";
import { PublishingPortions } from "../policies/limits/thread-portions.ts";
import type { NetworkState } from "../policies/network/contract.ts";
import type { SettingsTable } from "../policies/services/settings.ts";
import type {
  Advertised,
  NodeListener,
  NodeSeams,
  NodeSettings,
  QuestionSeams,
  StoredState,
  ThreadSeams,
} from "./contract.ts";
import { DataNode, type DataSnapshot } from "./data-node.ts";
import type { InFlight } from "./in-flight.ts";
import { leaveGracefully } from "./leaving.ts";

export type { NodeListener, NodeSettings } from "./contract.ts";

/** How often a new node checks whether it has joined. */
const JOINED_CHECK_MS = 10;

export class MeshNode<Instance extends LocalInstance> {
  readonly control: ControlLoop;
  /** What listeners hand their requests to. */
  readonly requests: Requests;
  readonly links: Links;
  /** Counts and bounds what peers and this node itself send to its instances. */
  readonly gate: Gate<Instance>;
  readonly directory: Directory;
  readonly policies: PolicyReplica;
  readonly actors: Actors;
  readonly access: AccessControl;
  readonly limits: RateLimits;
  readonly faults: FaultInjection;
  /** Requests in progress at each instance. */
  readonly inFlight: InFlight<Instance>;
  readonly #data: DataNode<Instance>;
  readonly #clock: Clock;
  readonly #settings: NodeSettings;
  readonly #listener: NodeListener;
  readonly #exchange: LimitExchange;
  readonly #questions: QuestionSeams | undefined;
  readonly #threads: ThreadSeams | undefined;
  /** The portions of limits that data threads may use. */
  #portions: PublishingPortions | undefined;
  #advertised: Advertised;
  #instances: readonly InstanceEntry[] = [];
  #failing: readonly string[] = [];
  #maintenance: string | undefined;
  #kinds: string | undefined;
  /** It does not have the mesh's policies yet, so it cannot check its callers. */
  #isUninformed = false;
  #isLeaving = false;
  #isStopped = false;

  constructor(seams: NodeSeams<Instance>, settings: NodeSettings, listener: NodeListener) {
    this.#clock = seams.clock;
    this.#settings = settings;
    this.#advertised = settings;
    this.#listener = listener;
    this.#questions = seams.questions;
    this.#threads = seams.threads;
    this.directory = this.#createDirectory(seams);
    this.policies = new PolicyReplica({
      random: seams.random.fork("policies of the mesh"),
      verifier: seams.verifier,
      checkCertificate: settings.checkCertificate,
      isReadable: isEnforceable,
    });
    this.control = this.#createControl(seams, listener);
    this.#exchange = this.#createExchange(seams);
    this.#data = this.#createDataNode(seams, listener);
    const { requests, links, gate, access, limits, faults, inFlight } = this.#data;
    this.requests = requests;
    this.links = links;
    this.gate = gate;
    this.access = access;
    this.limits = limits;
    this.faults = faults;
    this.inFlight = inFlight;
    this.actors = this.#createActors(seams, listener, this.#data);
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Enforces the NetworkPolicy objects of this node's cluster from now on. */
  setNetwork(state: NetworkState): void {
    this.#data.setNetwork(state);
  }

  view(): MeshView {
    return this.control.view();
  }

  /**
   * Restores what was stored, dials the seeds and the members that it remembers, and calls `done`
   * once it knows the mesh or has none to join, or with false after `timeoutMs`. Until then, a node
   * that is new to the mesh offers no instances: without the policies, they would be open to all.
   * Seeds are "later" if the caller adds them with join(), once it has their addresses.
   */
  boot(
    stored: StoredState,
    seeds: readonly string[] | "later",
    timeoutMs: number,
    done: (hasJoined: boolean) => void,
  ): void {
    const isAlone = seeds !== "later" && seeds.length + stored.peers.length === 0;
    this.#restorePolicies(stored.policies);
    this.#isUninformed = !isAlone && stored.peers.length === 0;
    this.control.start(seeds === "later" ? [] : seeds);
    this.setInstances(this.#instances, this.#failing, this.#maintenance);
    for (const message of stored.documents) {
      if (this.control.restore(message) !== "applied") this.#listener.onObsolete?.(message);
    }
    this.control.withMembership((membership, now, output) => {
      for (const { id, bind } of stored.peers) membership.learnAddress(id, bind, now, output);
    });
    if (isAlone) done(true);
    else {
      this.whenJoined(timeoutMs, (hasJoined) => {
        this.#offer();
        done(hasJoined);
      });
    }
  }

  /**
   * Calls `done` with true once this node has the directory and the policies of a peer, or with false
   * after `timeoutMs`.
   */
  whenJoined(timeoutMs: number, done: (isJoined: boolean) => void): void {
    const until = this.#clock.now() + timeoutMs;
    const check = () => {
      const now = this.#clock.now();
      const isJoined = this.directory.hasAgreed && !this.policies.isCatchingUp;
      if (isJoined || this.#isStopped || now >= until) done(isJoined);
      else this.#clock.at((now + JOINED_CHECK_MS) as Millis, check);
    };
    check();
  }

  /**
   * Replaces the instances of this node. `failing` lists unhealthy ones as "namespace/name/id".
   * `maintenance` is the reason why the whole host is in maintenance, if it is: its actors are then
   * handed over as well.
   */
  setInstances(
    instances: readonly InstanceEntry[],
    failing: readonly string[],
    maintenance?: string,
  ): void {
    this.control.setFailing(failing);
    this.#instances = instances;
    this.#failing = failing;
    this.#maintenance = maintenance;
    this.#publish();
    this.gate.connections.review();
  }

  #offer(): void {
    if (!this.#isUninformed || this.#isStopped) return;
    this.#isUninformed = false;
    this.#publish();
  }

  /** Of the data path in this thread. */
  snapshot(): DataSnapshot {
    return this.#data.snapshot();
  }

  /** The current routes; a request keeps those with which it started. */
  get network(): DataNode<Instance>["network"] {
    return this.#data.network;
  }

  get routing(): CompiledRouting {
    return this.#data.routing;
  }

  get privacy(): DataNode<Instance>["privacy"] {
    return this.#data.privacy;
  }

  /** Tells the mesh that this node enforces kinds of policy which earlier releases ignore. Must precede `boot`. */
  announceKinds(kinds: readonly string[]): void {
    this.#kinds = kinds.join();
  }

  get serviceSettings(): SettingsTable {
    return this.#data.serviceSettings;
  }

  /** Compiles once: after each policy, it would take quadratic time. */
  #restorePolicies(messages: readonly Uint8Array[]): void {
    if (messages.length === 0) return;
    for (const message of messages) {
      if (!this.policies.restore(message)) this.#listener.onObsolete?.(message);
    }
    this.#compilePolicies();
    this.#listener.onPolicies?.();
  }

  #compilePolicies(): void {
    const { externalHosts: former } = this.routing;
    const offered = this.#offeredActors();
    this.#data.compile(this.policies.enforced());
    if (JSON.stringify(offered) !== JSON.stringify(this.#offeredActors())) this.#publish();
    const { externalHosts, declarations } = this.routing;
    this.control.setDeclared(declarations);
    if (externalHosts.all.length + former.all.length === 0) return;
    this.control.setExternal(externalHosts.all.map(instanceEntryOf));
  }

  /** Publishes the new certificate with this node's documents. */
  renewCertificate(certificate: Uint8Array): void {
    this.#data.certificate = certificate;
    this.#publish();
  }

  /** A host outside the regions of a type stays out of its ring, so that no key belongs to it. */
  #offeredActors(): readonly InstanceEntry[] {
    const { privacy, callers } = this.#data;
    const entries = this.actors.hostings.entries();
    if (!privacy.hasRegions) return entries;
    const region = callers.regionOf(this.#settings.self);
    return entries.filter(
      ({ namespace, name }) =>
        privacy.rulesOf(serviceKey(namespace, name))?.excluding(region) === undefined,
    );
  }

  #publish(): void {
    const { name, zone, region, labels, version } = this.#settings;
    const { bind, link } = this.#advertised;
    const { certificate } = this.#data;
    const all = [...this.#instances, ...this.#offeredActors()];
    const instances = this.#isUninformed ? [] : all;
    this.control.setOwn({
      name,
      bind,
      link,
      zone,
      region,
      labels,
      version,
      certificate,
      instances,
      ...(this.#kinds === undefined ? {} : { kinds: this.#kinds }),
      ...(this.#maintenance === undefined ? {} : { maintenance: this.#maintenance }),
    });
  }

  /** Tells the mesh where it now reaches this node. */
  moveTo(advertised: Advertised): void {
    this.#advertised = advertised;
    this.control.withMembership((membership, now, output) =>
      membership.moveTo(advertised.bind, now, output),
    );
    this.#publish();
  }

  /** Dials a seed, and again whenever it has not led to a member. */
  join(address: string): void {
    this.control.withMembership((membership, now, output) =>
      membership.addSeeds([address], now, output),
    );
  }

  removeSeed(address: string): void {
    this.control.withMembership((membership) => membership.removeSeeds([address]));
  }

  /** Removes a member that is dead or has left; false if it is neither. */
  forget(peer: NodeId): boolean {
    let forgotten = false;
    this.control.withMembership((membership, now, output) => {
      forgotten = membership.forget(peer, now, output);
    });
    return forgotten;
  }

  /** Answers a call of a peer, or of this node on behalf of an HTTP request. */
  onCall(...[peer, payload, deadlineLeftMs, respond]: Parameters<OnCall>): void {
    if (peer === this.#settings.self) {
      this.actors.onHttpCall(payload, deadlineLeftMs, respond);
      return;
    }
    const isQuestion = this.#questions?.isQuestion(payload) === true;
    const questions = isQuestion ? this.#questions : undefined;
    const isAboutLimits = this.#exchange.isQuestion(payload);
    const target = isAboutLimits ? this.#exchange : (questions ?? this.actors.peerCalls);
    target.onCall(peer, payload, deadlineLeftMs, respond);
  }

  /**
   * Leaves gracefully: announces `leaving`, refuses new work so that callers retry elsewhere,
   * finishes requests in flight for at most `drainTimeoutMs`, then announces `left`. `served` is
   * called once no requests from peers run here and those that applications of this host had sent
   * are over, or time is running out. Until then, applications must be able to send requests: local
   * instances may need to in order to answer. It calls `stopped` once they can no longer connect.
   * `done` receives the number of requests that were cut off.
   */
  leave(
    drainTimeoutMs: number,
    done: (cutOff: number) => void,
    served: (stopped: () => void) => void = (stopped) => stopped(),
  ): void {
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    const { gate, links, requests } = this;
    const own = { gate, links, requests, isInboundIdle: () => this.#data.isInboundIdle };
    const data = this.#threads?.leaving(own) ?? own;
    const parts = { clock: this.#clock, control: this.control, actors: this.actors, ...data };
    leaveGracefully(parts, drainTimeoutMs, served, done);
  }

  stop(): void {
    this.#isStopped = true;
    this.control.stop();
    this.#exchange.stop();
    this.#portions?.stop();
    this.actors.stop();
    this.links.stop();
  }

  #createControl(seams: NodeSeams<Instance>, listener: NodeListener): ControlLoop {
    const { self, epoch, nonce, bind, membership } = this.#settings;
    const { clock, random, signer, verifier } = seams;
    const directory = this.directory;
    const parts = {
      clock,
      transport: seams.control,
      membership: new Membership({
        self,
        epoch,
        nonce,
        bind,
        config: membership,
        random: random.fork("membership"),
        signer,
        verifier,
        isCertified: (peer) => directory.isCertified(peer),
        ...(seams.registry === undefined ? {} : { registry: seams.registry }),
      }),
      directory,
      policies: this.policies,
      revocations: seams.revocations,
      views: new ViewBuilder({ self, directory }),
    };
    return new ControlLoop(parts, {
      onView: (view, former) => {
        this.actors.onView(view);
        listener.onView?.(view, former);
      },
      followsViews: () => listener.onView !== undefined || this.actors.hostings.isHosting,
      onMemberEvent: (event) => {
        if (event.kind === "dead") this.links.failPeer(event.peer, "its agent was declared dead");
        if (event.kind === "left") this.links.closePeer(event.peer, "its agent left the mesh");
        if (event.hasMoved === true) this.links.retirePeer(event.peer);
        listener.onMemberEvent(event);
      },
      onDocument: (owner, message, part) => listener.onDocument(owner, message, part),
      onPolicy: (hash, message) => listener.onPolicy?.(hash, message),
      onPolicies: () => {
        this.#compilePolicies();
        listener.onPolicies?.();
      },
      onRevocations: () => listener.onRevocations?.(),
      onRefused: (peer, why) => listener.onRefused(peer, why),
      onDirectoryReport: (report) => listener.onDirectoryReport(report),
      onDialed: (address, failure) => listener.onDialed(address, failure),
    });
  }

  #createExchange({ clock, random }: NodeSeams<Instance>): LimitExchange {
    const { self, epoch } = this.#settings;
    return new LimitExchange({
      self,
      epoch,
      clock,
      random: random.fork("limits"),
      call: (peer, payload, deadlineMs, done) => {
        const address = this.view().members.get(peer)?.link ?? "";
        this.links.call(peer, address, payload, deadlineMs, done);
      },
    });
  }

  #createDataNode(seams: NodeSeams<Instance>, listener: NodeListener): DataNode<Instance> {
    const { clock, random, links, flushSoon, findInstance, serve, policies, threads } = seams;
    if (threads !== undefined) {
      this.#portions = new PublishingPortions(this.#exchange, threads.shared, clock);
    }
    const { onRecord } = listener;
    return new DataNode<Instance>({
      settings: this.#settings,
      clock,
      random,
      links,
      flushSoon,
      findInstance,
      healthOf: seams.healthOf,
      serve,
      policies,
      exchange: this.#portions ?? this.#exchange,
      shared: undefined,
      ...threads,
      view: () => this.control.view(),
      onCall: (...call) => this.onCall(...call),
      listener: {
        onRecord,
        onAccess: (report) => listener.onAccess?.(report),
        onForeignClaim: (peer, workload) => listener.onForeignClaim?.(peer, workload),
        onBreaker: (instance, state) => listener.onBreaker?.(instance, state),
        onLinkEvent: (event) => {
          this.actors.peerCalls.onLinkChange(event.peer);
          listener.onLinkEvent(event);
        },
      },
    });
  }

  #createActors(
    seams: NodeSeams<Instance>,
    listener: NodeListener,
    { services, routingPolicies, inboundPolicies, callers, privacy }: DataNode<Instance>,
  ): Actors {
    const { flushSoon, actors, clock } = seams;
    return new Actors({
      self: this.#settings.self,
      clock,
      services,
      newsMs: this.#settings.membership.newsMs,
      random: seams.random.fork("actors"),
      soon: actors?.soon ?? flushSoon,
      later: flushSoon,
      createScope: actors?.createScope,
      view: () => this.control.view(),
      classifyError: routingPolicies.classifyError,
      send: (peer, address, payload, deadlineMs, done) =>
        this.links.call(peer, address, payload, deadlineMs, done),
      onRecord: (record) => listener.onRecord(record),
      onChange: () => this.#publish(),
      onTimerFailed: (type, key, thrown) => listener.onActorTimerFailed?.(type, key, thrown),
      onProblem: (problem) => listener.onActorProblem?.(problem),
      reference: (definition, key) => actors?.reference(definition, key),
      privacy,
      gate: new ActorGate({
        self: this.#settings.self,
        clock,
        inboundPolicies,
        callerOf: (peer, workload) => callers.identify(peer, workload),
      }),
    });
  }

  #createDirectory(seams: NodeSeams<Instance>): Directory {
    const { self, epoch, nonce, region, checkCertificate, directory } = this.#settings;
    const { signer, verifier, reader } = seams;
    return new Directory({
      self,
      epoch,
      nonce,
      signer,
      verifier,
      checkCertificate,
      config: { ...DIRECTORY_DEFAULTS, region, ...directory },
      random: seams.random.fork("directory"),
      memberState: (peer) => this.control.memberState(peer),
      ...(reader === undefined ? {} : { reader }),
    });
  }
}

function instanceEntryOf({
  service,
  id,
  protocol,
  ports,
  host,
  port,
}: ExternalHost): InstanceEntry {
  const [namespace = "", name = ""] = service.split("/");
  const address = `${host}:${port}`;
  return { namespace, name, id, protocol, ports, address, version: "", weight: 1, tags: {} };
}
