/**
 * A data thread: listens for applications and for other agents, and serves their requests with a data path of
 * its own. The main thread tells it about the mesh, and answers the calls of peers that concern actors or the
 * mesh itself. While the main thread is busy, requests continue.
 */

import { ONE_WAY } from "../../core/link/config.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import { releaseRecord } from "../../core/router/draft-record.ts";
import type { Clock, Timer } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import { DataNode } from "../../node/data-node.ts";
import { PublishedPortions } from "../../policies/limits/thread-portions.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import { duplicateDescriptor } from "../../transport/duplicate-descriptor.ts";
import { systemRandom } from "../../transport/entropy.ts";
import type { RunningLinkTransport } from "../../transport/link/link-transport.ts";
import { flushAtTurnEnd } from "../../transport/loop/turn-end.ts";
import type { AgentConfig } from "../config/config.ts";
import { Workloads } from "../identity/workloads.ts";
import { CapturedTargets } from "../listeners/captured-targets.ts";
import { GatewayListeners } from "../listeners/gateway-listeners.ts";
import {
  openListener,
  redactEvent,
  type ServiceFront,
  type ServiceListener,
} from "../listeners/service-listener.ts";
import { Upstreams } from "../listeners/upstreams.ts";
import { keyHasher } from "../telemetry/key-hash.ts";
import { ForwardedCalls } from "./forwarded-calls.ts";
import { ForwardedSockets } from "./forwarded-sockets.ts";
import { LocalInstances } from "./local-instances.ts";
import type {
  DataEvent,
  ListenerData,
  Step,
  ThreadSetup,
  ThreadState,
  ThreadUpdate,
  ToData,
  ToMain,
} from "./messages.ts";
import { type Failure, failureOf } from "./messages.ts";
import { Outbox } from "./outbox.ts";
import { applyPolicies } from "./policy-changes.ts";
import { MemoryNumbers } from "./shared-memory.ts";
import type { ThreadTrust } from "./thread-trust.ts";
import { applyChanges, emptyView } from "./view-changes.ts";

const STATE_MS = 1_000;
/** While the agent leaves, the main thread waits for the last requests. */
const LEAVING_STATE_MS = 20;

export interface DataThreadOptions {
  readonly setup: ThreadSetup;
  readonly clock: Clock;
  readonly trust: ThreadTrust;
  readonly links: RunningLinkTransport;
  readonly post: (message: ToMain) => void;
}

export class DataThread {
  readonly #options: DataThreadOptions;
  readonly #instances = new LocalInstances();
  readonly #captured = new CapturedTargets();
  readonly #outbox: Outbox;
  readonly #calls: ForwardedCalls;
  readonly #sockets: ForwardedSockets;
  readonly #node: DataNode<LocalInstance>;
  readonly #upstreams: Upstreams;
  readonly #gateways: GatewayListeners;
  readonly #opened = Promise.withResolvers<void>();
  #view;
  #policies: readonly PolicyDocument[] = [];
  #egress: AgentConfig["egress"] = "deny";
  #workloads = workloadsWith({});
  /** For applications. */
  readonly #listeners = new Map<number, ServiceListener>();
  /** While the agent leaves: counts the requests of applications that had begun before. */
  #remaining: (() => number) | undefined;
  #stateTimer: Timer | undefined;
  #reported = "";

  constructor(options: DataThreadOptions) {
    this.#options = options;
    const { setup, clock, post, trust } = options;
    this.#view = emptyView(setup.self);
    const reader = { id: setup.self, secretKey: setup.privateKey };
    this.#gateways = new GatewayListeners(reader);
    this.#outbox = new Outbox(post, clock);
    this.#calls = new ForwardedCalls(post, (peer) => this.#node.links.certificateOf(peer));
    this.#sockets = new ForwardedSockets(post);
    const instances = {
      registrations: this.#instances,
      maintenance: this.#instances,
      routing: () => this.#node.routing,
      pods: () => this.#node.network,
      openCallerSocket: this.#sockets.open,
    };
    this.#upstreams = new Upstreams(reader, clock, instances, {
      add: (attempt, ms) => this.#outbox.addServed(attempt, ms),
    });
    this.#node = this.#createNode(trust.certificate);
    for (const message of setup.updates) this.#learn(message);
  }

  /** Listens for applications. */
  async listen({ listener, address, name, target, descriptor }: ListenerData): Promise<void> {
    const place = parseHostPort(address);
    if (place === undefined) return;
    // A thread that ends closes its descriptors, and the others must keep theirs.
    const proxyDescriptor = descriptor === undefined ? undefined : duplicateDescriptor(descriptor);
    const opened = await openListener({ ...this.#front(), proxyDescriptor }, place, name, target);
    this.#listeners.set(listener, opened);
  }

  async handle(message: ToData): Promise<void> {
    if (!("id" in message)) {
      this.#learn(message);
      return;
    }
    let failure: Failure | undefined;
    try {
      await this.#take(message);
    } catch (error) {
      failure = failureOf(error);
      // The main thread deals with a port that cannot be opened; anything else is a bug.
      if (message.kind !== "listen") throw error;
    } finally {
      this.#options.post({ kind: "done", id: message.id, failure });
    }
  }

  #learn(message: ThreadUpdate): void {
    const { trust, links } = this.#options;
    switch (message.kind) {
      case "view":
        this.#view = applyChanges(this.#view, message.change);
        return;
      case "policies":
        this.#policies = applyPolicies(this.#policies, message.change);
        this.#node.compile(this.#policies);
        void this.#gateways.update(this.#policies, trust.certificate);
        return;
      case "instances":
        this.#instances.replace(message.instances);
        this.#node.gate.connections.review();
        return;
      case "trust":
        if (trust.replace(message.trust)) links.renewCertificate(trust.certificate);
        this.#node.certificate = trust.certificate;
        links.recheck();
        void this.#gateways.update(this.#policies, trust.certificate);
        return;
      case "captureTargets":
      case "captureNames":
        this.#captured.learn(message);
        return;
      case "egress":
        this.#egress = message.egress;
        return;
      case "network":
        this.#node.setNetwork(message.state);
        return;
      case "workloads":
        this.#workloads = workloadsWith(message.passwords);
        return;
      case "gone":
        this.#calls.forget(message.peer);
        if (message.isDead) this.#node.links.failPeer(message.peer, "its agent was declared dead");
        else this.#node.links.closePeer(message.peer, "its agent left the mesh");
        return;
      case "callerSocket":
        this.#sockets.onAnswer(message);
        return;
      case "answer":
        this.#calls.onAnswer(message);
    }
  }

  /** Tells the main thread what this one is doing, now and whenever that has changed. */
  reportState(): void {
    const { clock, post } = this.#options;
    this.#stateTimer?.cancel();
    const state = this.#state();
    const text = JSON.stringify(state);
    if (text !== this.#reported) post({ kind: "state", state });
    this.#reported = text;
    const pauseMs = this.#remaining === undefined ? STATE_MS : LEAVING_STATE_MS;
    const next = (clock.now() + pauseMs) as Millis;
    this.#stateTimer = clock.at(next, () => this.reportState());
  }

  #state(): ThreadState {
    const { gate, isInboundIdle } = this.#node;
    return {
      ...this.#node.snapshot(),
      served: gate.inFlight,
      remaining: this.#remaining?.() ?? 0,
      isInboundIdle,
    };
  }

  async #take(step: Step): Promise<void> {
    const { gate, links, requests } = this.#node;
    switch (step.kind) {
      case "settle":
        this.#outbox.flush();
        return;
      case "open":
        this.#opened.resolve();
        return;
      case "refuse":
        this.#remaining = requests.remaining();
        gate.drain();
        // The main thread must not take the state of a moment ago for that of an idle thread.
        this.reportState();
        return;
      case "depart":
        await new Promise<void>((told) => links.drain(this.#options.clock.now(), told));
        return;
      case "listen":
        await this.listen(step);
        return;
      case "retire":
        this.#listeners.get(step.listener)?.retire();
        return;
      case "stopListening":
        await this.#listeners.get(step.listener)?.stopListening();
        return;
      case "drain":
      case "close":
        await this.#listeners.get(step.listener)?.[step.kind]();
        this.#listeners.delete(step.listener);
        return;
      case "stop":
        links.stop();
        this.#upstreams.close();
        await this.#options.links.close();
        this.#outbox.flush();
    }
  }

  #front(): ServiceFront {
    return {
      requests: this.#node.requests,
      report: (event) =>
        this.#report({ kind: "listener", event: redactEvent(event, this.#node.privacy) }),
      opened: this.#opened.promise,
      isOwn: (socket) => this.#upstreams.owns(socket),
      view: () => this.#view,
      userOf: (authorization) => this.#workloads.identify(authorization),
      gateways: this.#gateways,
      captured: this.#captured,
      kubernetesNames: this.#options.setup.kubernetesNames,
      isShared: this.#options.setup.isShared,
      allowedHosts: this.#options.setup.allowedHosts,
      trustedProxies: this.#options.setup.trustedProxies,
    };
  }

  #createNode(certificate: Uint8Array): DataNode<LocalInstance> {
    const { setup, clock, links } = this.#options;
    const { self, namespace, sampledShare, propagation, memory, thread } = setup;
    const shared = new MemoryNumbers(memory, thread);
    return new DataNode<LocalInstance>({
      settings: {
        self,
        certificate,
        namespace,
        hashKey: keyHasher(setup.privateKey),
        sampledShare,
        propagation,
        drainTimeoutMs: setup.drainTimeoutMs,
        egress: () => this.#egress,
      },
      clock,
      random: systemRandom(),
      links,
      linkConfig: { features: ONE_WAY },
      flushSoon: flushAtTurnEnd,
      exchange: new PublishedPortions(shared, clock),
      shared,
      view: () => this.#view,
      findInstance: (service, id) => this.#upstreams.find(service, id),
      healthOf: (service, id) => this.#instances.healthOf(service, id),
      serve: (gate) => this.#upstreams.serve(gate),
      onCall: (...call) => this.#calls.onCall(...call),
      listener: {
        onRecord: (record) => {
          if (this.#outbox.addRecord(record)) releaseRecord(record);
        },
        onLinkEvent: (event) => this.#report({ kind: "link", event }),
        onAccess: (report) => this.#outbox.addAccess(report),
        onCaller: (service, caller) => this.#report({ kind: "caller", service, caller }),
        onForeignClaim: (peer, workload) => this.#report({ kind: "claim", peer, workload }),
        onBreaker: (instance, state) => this.#report({ kind: "breaker", instance, state }),
      },
    });
  }

  #report(event: DataEvent): void {
    this.#options.post({ kind: "event", event });
  }
}

/** Only identifies users: workloads are added and removed in the main thread. */
function workloadsWith(passwords: Readonly<Record<string, string>>): Workloads {
  const state = { workloads: () => ({ ...passwords }), putWorkloads: async () => {} };
  return new Workloads({ state, refuseForeign: () => {} });
}
