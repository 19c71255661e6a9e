/**
 * The session of one program at /v1/actors: routes its calls, and delivers calls to the actors it
 * hosts.
 */

import type { Logger } from "pino";
import type { WebSocket } from "ws";
import type { Actors } from "../../core/actors/actors.ts";
import type { ActorCall, CallTarget } from "../../core/actors/call.ts";
import type { Marks } from "../../core/actors/copies/marks.ts";
import { actorTypeOf, parseActorType } from "../../core/actors/definition.ts";
import { hostTags, type Storage, TRACING_TAGS } from "../../core/actors/host-tags.ts";
import type { ActorBackend, Hosting } from "../../core/actors/hostings.ts";
import { checkHttpMethods, httpTags } from "../../core/actors/http/methods.ts";
import { callPayload } from "../../core/actors/payload.ts";
import { readVitals } from "../../core/actors/vitals.ts";
import { ANSWER_NOT_OWNER, GRACE_MS } from "../../core/actors/wire.ts";
import { encode } from "../../core/codec.ts";
import { GrapevineError } from "../../core/errors.ts";
import { ACTIVATIONS_MAX, ACTOR_HOSTINGS_PER_AGENT_MAX } from "../../core/limits.ts";
import type { CallDone } from "../../core/link/calls.ts";
import { isLabel } from "../../core/names.ts";
import type { Clock } from "../../core/seams.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { ActorSocket, FRAME, type SocketListener } from "../actors/actor-socket.ts";
import type { Messages } from "../actors/direct-messages.ts";
import { remoteMarks } from "../actors/marks.ts";

export interface ActorSessionOptions {
  readonly actors: Actors;
  readonly clock: Clock;
  readonly agentName: string;
  readonly log: Logger;
  /** In development mode, programs create a store that is missing. */
  readonly isDev?: boolean;
  /** Resolves once this agent knows the mesh: until then it would claim to own every actor. */
  readonly joined: Promise<unknown>;
}

const POLICY_VIOLATION = 1008;
const STORE_IDENTITY = /^[\w@.-]{1,64}$/;
const NO_KEYS: ReadonlyMap<string, number> = new Map();

export class ActorSession implements ActorBackend, SocketListener {
  readonly #client: WebSocket;
  readonly #workload: string;
  readonly #options: ActorSessionOptions;
  readonly #socket: ActorSocket;
  #hostings: readonly Hosting[] = [];
  /** Keys that may be active in the program, by type, with their numbers of pending calls. */
  readonly #keys = new Map<ServiceKey, Map<string, number>>();
  #keyCount = 0;
  #isOver = false;
  /** The program speaks ACTOR_PROTOCOL. */
  #isCurrent = false;
  #readsTraces = false;
  readonly report: SocketListener["report"];

  /** `workload`: the workload on whose behalf the program calls; "" if it names none. */
  constructor(
    client: WebSocket,
    messages: Messages,
    options: ActorSessionOptions,
    workload: string,
  ) {
    this.#client = client;
    this.#workload = workload;
    this.#options = options;
    this.report = options.actors.report;
    this.#socket = new ActorSocket(messages, options.clock, this, 0);
  }

  get isHosting(): boolean {
    return this.#hostings.length > 0;
  }

  /** The connection is closed: other hosts take over its actors. */
  end(): void {
    this.#isOver = true;
    const types = this.#hostings.map(({ service }) => actorTypeOf(service));
    this.#keys.clear();
    for (const hosting of this.#hostings) this.#options.actors.hostings.remove(hosting);
    this.#socket.end("the process that hosts the actor has disconnected");
    if (types.length > 0) this.#options.log.info({ types }, "actor host disconnected");
  }

  /** ActorBackend. */

  deliver(call: ActorCall): void {
    const { target } = call;
    const now = this.#options.clock.now();
    if (this.#isOver) {
      this.#options.actors.router.rehome(call, this);
      return;
    }
    const payload = callPayload(call, now, this.#isCurrent, false, this.#readsTraces);
    if (payload instanceof GrapevineError) {
      call.fail(payload);
      return;
    }
    if (!this.#countCall(target, 1)) {
      const what = `${this.#keyCount} actors are active in one process, which is the limit`;
      call.fail(new GrapevineError("overloaded", what));
      return;
    }
    this.#socket.call(payload, call.dueAt - now, (error, reply) => {
      this.#countCall(target, -1);
      if (error?.short === "state_too_new") this.#options.actors.router.onOutdated(call, error);
      else if (error !== undefined) call.fail(error);
      else if (reply === undefined || reply[0] === ANSWER_NOT_OWNER) {
        this.#options.actors.router.rehome(call, this);
      } else call.answer(reply);
    });
  }

  has(service: ServiceKey, key: string): boolean {
    return this.#keys.get(service)?.has(key) === true;
  }

  release(service: ServiceKey, key: string, done: () => void): void {
    const over = () => {
      this.#forget(service, key);
      done();
    };
    if (this.#isOver || !this.has(service, key)) {
      over();
      return;
    }
    // The answer comes after the running turn and the onStop hooks, which may take long.
    this.#socket.request(FRAME.release, [actorTypeOf(service), key]).then(over, () => {
      this.release(service, key, done);
    });
  }

  keys(service: ServiceKey): Iterable<string> {
    return (this.#keys.get(service) ?? NO_KEYS).keys();
  }

  count(service: ServiceKey): number {
    return this.#keys.get(service)?.size ?? 0;
  }

  /** SocketListener. */

  onCall(call: ActorCall): void {
    call.workload = this.#workload;
    this.#options.actors.router.call(call);
  }

  onFrame(type: number, body: unknown, respond: CallDone): void {
    if (type === FRAME.host) void this.#options.joined.then(() => this.#onHost(body, respond));
    else if (type === FRAME.withdraw) {
      for (const hosting of this.#hostings) this.#options.actors.hostings.retire(hosting);
      respond(undefined, encode(null));
    } else if (type === FRAME.passivated) this.#onPassivated(body);
    else if (type === FRAME.vitals) this.#onVitals(body);
    else respond(new GrapevineError("unsupported", `unknown frame type ${type}`), undefined);
  }

  onViolation(rule: string): void {
    this.#options.log.warn(`closed an actor connection: ${rule}`);
    this.#client.close(POLICY_VIOLATION, rule);
    this.#client.terminate();
  }

  #onHost(body: unknown, respond: CallDone): void {
    if (this.#isOver) return;
    const { actors, agentName } = this.#options;
    const { mark, storage, instance } = isRecord(body) ? body : {};
    const marks = remoteMarks(this.#socket, mark);
    if (marks === undefined) {
      this.#admit(body, undefined, respond);
      return;
    }
    const { services, store } = readDurableTypes(storage);
    const isNamed = typeof instance === "string" && isLabel(instance);
    const id = isNamed ? instance : actors.hostings.freeId(agentName, services);
    actors.copyChecks.admit({ id, store, marks, services }, (refusal) => {
      if (refusal !== undefined) respond(refusal, undefined);
      else if (!this.#isOver) this.#admit(body, marks, respond);
    });
  }

  #admit(body: unknown, marks: Marks | undefined, respond: CallDone): void {
    try {
      respond(undefined, encode(this.#host(body, marks)));
    } catch (error) {
      if (!(error instanceof GrapevineError)) throw error;
      respond(error, undefined);
    }
  }

  #host(body: unknown, marks: Marks | undefined): { readonly instance: string } {
    const { actors, agentName, log } = this.#options;
    const {
      types,
      instance: wanted,
      pid,
      eager: given,
      protocol,
      storage,
      http,
      traces,
    } = isRecord(body) ? body : {};
    const eager: readonly unknown[] = Array.isArray(given) ? given : [];
    if (!Array.isArray(types) || types.length > ACTOR_HOSTINGS_PER_AGENT_MAX) {
      throw new GrapevineError("invalid_argument", "types must be a list of actor types");
    }
    if (this.#hostings.length > 0) {
      throw new GrapevineError("conflict", "this connection already hosts actors");
    }
    const services = types.map((type) => {
      const service = typeof type === "string" ? parseActorType(type) : undefined;
      if (service !== undefined) return service;
      throw new GrapevineError("invalid_argument", `${JSON.stringify(type)} is not an actor type`);
    });
    if (wanted !== undefined && (typeof wanted !== "string" || !isLabel(wanted))) {
      throw new GrapevineError("invalid_argument", "instance is not a DNS label");
    }
    const instance = wanted ?? actors.hostings.freeId(agentName, services);
    const address = typeof pid === "number" && Number.isSafeInteger(pid) ? `pid ${pid}` : "";
    const hostings: Hosting[] = [];
    this.#isCurrent = typeof protocol === "number";
    this.#readsTraces = traces === true;
    // As over links, calls to earlier hosts end exactly at their deadline.
    this.#socket.graceMs = this.#isCurrent ? GRACE_MS.host : 0;
    try {
      for (const service of services) {
        const rebalance = eager.includes(actorTypeOf(service)) ? "eager" : "idle";
        const stored = readStorage(storage, actorTypeOf(service));
        const tags = {
          ...hostTags(this.#isCurrent, stored),
          ...httpTags(readHttp(http, actorTypeOf(service))),
          ...(this.#readsTraces ? TRACING_TAGS : {}),
        };
        const choice = { service, id: instance, address, backend: this, rebalance, tags } as const;
        hostings.push(actors.hostings.add({ ...choice, marks: stored && marks }));
      }
    } catch (error) {
      for (const hosting of hostings) actors.hostings.remove(hosting);
      throw error;
    }
    this.#hostings = hostings;
    log.info({ types, instance }, "actor host connected");
    return { instance };
  }

  #onVitals(body: unknown): void {
    const [first] = this.#hostings;
    const own = readVitals(body).filter(({ type }) =>
      this.#hostings.some(({ service }) => service === parseActorType(type)),
    );
    if (first !== undefined) this.#options.actors.onVitals?.(first.entry.id, own);
  }

  #onPassivated(body: unknown): void {
    const [type, key] = Array.isArray(body) ? (body as unknown[]) : [];
    const service = typeof type === "string" ? parseActorType(type) : undefined;
    if (service === undefined || typeof key !== "string") return;
    // A call that crossed this message on the wire activates the actor again.
    if (this.#keys.get(service)?.get(key) === 0) this.#forget(service, key);
  }

  /**
   * Adjusts the number of pending calls of an actor; false if the program is at its limit of
   * actors.
   */
  #countCall({ service, key }: CallTarget, by: 1 | -1): boolean {
    let keys = this.#keys.get(service);
    const count = keys?.get(key);
    if (count === undefined) {
      if (by < 0) return true;
      if (this.#keyCount >= ACTIVATIONS_MAX) return false;
      this.#keyCount += 1;
    }
    if (keys === undefined) {
      keys = new Map();
      this.#keys.set(service, keys);
    }
    keys.set(key, (count ?? 0) + by);
    return true;
  }

  #forget(service: ServiceKey, key: string): void {
    if (this.#keys.get(service)?.delete(key) === true) this.#keyCount -= 1;
  }
}

/** `storage` lists the durable types of a program, as [type, store, version]. */
function readStorage(storage: unknown, type: string): Storage | undefined {
  const rows: readonly unknown[] = Array.isArray(storage) ? storage : [];
  const row = rows.find((each): each is unknown[] => Array.isArray(each) && each[0] === type);
  if (row === undefined) return undefined;
  const [, store, version] = row;
  if (typeof store === "string" && STORE_IDENTITY.test(store) && Number.isSafeInteger(version)) {
    return { store, version: version as number };
  }
  throw new GrapevineError("invalid_argument", `the store or version of ${type} is malformed`);
}

/** All of them share one store. What is malformed is left to `readStorage`. */
function readDurableTypes(storage: unknown) {
  const rows: unknown[][] = Array.isArray(storage) ? storage.filter(Array.isArray) : [];
  const services = rows
    .slice(0, ACTOR_HOSTINGS_PER_AGENT_MAX)
    .flatMap(([type]) => (typeof type === "string" ? parseActorType(type) : undefined) ?? []);
  const store = rows[0]?.[1];
  return { services, store: typeof store === "string" ? store : undefined };
}

/** `http` lists the types that have methods for HTTP, as [type, methods]. */
function readHttp(http: unknown, type: string): readonly string[] {
  const rows: readonly unknown[] = Array.isArray(http) ? http : [];
  const row = rows.find((each): each is unknown[] => Array.isArray(each) && each[0] === type);
  return row === undefined ? [] : checkHttpMethods(type, row[1]);
}
