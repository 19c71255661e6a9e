/**
 * Admission at the receiver: refuses requests that an overloaded instance could only answer too late.
 * The refusal is immediate and nothing has run, so the caller's agent may try another instance.
 * concurrency-limit.ts finds out how many requests an instance can take; a ServicePolicy may also name
 * a number, and say which requests are refused first.
 */

import { GrapevineError } from "../core/errors.ts";
import type {
  InboundPolicy,
  InboundRequest,
  ServedAttempt,
} from "../core/inbound/inbound-policy.ts";
import type { SharedNumbers, ThreadCount } from "../core/rate/shared-numbers.ts";
import type { AdmissionSettings } from "../core/router/service-settings.ts";
import type { Millis, ServiceKey } from "../core/types.ts";
import { ConcurrencyLimit, type LimitState } from "./concurrency-limit.ts";

/** Requests that can wait get this part of the limit. */
const SHEDDABLE_SHARE = 0.7;
/** Instances that are no longer registered are forgotten once there are so many. */
const INSTANCES_MAX = 2_000;

export interface AdmissionSnapshot {
  readonly service: ServiceKey;
  readonly instance: string;
  readonly state: LimitState;
  /** Requests that it may work on at a time; undefined without a limit. */
  readonly limit: number | undefined;
  readonly refused: number;
  /** How often latency looked like overload. */
  readonly suspicions: number;
}

/** What is under way at one instance, and how much it can take. */
class InstanceLoad {
  readonly limit = new ConcurrencyLimit();
  refused = 0;
  /** The requests that wait for their responses in all threads; only kept once a setting limits them. */
  waiting: ThreadCount | undefined;

  begin(): void {
    this.limit.begin();
    this.waiting?.set(this.limit.inFlight);
  }

  end(latencyMs: number | undefined, isGivenUp: boolean, now: Millis): void {
    this.limit.end(latencyMs, isGivenUp, now);
    this.waiting?.set(this.limit.inFlight);
  }
}

export class Admission implements InboundPolicy {
  readonly #settingsOf: (service: ServiceKey, parent?: ServiceKey) => AdmissionSettings;
  readonly #shared: SharedNumbers | undefined;
  readonly #loads = new Map<ServiceKey, Map<string, InstanceLoad>>();
  #count = 0;

  /** `shared`: set if other threads send requests to the instances as well. */
  constructor(
    settingsOf: (service: ServiceKey, parent?: ServiceKey) => AdmissionSettings,
    shared?: SharedNumbers,
  ) {
    this.#settingsOf = settingsOf;
    this.#shared = shared;
  }

  selects(service: ServiceKey): boolean {
    const { mode, concurrentMax } = this.#settingsOf(service);
    return mode !== "off" || concurrentMax < Number.POSITIVE_INFINITY;
  }

  check(
    { service, instance, head, addressed }: InboundRequest,
    now: Millis,
  ): GrapevineError | undefined {
    // Connections and mailboxes of actors have limits of their own.
    if (head.kind !== "http") return undefined;
    const settings = this.#settingsOf(service, addressed?.[0]?.service);
    const load = this.#find(service, instance) ?? this.#open(service, instance);
    const { limit } = load;
    limit.mayCut = settings.mode === "auto";
    const share = settings.isSheddable?.(head.field) ? SHEDDABLE_SHARE : 1;
    const isBounded = settings.concurrentMax < Number.POSITIVE_INFINITY;
    if (isBounded && load.waiting === undefined) {
      load.waiting = this.#shared?.count(`admitted to ${service}/${instance}`);
      load.waiting?.set(limit.inFlight);
    }
    const isFull =
      isBounded && (load.waiting?.sum() ?? limit.inFlight) >= settings.concurrentMax * share;
    if (!isFull && limit.admits(share, now)) {
      load.begin();
      return undefined;
    }
    load.refused += 1;
    const most = Math.ceil(Math.min(limit.limit, settings.concurrentMax) * share);
    const what = `instance ${instance} of ${service} is overloaded`;
    return new GrapevineError("overloaded", `${what}: it can work on ${most} requests at a time`);
  }

  onStreaming({ service, instance, kind }: ServedAttempt, now: Millis): void {
    if (kind === "http") this.#find(service, instance)?.end(undefined, false, now);
  }

  onAnswered(attempt: ServedAttempt, now: Millis): void {
    const { service, instance, kind, startedAt, status } = attempt;
    if (kind !== "http" || attempt.isStreaming === true) return;
    const isSuccess = status < 400;
    this.#find(service, instance)?.end(isSuccess ? now - startedAt : undefined, false, now);
  }

  onEnd(attempt: ServedAttempt, now: Millis): void {
    const { service, instance, kind, startedAt, status, error } = attempt;
    if (kind !== "http" || status !== 0 || attempt.isStreaming === true) return;
    const isGivenUp = error?.short === "canceled";
    const waitedMs = isGivenUp ? now - startedAt : undefined;
    this.#find(service, instance)?.end(waitedMs, isGivenUp, now);
  }

  snapshot(): readonly AdmissionSnapshot[] {
    return [...this.#loads].flatMap(([service, loads]) =>
      [...loads].map(([instance, { limit, refused }]) => {
        const { state, suspicions } = limit;
        const most = limit.limit === Number.POSITIVE_INFINITY ? undefined : limit.limit;
        return { service, instance, state, limit: most, refused, suspicions };
      }),
    );
  }

  #find(service: ServiceKey, instance: string): InstanceLoad | undefined {
    return this.#loads.get(service)?.get(instance);
  }

  #open(service: ServiceKey, instance: string): InstanceLoad {
    if (this.#count >= INSTANCES_MAX) this.#forgetIdle();
    const loads = this.#loads.get(service) ?? new Map<string, InstanceLoad>();
    const load = new InstanceLoad();
    this.#loads.set(service, loads);
    loads.set(instance, load);
    this.#count += 1;
    return load;
  }

  #forgetIdle(): void {
    for (const [service, loads] of this.#loads) {
      for (const [instance, { limit }] of loads) {
        if (limit.inFlight > 0) continue;
        loads.delete(instance);
        this.#count -= 1;
      }
      if (loads.size === 0) this.#loads.delete(service);
    }
  }
}
