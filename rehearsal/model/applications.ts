/**
 * The modelled applications. A worker spends the service's own time, makes its calls, and answers; it
 * does not notice that its caller has left. Every draw depends only on the request, so two runs with
 * one seed differ only by what was changed.
 */
import { actorTypeOf, defineActor } from "../../core/actors/definition.ts";
import { IdTable } from "../../core/collections/id-table.ts";
import { getOrCreate } from "../../core/collections/maps.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { RequestHead, ResponseHead } from "../../core/http/message.ts";
import { fieldValue, NO_FIELDS } from "../../core/http/syntax.ts";
import type { Exchange, ExchangeObserver } from "../../core/memory/exchange.ts";
import type { AttemptContext } from "../../core/memory/memory-instance.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { SimEvent } from "../../sim/engine/agenda.ts";
import { drawBelow, drawFloat, mix } from "../../sim/engine/draws.ts";
import type { SimAgent } from "../../sim/node/agent.ts";
import { Later } from "../../sim/node/later.ts";
import { inputError } from "../files/mesh-file.ts";
import { describeCycle } from "../files/mesh-rules.ts";
import type { Call, Mesh, Service } from "../mesh.ts";
import { ACTOR_METHOD, Calls, KEY_FIELD } from "./calls.ts";
import { Evidence, type Waits } from "./evidence.ts";
import { type Done, Flight } from "./flight.ts";
import { Instance, type Job, type Trouble } from "./instance.ts";
import { StandIns } from "./stand-ins.ts";

const head = (status: number, headers = NO_FIELDS): ResponseHead => ({
  status,
  reason: "",
  headers,
  body: 0,
});
const grpc = (status: string) =>
  head(200, ["Content-Type", "application/grpc", "grpc-status", status]);
const ANSWERS = {
  http: { good: head(200), bad: head(500) },
  grpc: { good: grpc("0"), bad: grpc("13") },
};
const REFUSED = new GrapevineError("upstream_refused", "the instance is down", { executed: "no" });
const RESET = new GrapevineError("upstream_reset", "the instance was killed");
/** Indexes of a request's draws. */
const DRAW = { error: 2, time: 3, calls: 16 };

/** What an instance does for one attempt. */
class Work implements Job, Exchange {
  readonly #applications: Applications;
  readonly #agent: SimAgent;
  readonly #service: Service;
  readonly #instance: Instance;
  readonly #flight: Flight | undefined;
  readonly #key: number;
  /** Undefined once the caller has left. An actor has a callback instead. */
  #answer: ExchangeObserver | Done | undefined;
  #step = 0;
  #pending = 0;
  #cause: string | undefined;
  #isAborted = false;

  constructor(
    applications: Applications,
    agent: SimAgent,
    service: Service,
    instance: string,
    key: number,
    answer: ExchangeObserver | Done,
  ) {
    this.#applications = applications;
    this.#agent = agent;
    this.#service = service;
    this.#instance = applications.instanceOf(agent, service, instance);
    this.#answer = answer;
    const flight = applications.flights.get(key);
    this.#flight = flight;
    this.#key = mix(key, flight === undefined ? -1 : flight.tries++);
    if (flight === undefined) return;
    flight.servedBy = service.name;
    flight.servedOn = agent.lane;
    flight.isQueued = !this.#instance.isHanging;
  }

  arrive(): this {
    if (this.#instance.isDown) this.#fail(REFUSED);
    else this.#instance.add(this);
    this.#applications.evidence.onLoad(this.#service, this.#instance.load);
    return this;
  }

  start(): void {
    const { timesUs } = this.#service;
    const us = timesUs[drawBelow(this.#key, DRAW.time, timesUs.length)] as number;
    if (this.#flight !== undefined) this.#flight.isQueued = false;
    after(this.#agent, Math.round(us * this.#instance.slowness), () => this.#next());
  }

  abort(): void {
    this.#isAborted = true;
    this.#fail(RESET);
  }

  cancel(): void {
    this.#answer = undefined;
  }

  writeBody(): boolean {
    return true;
  }

  endBody(): void {}
  pause(): void {}
  resume(): void {}

  #fail(error: GrapevineError): void {
    after(this.#agent, 0, () => {
      if (typeof this.#answer === "object") this.#answer.onError(error);
    });
  }

  #next(): void {
    if (this.#isAborted) return;
    const calls = this.#service.steps[this.#step];
    if (calls === undefined || this.#cause !== undefined) {
      this.#finish();
      return;
    }
    this.#step += 1;
    this.#pending = 1;
    const children: Flight[] = [];
    if (this.#flight !== undefined) this.#flight.children = children;
    for (let at = 0; at < calls.length; at += 1) {
      const call = calls[at] as Call;
      const key = mix(this.#key, DRAW.calls + call.number);
      const done: Done = (cause) => this.#onCalled(call.isOptional ? undefined : cause);
      for (let count = Math.floor(call.times + drawFloat(key, 0)); count > 0; count -= 1) {
        this.#pending += 1;
        children.push(
          this.#applications.call(this.#agent, call, mix(key, count), this.#flight, done),
        );
      }
    }
    this.#onCalled(undefined);
  }

  #onCalled(cause: string | undefined): void {
    this.#cause ??= cause;
    this.#pending -= 1;
    if (this.#pending === 0) this.#next();
  }

  #finish(): void {
    const { name, errors, protocol } = this.#service;
    const fails = drawFloat(this.#key, DRAW.error) < Math.max(errors, this.#instance.failing);
    const cause = this.#cause ?? (fails ? `${name}: its own errors` : undefined);
    if (this.#flight !== undefined && cause !== undefined) this.#flight.cause = cause;
    const answer = this.#answer;
    if (typeof answer === "function") answer(cause);
    else if (answer !== undefined && protocol !== "actor") {
      answer.onHead(cause === undefined ? ANSWERS[protocol].good : ANSWERS[protocol].bad);
      // The head may have made the agent cancel the attempt.
      if (this.#answer !== undefined) answer.onEnd(NO_FIELDS);
    }
    this.#instance.finish(this);
  }
}

function after({ fleet: { world }, lane }: SimAgent, us: number, run: () => void): SimEvent {
  return world.plan(world.now + us, lane, "application", run);
}

export class Applications {
  readonly evidence: Evidence;
  readonly standIns: StandIns;
  /** By key. */
  readonly flights = new IdTable<Flight>();
  /** Requests sent through the mesh, counting every hop. */
  requests = 0;
  readonly #calls: Calls;
  readonly #services = new Map<ServiceKey, Service>();
  /** They end with the process of their agent, since faults take whole hosts. */
  readonly #instances = new WeakMap<SimAgent, Map<Service, Map<string, Instance>>>();
  /** By "SERVICE@HOST". */
  readonly #troubles = new Map<string, readonly Trouble[]>();

  constructor(mesh: Mesh, standIns: Waits | undefined) {
    this.evidence = new Evidence(mesh);
    this.#calls = new Calls(mesh);
    this.standIns = new StandIns(standIns);
    for (const service of mesh.services.values()) this.#services.set(service.key, service);
  }

  /** `done` is called once, and never before this returns; it is not called if the host is lost. */
  call(agent: SimAgent, call: Call, draw: number, parent: Flight | undefined, done: Done): Flight {
    const { world } = agent.fleet;
    // V8 allocates no memory for a signed integer, and converts it to text faster.
    const key = draw | 0;
    const flight = new Flight(call, key, parent, world.now);
    checkAncestors(flight);
    let isStarting = true;
    let timer: SimEvent | undefined;
    const end: Done = (cause) => {
      if (isStarting) after(agent, 0, () => end(cause));
      if (isStarting || flight.isOver) return;
      flight.isOver = true;
      if (timer !== undefined) timer.run = undefined;
      this.flights.delete(key);
      this.evidence.onEnd(flight, world.now, cause !== undefined);
      done(cause);
    };
    const giveUp = this.#start(agent, flight, end);
    isStarting = false;
    if (!Number.isFinite(call.timeoutMs)) return flight;
    timer = after(agent, Math.round(call.timeoutMs * 1_000), () => {
      const { delay } = flight;
      giveUp?.();
      end(delay);
    });
    return flight;
  }

  serve(
    agent: SimAgent,
    to: AttemptContext,
    request: RequestHead,
    answer: ExchangeObserver,
  ): Exchange {
    const key = Number(fieldValue(request.headers, KEY_FIELD));
    const service = this.#services.get(to.service as ServiceKey) as Service;
    const flight = service.passesTrace ? this.flights.get(key) : undefined;
    if (flight !== undefined) flight.traceparent = fieldValue(request.headers, "traceparent");
    return new Work(this, agent, service, to.instance, key, answer).arrive();
  }

  hostActors(agent: SimAgent): void {
    const types = [...this.#services.values()]
      .filter(({ protocol, hosts }) => protocol === "actor" && hosts.includes(agent.host.name))
      .map((service) => {
        const turn = (key: number) => {
          const result = new Later<string>();
          new Work(this, agent, service, "", key, (cause) => result.settle(cause ?? "")).arrive();
          return result;
        };
        return defineActor(actorTypeOf(service.key), () => ({ [ACTOR_METHOD]: turn }));
      });
    if (types.length > 0) agent.node.actors.host(types, `host-${agent.host.index}`, "simulated");
  }

  instanceOf(agent: SimAgent, service: Service, id: string): Instance {
    const known = this.#instances.get(agent)?.get(service)?.get(id);
    if (known !== undefined) return known;
    const instance = new Instance(service.workers);
    instance.setTroubles(this.#troubles.get(`${service.name}@${agent.host.name}`) ?? []);
    const ofAgent = getOrCreate(this.#instances, agent, () => new Map());
    getOrCreate(ofAgent, service, () => new Map()).set(id, instance);
    return instance;
  }

  /** Returns a function that ends the trouble. */
  trouble(service: Service, host: SimAgent["host"], trouble: Trouble): () => void {
    const name = `${service.name}@${host.name}`;
    const set = (troubles: readonly Trouble[]) => {
      this.#troubles.set(name, troubles);
      const running = host.agent && this.#instances.get(host.agent)?.get(service);
      for (const instance of running?.values() ?? []) instance.setTroubles(troubles);
    };
    set([...(this.#troubles.get(name) ?? []), trouble]);
    return () => set(this.#troubles.get(name)?.filter((each) => each !== trouble) ?? []);
  }

  #start(agent: SimAgent, flight: Flight, end: Done): (() => void) | undefined {
    const { call, key } = flight;
    const us = this.standIns.waitOf(flight);
    if (us === undefined) {
      this.requests += 1;
      this.flights.set(key, flight);
      return this.#calls.start(agent, flight, end);
    }
    after(agent, Math.abs(us), () => end(us < 0 ? `${call.to}: its own errors` : undefined));
    return undefined;
  }
}

/** The file has no cycles, but routes can make one. */
function checkAncestors(flight: Flight): void {
  for (let above = flight.parent; above !== undefined; above = above.parent) {
    if (above.call !== flight.call) continue;
    const chain: string[] = [];
    for (let each = flight.parent; each !== undefined; each = each.parent) {
      chain.unshift(each.servedBy ?? each.call.to);
    }
    throw inputError(`with the routes in force, ${describeCycle(chain)}`);
  }
}
