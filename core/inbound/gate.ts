/**
 * Admits requests to the instances registered with this agent. What cannot be served is refused
 * before anything runs, so that the caller may try another instance (`executed: "no"`). The gate
 * counts the requests in flight and reports when the last one has ended, which is what a draining
 * agent waits for.
 */

import { assert } from "../assert.ts";
import { ObjectPool } from "../collections/object-pool.ts";
import { GrapevineError } from "../errors.ts";
import { head as parsed } from "../http/head.ts";
import {
  DRAIN_TIMEOUT_MS,
  IDLE_STREAMS_MAX,
  INBOUND_IN_FLIGHT_MAX,
  INBOUND_PER_INSTANCE_MAX,
} from "../limits.ts";
import { parseServiceName, serviceKey } from "../names.ts";
import { type CallChains, chainOf } from "../router/call-chains.ts";
import type { Clock } from "../seams.ts";
import { FLAG_GIVEN_UP } from "../stream/frames.ts";
import type { Addressed } from "../stream/opening-extension.ts";
import { readTraceId } from "../trace.ts";
import type { NodeId, ServiceKey } from "../types.ts";
import type { LocalInstance } from "../view.ts";
import {
  type InboundAttempt,
  type InboundAttemptOwner,
  InboundAttemptRow,
  type Load,
} from "./inbound-attempt.ts";
import { type ArrivedHead, InboundPolicies } from "./inbound-policy.ts";
import { type Lapse, type OpenConnection, OpenConnections } from "./open-connections.ts";

export interface GateOptions<Instance extends LocalInstance> {
  /** This node. Its own requests are admitted even while it drains, and are not waited for. */
  readonly self: NodeId;
  readonly clock: Clock;
  /** The instance as currently registered with this agent. */
  find(service: ServiceKey, id: string): Instance | undefined;
  /** Called once, after `drain`, when no request from a peer is in flight. */
  onIdle(): void;
  /** They check every attempt before it reaches its instance. */
  readonly inboundPolicies?: InboundPolicies;
  /** Who calls, as far as the certificate of `peer` lets it speak for the workload. */
  readonly callerOf?: (peer: NodeId, workload: string) => string;
  /** Whether the certificate of `peer` permits the Gateway "NAMESPACE/NAME". */
  readonly servesGateway?: (peer: NodeId, gateway: string) => boolean;
  readonly chains?: CallChains;
  /** Why an open connection must end, apart from policies and a change of its target. */
  readonly lapseOf?: (connection: OpenConnection, isRegistered: boolean) => Lapse | undefined;
  /** How long it may then stay. Default DRAIN_TIMEOUT_MS. */
  readonly drainTimeoutMs?: number | undefined;
  /** Default INBOUND_IN_FLIGHT_MAX and INBOUND_PER_INSTANCE_MAX. */
  readonly inFlightMax?: number;
  readonly perInstanceMax?: number;
}

/** The instance that an attempt is for. */
export interface Wanted {
  /** "NAMESPACE/NAME" */
  readonly service: string;
  readonly instance: string;
  readonly port: number;
  /** The workload that calls, as its agent says; "" if that one does not know. */
  readonly workload: string;
  /** Undefined without a deadline. */
  readonly deadlineLeftMs: number | undefined;
}

/** Follows the attempts that a gate admits. A row is only valid during the call. */
export interface GateWatcher<Instance> {
  onEnter?(attempt: Readonly<InboundAttemptRow<Instance>>): void;
  onIdle?(attempt: Readonly<InboundAttemptRow<Instance>>): void;
  onEnd(attempt: Readonly<InboundAttemptRow<Instance>>): void;
}

/** What serving requests takes of a gate. */
export type Entrance<Instance extends LocalInstance> = Pick<
  Gate<Instance>,
  | "connections"
  | "find"
  | "registered"
  | "lapseOf"
  | "callerOf"
  | "servesGateway"
  | "admit"
  | "watch"
>;

const SERVER_ERROR = 500;
const NONE: readonly never[] = [];

export class Gate<Instance extends LocalInstance> {
  readonly connections: OpenConnections;
  readonly #options: GateOptions<Instance>;
  readonly #inFlightMax: number;
  readonly #perInstanceMax: number;
  /** Of instances that are not idle. */
  readonly #loads = new Map<string, Load>();
  readonly #loadOf = new WeakMap<Instance, Load>();
  /** Attempts in flight, by the services other than their instance's that their callers addressed. */
  readonly #addressed = new Map<ServiceKey, number>();
  readonly #inboundPolicies: InboundPolicies;
  readonly #watchers: GateWatcher<Instance>[] = [];
  readonly #spares = new ObjectPool<InboundAttemptRow<Instance>>();
  readonly #owner: InboundAttemptOwner<Instance> = {
    onAnswered: (attempt) => this.#onAnswered(attempt),
    onIdle: (attempt, isSending) => this.#onIdle(attempt, isSending),
    onEnd: (attempt) => this.#onEnd(attempt),
  };
  #inFlight = 0;
  #idleStreams = 0;
  #ofPeers = 0;
  #isDraining = false;
  #isIdleTold = false;

  constructor(options: GateOptions<Instance>) {
    this.#options = options;
    this.connections = new OpenConnections(
      options.clock,
      options.drainTimeoutMs ?? DRAIN_TIMEOUT_MS,
    );
    this.#inboundPolicies = options.inboundPolicies ?? new InboundPolicies([]);
    this.#inFlightMax = options.inFlightMax ?? INBOUND_IN_FLIGHT_MAX;
    this.#perInstanceMax = options.perInstanceMax ?? INBOUND_PER_INSTANCE_MAX;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  watch(watcher: GateWatcher<Instance>): void {
    this.#watchers.push(watcher);
  }

  /** Attempts in flight at one instance. */
  inFlightAt(service: ServiceKey, id: string): number {
    return this.#loads.get(instanceKey({ service, id }))?.running ?? 0;
  }

  /** Those of them that are idle streams. */
  idleAt(service: ServiceKey, id: string): number {
    return this.#loads.get(instanceKey({ service, id }))?.idle ?? 0;
  }

  /** Attempts in flight that a route or a selector of the service has led to other instances. */
  inFlightThrough(service: ServiceKey): number {
    return this.#addressed.get(service) ?? 0;
  }

  /** Like `inFlightAt`, without making a key. */
  inFlightOf(instance: Instance): number {
    return this.#findLoad(instance).running;
  }

  /** Returns the instance that the attempt is for, or why it cannot serve it. */
  find(peer: NodeId, context: Wanted, kind: "http" | "tcp"): Instance | GrapevineError {
    if (this.#isDraining && peer !== this.#options.self) {
      return new GrapevineError("draining", "the agent of this instance is leaving the mesh");
    }
    const instance = this.#find(context);
    return misfit(instance, context, kind) ?? (instance as Instance);
  }

  /** The instance as it is registered now. */
  registered({ service, id }: LocalInstance): Instance | undefined {
    return this.#options.find(service, id);
  }

  lapseOf(connection: OpenConnection, isRegistered: boolean): Lapse | undefined {
    return this.#options.lapseOf?.(connection, isRegistered);
  }

  /** Who calls, as a SPIFFE id; "" if nothing tells. */
  callerOf(peer: NodeId, workload: string): string {
    return this.#options.callerOf?.(peer, workload) ?? "";
  }

  servesGateway(peer: NodeId, gateway: string): boolean {
    return this.#options.servesGateway?.(peer, gateway) === true;
  }

  /** Lets an attempt at an instance in, or returns why it is refused. */
  admit(
    peer: NodeId,
    instance: Instance,
    port: number,
    head: ArrivedHead,
    caller: string,
    addressed: readonly Addressed[] = NONE,
    pod = "",
  ): InboundAttempt | GrapevineError {
    // First, because policies count what they let in.
    const load = this.#findLoad(instance);
    const overload = this.#overload(instance, load.running - load.idle);
    if (overload !== undefined) return overload;
    const now = this.#options.clock.now();
    const attempt = this.#spares.take() ?? new InboundAttemptRow(this.#owner, instance);
    attempt.registered = instance;
    attempt.service = instance.service;
    attempt.instance = instance.id;
    attempt.port = port;
    attempt.peer = peer;
    attempt.caller = caller;
    attempt.head = head;
    attempt.addressed = addressed;
    attempt.pod = pod;
    attempt.startedAt = now;
    attempt.status = 0;
    attempt.isIdle = attempt.isStreaming = false;
    readTraceId(head.kind === "http" ? parsed.traceparent : 0, attempt.trace);
    attempt.isChecked = addressed.length > 0 || this.#inboundPolicies.selects(attempt.service);
    const refusal = attempt.isChecked ? this.#inboundPolicies.check(attempt, now) : undefined;
    if (refusal !== undefined) return refusal;
    attempt.pacer = attempt.isChecked ? this.#inboundPolicies.pacerOf(attempt) : undefined;
    attempt.load = load;
    this.#inFlight += 1;
    load.running += 1;
    if (addressed.length > 0) this.#countAddressed(addressed, 1);
    if (load.running === 1) this.#loads.set(load.key, load);
    if (peer !== this.#options.self) this.#ofPeers += 1;
    for (const watcher of this.#watchers) watcher.onEnter?.(attempt);
    return attempt;
  }

  #onAnswered(attempt: InboundAttemptRow<Instance>): number {
    const { chains, clock } = this.#options;
    assert(attempt.load !== undefined, "inbound: an attempt was answered after its end");
    if (attempt.isChecked) this.#inboundPolicies.onAnswered(attempt, clock.now());
    const chain = attempt.status < SERVER_ERROR ? 0 : chainOf(attempt.trace);
    return chain !== 0 && chains?.isGivenUp(chain, clock.now()) === true ? FLAG_GIVEN_UP : 0;
  }

  #onIdle(attempt: InboundAttemptRow<Instance>, isSending: boolean): void {
    if (attempt.load === undefined || this.#idleStreams >= IDLE_STREAMS_MAX) return;
    attempt.isIdle = true;
    attempt.load.idle += 1;
    this.#idleStreams += 1;
    for (const watcher of this.#watchers) watcher.onIdle?.(attempt);
    if (!attempt.isChecked || attempt.status !== 0 || !isSending) return;
    attempt.isStreaming = true;
    this.#inboundPolicies.onStreaming(attempt, this.#options.clock.now());
  }

  #onEnd(attempt: InboundAttemptRow<Instance>): void {
    const { load } = attempt;
    assert(load !== undefined, "inbound: an attempt has ended twice");
    attempt.load = undefined;
    load.running -= 1;
    if (attempt.isIdle) {
      load.idle -= 1;
      this.#idleStreams -= 1;
    }
    if (attempt.addressed.length > 0) this.#countAddressed(attempt.addressed, -1);
    if (load.running === 0) this.#loads.delete(load.key);
    this.#inFlight -= 1;
    if (attempt.peer !== this.#options.self) this.#ofPeers -= 1;
    if (this.#isDraining) this.#tellIfIdle();
    if (attempt.isChecked) this.#inboundPolicies.onEnd(attempt, this.#options.clock.now());
    for (const watcher of this.#watchers) watcher.onEnd(attempt);
    // An error may have interrupted code that still refers to the row.
    if (attempt.error === undefined) this.#spares.give(attempt);
  }

  #countAddressed(addressed: readonly Addressed[], change: number): void {
    for (const { service, isAccessOnly } of addressed) {
      if (isAccessOnly) continue;
      const count = this.inFlightThrough(service) + change;
      if (count === 0) this.#addressed.delete(service);
      else this.#addressed.set(service, count);
    }
  }

  /** Peers send full service names; other forms are only parsed if that finds nothing. */
  #find({ service, instance }: Wanted): Instance | undefined {
    const found = this.#options.find(service as ServiceKey, instance);
    if (found !== undefined) return found;
    const name = parseServiceName(service);
    return name && this.#options.find(serviceKey(name.namespace, name.name), instance);
  }

  #overload({ id, service }: Instance, running: number): GrapevineError | undefined {
    const active = this.#inFlight - this.#idleStreams;
    if (running < this.#perInstanceMax && active < this.#inFlightMax) return undefined;
    const what = `instance ${id} of ${service}`;
    if (running >= this.#perInstanceMax) {
      return new GrapevineError("overloaded", `${what} has ${running} requests in flight`);
    }
    const sum = `${active} requests in flight`;
    return new GrapevineError("overloaded", `the agent of ${what} has ${sum}, its limit`);
  }

  #findLoad(instance: Instance): Load {
    const known = this.#loadOf.get(instance);
    if (known !== undefined) return known;
    const key = instanceKey(instance);
    // An instance that is registered again is another object, and its requests go on.
    const load = this.#loads.get(key) ?? { key, running: 0, idle: 0 };
    this.#loadOf.set(instance, load);
    return load;
  }

  /** Refuses new requests from peers. `onIdle` follows once those in flight have ended. */
  drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    const { clock } = this.#options;
    clock.at(clock.now(), () => this.#tellIfIdle());
  }

  #tellIfIdle(): void {
    if (this.#ofPeers > 0 || this.#isIdleTold) return;
    this.#isIdleTold = true;
    this.#options.onIdle();
  }
}

/** Why the instance cannot serve the attempt, if it cannot. */
function misfit(
  instance: LocalInstance | undefined,
  { service, instance: id, port, deadlineLeftMs = 1 }: Wanted,
  kind: "http" | "tcp",
): GrapevineError | undefined {
  const isSpoken = kind === "tcp" || instance?.protocol !== "tcp";
  if (instance?.ports.includes(port) === true && isSpoken && deadlineLeftMs > 0) return undefined;
  const what = `instance ${id} of ${service}`;
  if (instance === undefined) {
    return new GrapevineError(
      "not_owner",
      `${what} is not registered on the agent that received the request`,
    );
  }
  if (!instance.ports.includes(port)) {
    const ports = instance.ports.join(", ");
    return new GrapevineError(
      "not_owner",
      `${what} does not offer port ${port}; it offers ${ports}`,
    );
  }
  if (!isSpoken) {
    return new GrapevineError("unsupported", `${what} is registered as tcp, not http`);
  }
  return new GrapevineError(
    "deadline_exceeded",
    `the request to ${what} arrived after its deadline`,
    { executed: "no" },
  );
}

function instanceKey({ service, id }: Pick<LocalInstance, "service" | "id">): string {
  return `${service}/${id}`;
}
