/**
 * A service under load, in virtual time: several agents with the real policies, instances with
 * workers and a queue, and clients that send at a constant rate regardless of responses, and give
 * up after two seconds.
 */

import { GrapevineError } from "../../../core/errors.ts";
import { Gate } from "../../../core/inbound/gate.ts";
import { InboundPolicies } from "../../../core/inbound/inbound-policy.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import { acceptInMemory } from "../../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../../core/random.ts";
import { Requests } from "../../../core/router/requests.ts";
import { SERVICE_DEFAULTS, type ServiceSettings } from "../../../core/router/service-settings.ts";
import { Services } from "../../../core/router/services.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { NodeId } from "../../../core/types.ts";
import type { LocalInstance } from "../../../core/view.ts";
import { Admission } from "../../../policies/admission.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { front, instance, meshView, NO_ROUTES } from "../../core/router/fakes.ts";
import { AgendaClock } from "./agenda-clock.ts";

const AGENTS = 5;
const CLIENT_TIMEOUT_MS = 2_000;
const SELF = "self" as NodeId;

/** The current fault of an instance. */
export interface Trouble {
  /** Responds immediately with this status. */
  readonly status?: number;
  readonly isHanging?: boolean;
  /** The share of requests that get a 500. */
  readonly failedShare?: number;
  /** How long each request waits for a dependency, without using a worker. */
  readonly dependencyMs?: number;
  readonly slower?: number;
}

export interface Setup {
  readonly seed?: number;
  readonly method?: "GET" | "POST";
  /** Each instance handles ten concurrent requests for 40 ms each: 250 per second. */
  readonly instances?: number;
  readonly workers?: number;
  readonly serviceMs?: number;
  /** Requests that wait for a worker; more are answered 503. */
  readonly queueMax?: number;
  readonly settings?: Partial<ServiceSettings>;
  /** When clients give up. */
  readonly timeoutMs?: number;
  readonly rate: (second: number) => number;
  readonly trouble?: (instance: number, second: number) => Trouble | undefined;
}

export interface Second {
  asked: number;
  /** Answered with 200 within the client's timeout. */
  good: number;
}

const WORKERS = 10;
const SERVICE_MS = 40;

class Instance {
  readonly #model: Model;
  readonly #at: number;
  readonly #queue: (() => void)[] = [];
  #busy = 0;

  constructor(model: Model, at: number) {
    this.#model = model;
    this.#at = at;
  }

  serve(answer: (status: number) => void): void {
    const { clock, setup, random } = this.#model;
    const trouble = setup.trouble?.(this.#at, clock.now() / 1_000) ?? {};
    const { status, isHanging, failedShare = 0, dependencyMs = 0, slower = 1 } = trouble;
    const { workers = WORKERS, serviceMs = SERVICE_MS } = setup;
    const after = (ms: number, run: () => void) => clock.at(clock.now() + ms, run);
    if (isHanging) return;
    if (status !== undefined) after(1, () => answer(status));
    else if (this.#busy >= workers && this.#queue.length >= (setup.queueMax ?? workers)) {
      after(1, () => answer(503));
    } else {
      const work = () => {
        this.#busy += 1;
        const ms = serviceMs * slower * (0.5 - 0.5 * Math.log(1 - random.float()));
        after(ms, () => {
          this.#busy -= 1;
          const isFailing = random.float() < failedShare;
          after(dependencyMs, () => answer(isFailing ? 500 : 200));
          this.#queue.shift()?.();
        });
      };
      if (this.#busy < workers) work();
      else this.#queue.push(work);
    }
  }
}

export class Model {
  readonly clock = new AgendaClock();
  readonly random: SeededRandom;
  readonly setup: Setup;
  readonly seconds: Second[] = [];
  attempts = 0;
  /** Refused by the receiver. */
  refused = 0;
  readonly admission: Admission;
  readonly #agents: readonly Requests[];

  constructor(setup: Setup) {
    this.setup = setup;
    this.random = new SeededRandom(setup.seed ?? 1);
    const { clock, random } = this;
    const settings = { ...SERVICE_DEFAULTS, ...setup.settings };
    this.admission = new Admission(() => settings.admission);
    const gate = new Gate<LocalInstance>({
      self: SELF,
      clock,
      find: (service, id) => ({ service, id, protocol: "http", ports: [80] }),
      onIdle() {},
      inboundPolicies: new InboundPolicies([this.admission]),
    });
    const ids = Array.from({ length: setup.instances ?? 4 }, (_, at) => `w${at}`);
    const instances = new Map(ids.map((id, at) => [id, new Instance(this, at)]));
    const view = meshView(ids.map((id) => instance(id, `on-${id}`)));
    const accept = acceptInMemory(gate, ({ id }, _context, _request, observer) => {
      this.attempts += 1;
      const attempt = new ServedAttempt(observer);
      instances.get(id)?.serve((status) => attempt.answer(status));
      return attempt;
    });
    const turnEnd = (callback: () => void) => clock.at(clock.now(), callback);
    this.#agents = Array.from({ length: AGENTS }, (_, at) => {
      const policies = createRoutingPolicies(random.fork(`policies ${at}`));
      const loopback = new Loopback(SELF, turnEnd, accept);
      return new Requests({
        self: SELF,
        clock,
        random: random.fork(`requests ${at}`),
        view: () => view,
        policies,
        services: new Services(
          policies,
          () => {},
          () => settings,
        ),
        routing: () => NO_ROUTES,
        namespace: "default",
        egress: () => "deny",
        sampledShare: 1,
        carrierTo: () => loopback,
        stopWaiting() {},
        onRecord: ({ error }) => {
          if (error === "overloaded") this.refused += 1;
        },
      });
    });
  }

  run(forSeconds: number): readonly Second[] {
    const { clock, random, setup, seconds } = this;
    const arrive = () => {
      const second = clock.now() / 1_000;
      if (second >= forSeconds) return;
      clock.at(clock.now() - (1_000 / setup.rate(second)) * Math.log(1 - random.float()), arrive);
      this.#ask(Math.floor(second));
    };
    for (let each = 0; each < forSeconds; each += 1) seconds.push({ asked: 0, good: 0 });
    clock.at(0, arrive);
    clock.advanceTo(forSeconds * 1_000 + (setup.timeoutMs ?? CLIENT_TIMEOUT_MS));
    return seconds;
  }

  /** Returns the share of failed requests between two times in seconds. */
  failedShare(from: number, to: number): number {
    const some = this.seconds.slice(from, to);
    const asked = some.reduce((sum, each) => sum + each.asked, 0);
    return 1 - some.reduce((sum, each) => sum + each.good, 0) / asked;
  }

  goodPerSecond(from: number, to: number): number {
    return this.seconds.slice(from, to).reduce((sum, { good }) => sum + good, 0) / (to - from);
  }

  #ask(second: number): void {
    const { clock, random, setup } = this;
    const agent = this.#agents[random.below(AGENTS)] as Requests;
    const row = this.seconds[second] as Second;
    row.asked += 1;
    let status = 0;
    const isOver = () => timer.cancel();
    const { exchange } = openExchange(agent, front({ method: setup.method ?? "GET" }), {
      onRequestDrain() {},
      onInformational() {},
      onHead: (head) => {
        status = head.status;
      },
      onBody() {},
      onEnd: () => {
        isOver();
        if (status === 200) row.good += 1;
      },
      onError: isOver,
    });
    const timer = clock.at(clock.now() + (setup.timeoutMs ?? CLIENT_TIMEOUT_MS), () => {
      exchange.cancel(new GrapevineError("canceled", "the client has given up"));
    });
  }
}

class ServedAttempt implements Exchange {
  readonly #observer: ExchangeObserver;
  #isOver = false;

  constructor(observer: ExchangeObserver) {
    this.#observer = observer;
  }

  answer(status: number): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#observer.onHead({ status, reason: "", headers: [], body: 0 });
    this.#observer.onEnd([]);
  }

  cancel(): void {
    this.#isOver = true;
  }

  writeBody(): boolean {
    return true;
  }

  endBody(): void {}
  pause(): void {}
  resume(): void {}
}
