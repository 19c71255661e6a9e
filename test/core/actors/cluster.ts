/**
 * Nodes that host actors, connected by an in-memory network. Each has its own view, which a test
 * can make differ from the others, and every message takes a millisecond of virtual time.
 */
import { Actors } from "../../../core/actors/actors.ts";
import { CallTarget } from "../../../core/actors/call.ts";
import { type AnyActorDefinition, actorService } from "../../../core/actors/definition.ts";
import { ActorGate } from "../../../core/actors/gate.ts";
import { PromiseCall } from "../../../core/actors/promise-call.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { InboundPolicies, type InboundPolicy } from "../../../core/inbound/inbound-policy.ts";
import type { CallDone } from "../../../core/link/calls.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import { Services } from "../../../core/router/services.ts";
import type { Millis } from "../../../core/types.ts";
import type { InstanceView, MeshView } from "../../../core/view.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { instanceView, memberView, meshView, nodeId } from "../../agent/views.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const LATENCY_MS = 1;

const NEWS_MS = 250;

export class Cluster {
  readonly clock = new VirtualClock();
  readonly nodes = new Map<string, Node>();
  /** Pairs "a b" that cannot open a link, and nodes that are leaving at the link level. */
  readonly cut = new Set<string>();
  readonly draining = new Set<string>();
  /** Additional delays before a node reads its messages. */
  readonly lateMs = new Map<string, number>();
  /** Nodes whose process has been killed. */
  readonly dead = new Set<string>();
  /** Judge the calls that arrive at any node; to be set before the first call. */
  readonly policies: InboundPolicy[] = [];
  version = 1;
  /** By node, functions that fail the calls that it has not answered. */
  readonly #unanswered = new Map<string, Set<() => void>>();

  constructor(...names: readonly string[]) {
    for (const name of names) this.add(name);
  }

  add(name: string): void {
    this.nodes.set(name, new Node(name, this));
  }

  /** The types offered by the node have changed. */
  onChange(_name: string): void {}

  node(name: string): Node {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  /** Delivers a call from one node to another, and returns the response. */
  carry(from: string, to: string, payload: Uint8Array, deadlineMs: number, done: CallDone): void {
    const answer: CallDone = (error, reply) => this.#later(from, () => done(error, reply));
    this.#later(to, () => {
      const refusal = this.#refusal(from, to);
      if (refusal !== undefined) done(refusal, undefined);
      else
        this.node(to).actors.peerCalls.onCall(
          nodeId(from),
          payload,
          deadlineMs,
          this.#reply(to, answer),
        );
    });
  }

  kill(name: string): void {
    this.dead.add(name);
    for (const fail of this.#unanswered.get(name) ?? []) fail();
    this.#unanswered.delete(name);
    this.node(name).actors.stop();
  }

  #refusal(from: string, to: string): GrapevineError | undefined {
    if (this.cut.has(`${from} ${to}`) || this.dead.has(to)) {
      return new GrapevineError("unreachable", `no link to ${to}`);
    }
    return this.draining.has(to) ? new GrapevineError("draining", `${to} is leaving`) : undefined;
  }

  /** Responds once, with an error if the process ends first. */
  #reply(of: string, answer: CallDone): CallDone {
    const open = this.#unanswered.get(of) ?? new Set();
    this.#unanswered.set(of, open);
    const fail = () => answer(new GrapevineError("link_reset", `${of} was killed`), undefined);
    open.add(fail);
    return (error, reply) => {
      if (open.delete(fail) && !this.dead.has(of)) answer(error, reply);
    };
  }

  #later(to: string, callback: () => void): void {
    const latencyMs = LATENCY_MS + (this.lateMs.get(to) ?? 0);
    this.clock.at((this.clock.now() + latencyMs) as Millis, callback);
  }

  /**
   * Hosts the types on the named nodes, updates all views, and waits until they accept new actors.
   */
  async host(
    definitions: readonly AnyActorDefinition[],
    ...names: readonly string[]
  ): Promise<void> {
    for (const name of names) this.node(name).actors.host(definitions, name, "");
    this.agree();
    await this.clock.pass(NEWS_MS);
  }

  /** Gives all nodes, or the named ones, the same complete view. */
  agree(
    options: {
      seenBy?: readonly string[];
      leaving?: readonly string[];
      gone?: readonly string[];
    } = {},
  ) {
    const { leaving = [], gone = [] } = options;
    const present = [...this.nodes.values()].filter(({ name }) => !gone.includes(name));
    const instances: InstanceView[] = present.flatMap(({ name, actors }) =>
      actors.hostings.entries().map((entry) =>
        instanceView(entry.name, entry.id, name, {
          protocol: "actor",
          ports: [],
          tags: entry.tags,
        }),
      ),
    );
    instances.sort((one, other) => (one.id < other.id ? -1 : 1));
    this.version += 1;
    for (const name of options.seenBy ?? this.nodes.keys()) {
      const members = [...this.nodes.keys()].map((each) =>
        memberView(each, {
          self: each === name,
          leaving: leaving.includes(each),
          link: each,
          state: gone.includes(each) ? "dead" : "alive",
        }),
      );
      this.node(name).see(meshView({ members, instances, version: this.version }));
    }
  }
}

class Node {
  readonly name: string;
  readonly actors: Actors;
  readonly records: DecisionRecord[] = [];
  readonly problems: GrapevineError[] = [];
  readonly timerFailures: string[] = [];
  /** Calls sent by this node. */
  sent = 0;
  view: MeshView;
  readonly #cluster: Cluster;

  constructor(name: string, cluster: Cluster) {
    this.name = name;
    this.#cluster = cluster;
    this.view = meshView({ members: [memberView(name, { self: true })] });
    const { clock } = cluster;
    const random = new SeededRandom(7);
    const policies = createRoutingPolicies(random);
    this.actors = new Actors({
      self: nodeId(name),
      clock,
      random,
      soon: queueMicrotask,
      later: setImmediate,
      view: () => this.view,
      services: new Services(policies),
      newsMs: NEWS_MS,
      classifyError: policies.classifyError,
      send: (_peer, address, payload, deadlineMs, done) => {
        this.sent += 1;
        cluster.carry(name, address, payload, deadlineMs, done);
      },
      onRecord: (record) => this.records.push(record),
      onChange: () => cluster.onChange(name),
      onTimerFailed: (type, key) => this.timerFailures.push(`${type}/${key}`),
      onProblem: (problem) => this.problems.push(problem),
      reference: (definition, key) => ({ definition, key }),
      gate: new ActorGate({
        self: nodeId(name),
        clock,
        inboundPolicies: new InboundPolicies(cluster.policies),
        callerOf: (peer) => `node ${peer}`,
      }),
    });
  }

  see(view: MeshView): void {
    this.view = view;
    this.actors.onView(view);
  }

  call(
    type: string,
    key: string,
    method: string,
    args: readonly unknown[] = [],
    options: { timeoutMs?: number; oneWay?: boolean } = {},
  ): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    promise.catch(() => undefined);
    const now = this.#cluster.clock.now();
    const target = new CallTarget(actorService(type), key);
    const due = now + (options.timeoutMs ?? 5_000);
    const oneWay = options.oneWay ?? false;
    const call = new PromiseCall(target, method, args, oneWay, due, resolve, reject);
    call.startedAt = now;
    this.actors.router.call(call);
    return promise;
  }
}
