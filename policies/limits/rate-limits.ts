/**
 * Enforces RateLimits where requests arrive. Each agent enforces its portion of a limit; the agents
 * of a service negotiate the portions among themselves. Limits per caller need no exchange about
 * individual callers: each agent enforces a share equal to its share of the service's traffic, plus
 * 10%.
 */

import { append } from "../../core/collections/maps.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { Counter, InboundPolicy, InboundRequest } from "../../core/inbound/inbound-policy.ts";
import { nameOf, type PolicyDocument } from "../../core/policy.ts";
import { KeyedBuckets } from "../../core/rate/keyed-buckets.ts";
import type { SharedNumbers } from "../../core/rate/shared-numbers.ts";
import { type Bucket, type Rate, TokenBucket } from "../../core/rate/token-bucket.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { Clock } from "../../core/seams.ts";
import type { Addressed } from "../../core/stream/opening-extension.ts";
import { Pacer } from "../../core/stream/pacer.ts";
import type { Millis, ServiceKey } from "../../core/types.ts";
import { durationMs } from "../documents/duration.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { quantity, RATE_LIMIT_SCHEMA, type RateLimitSpec } from "../documents/rate-limits.ts";
import { targetsOf } from "../documents/targets.ts";
import type { SharedLimit } from "./exchange.ts";
import type { Sharers } from "./portion.ts";
import { RateMeter } from "./rate-meter.ts";
import { hasRunShort, type LimitPortions } from "./thread-portions.ts";

/** The number of slices of a limit. Concurrency limits have at most one slice per connection. */
const PARTS = 1_024;
/** Tolerance for changes in how traffic is spread over the agents. */
const KEY_SLACK = 1.1;
/** Callers with a bucket of their own. */
const KEYS_MAX = 100_000;
const DEFAULT_INTERVAL = "1s";
/**
 * Agents request tokens for this period from others. Limits with shorter intervals refill too
 * quickly for that to be worthwhile.
 */
const TOKENS_SHARED_MS = 10_000;

const RATE_LIMITED = {
  name: "grapevine_rate_limited_total",
  help: "Requests and connections beyond a RateLimit; with dry_run, they were still served.",
  labelNames: ["policy", "service", "dry_run"],
};

export interface RateLimitOptions {
  readonly clock: Clock;
  readonly exchange: LimitPortions;
  /** Set if several threads of this agent enforce the limits together. */
  readonly shared?: SharedNumbers | undefined;
  /** The agents that serve the service. */
  readonly sharersOf: (service: ServiceKey) => Sharers;
  /** The number of requests and connections in progress at this agent's instances. */
  readonly inFlightAt: (service: ServiceKey) => number;
}

/** The effect of a limit on this agent. */
export interface LimitCount {
  readonly policy: string;
  readonly service: ServiceKey;
  readonly isDryRun: boolean;
  readonly refused: number;
}

/** One limit of one policy for one service. */
interface Quota extends SharedLimit {
  /** Returns why the request exceeds the limit; undefined if it does not. */
  check(request: InboundRequest, now: Millis): string | undefined;
  /** Set for limits on bytes, which delay traffic instead of refusing it. */
  readonly pacer?: Pacer;
}

interface Enforced {
  readonly document: PolicyDocument;
  readonly service: ServiceKey;
  readonly quotas: readonly Quota[];
  readonly isDryRun: boolean;
  refused: number;
  /** The last error, which is reused. */
  refusal: GrapevineError | undefined;
}

export class RateLimits implements InboundPolicy {
  readonly #options: RateLimitOptions;
  #services = new Map<ServiceKey, Enforced[]>();

  constructor(options: RateLimitOptions) {
    this.#options = options;
  }

  /** Replaces the enforced limits. Those that have not changed keep their state. */
  compile(documents: Iterable<PolicyDocument>): void {
    const former = [...this.#services.values()].flat();
    const services = new Map<ServiceKey, Enforced[]>();
    for (const document of documents) {
      if (!isRateLimit(document) || !conforms(RATE_LIMIT_SCHEMA, document.object)) continue;
      for (const service of targetsOf(document)) {
        const known = former.find((each) => each.document === document && each.service === service);
        append(services, service, known ?? this.#enforce(document, service));
      }
    }
    this.#services = services;
    this.#options.exchange.share([...services.values()].flat().flatMap(({ quotas }) => quotas));
  }

  counts(): readonly LimitCount[] {
    return [...this.#services.values()].flat().map(({ document, service, isDryRun, refused }) => {
      return { policy: `${document.namespace}/${document.name}`, service, isDryRun, refused };
    });
  }

  counters(): readonly Counter[] {
    const series = this.counts().map(({ policy, service, isDryRun, refused }) => {
      return { labels: [policy, service, String(isDryRun)], value: refused };
    });
    return [{ ...RATE_LIMITED, series }];
  }

  follows({ isAccessOnly }: Addressed): boolean {
    return !isAccessOnly;
  }

  selects(service: ServiceKey): boolean {
    return this.#services.has(service);
  }

  check(request: InboundRequest, now: Millis): GrapevineError | undefined {
    for (const limit of this.#services.get(request.service) ?? []) {
      for (const quota of limit.quotas) {
        const why = quota.check(request, now);
        if (why === undefined) continue;
        limit.refused += 1;
        if (limit.isDryRun) continue;
        // Reuses the last error: under overload, there are thousands of refusals, and creating an
        // error takes longer than answering a request.
        if (limit.refusal?.message !== why) limit.refusal = new GrapevineError("rate_limited", why);
        return limit.refusal;
      }
    }
    return undefined;
  }

  /** Returns the pacer with the lowest rate. */
  pacerOf(service: ServiceKey): Pacer | undefined {
    const limits = this.#services.get(service);
    if (limits === undefined) return undefined;
    let slowest: Pacer | undefined;
    for (const { quotas, isDryRun } of limits) {
      if (isDryRun) continue;
      for (const { pacer } of quotas) {
        if (pacer !== undefined && pacer.rate < (slowest?.rate ?? Number.POSITIVE_INFINITY))
          slowest = pacer;
      }
    }
    return slowest;
  }

  #enforce(document: PolicyDocument, service: ServiceKey): Enforced {
    const spec = document.object["spec"] as RateLimitSpec;
    const { requests, concurrent, bytes } = spec.limit;
    const quotas: Quota[] = [];
    if (requests !== undefined) {
      const quota = spec.per === undefined ? this.#rate : this.#ratePerKey;
      quotas.push(quota.call(this, document, service, requests, spec));
    }
    if (concurrent !== undefined) quotas.push(this.#concurrency(document, service, concurrent));
    if (bytes !== undefined) quotas.push(this.#flow(document, service, quantity(bytes), spec));
    return {
      document,
      service,
      quotas,
      isDryRun: spec.dryRun === true,
      refused: 0,
      refusal: undefined,
    };
  }

  #rate(
    document: PolicyDocument,
    service: ServiceKey,
    requests: number,
    spec: RateLimitSpec,
  ): Quota {
    const { exchange, sharersOf, shared } = this.#options;
    const name = `${nameOf(document)} requests of ${service}`;
    const { interval = DEFAULT_INTERVAL } = spec.limit;
    const intervalMs = durationMs(interval);
    const meter = new RateMeter(name, shared);
    const rate = (): Rate => {
      const part = requests * exchange.partOf(name);
      return { perMs: part / intervalMs, burst: Math.max(1, part) };
    };
    let known: Bucket | undefined;
    // Created while the limit is still divided evenly: a later start would allow a second burst.
    const bucketAt = (now: Millis) =>
      (known ??= shared?.bucket(bucketName(name, document)) ?? new TokenBucket(rate(), now));
    return {
      name,
      size: PARTS,
      whole: requests,
      need: (now) => {
        bucketAt(now);
        return meter.perMs(now) * intervalMs;
      },
      tokensWanted: (now) => {
        if (intervalMs < TOKENS_SHARED_MS) return 0;
        return Math.ceil(Math.min(requests, meter.perMs(now) * TOKENS_SHARED_MS));
      },
      giveTokens: (wanted, now) => bucketAt(now).share(wanted, rate(), now),
      takeTokens: (count, now) => bucketAt(now).add(count, rate(), now),
      sharers: () => sharersOf(service),
      check: (_request, now) => {
        meter.count();
        const allowed = rate();
        const bucket = bucketAt(now);
        if (bucket.take(1, allowed, now)) return undefined;
        exchange.runShort(name);
        const what = `${service} takes ${requests} requests per ${interval}`;
        return `${what}; ${retryAfter(bucket.waitMs(allowed), intervalMs)}`;
      },
    };
  }

  #ratePerKey(
    document: PolicyDocument,
    service: ServiceKey,
    requests: number,
    { limit, per = {} }: RateLimitSpec,
  ): Quota {
    const { exchange, sharersOf, shared } = this.#options;
    const name = `${nameOf(document)} requests of ${service} by key`;
    const { interval = DEFAULT_INTERVAL } = limit;
    const intervalMs = durationMs(interval);
    const meter = new RateMeter(name, shared);
    const buckets = new KeyedBuckets(
      KEYS_MAX,
      shared && ((key) => shared.bucket(`${bucketName(name, document)} ${key}`)),
    );
    const whose = per.header ?? (per.caller === undefined ? "address" : "caller");
    return {
      name,
      size: PARTS,
      whole: undefined,
      need: (now) => meter.perMs(now) * intervalMs,
      sharers: () => sharersOf(service),
      check: (request, now) => {
        meter.count();
        const part = KEY_SLACK * requests * exchange.partOf(name);
        const allowed = { perMs: part / intervalMs, burst: Math.max(2, part) };
        const waitMs = buckets.take(keyOf(request, per), 1, allowed, now);
        if (waitMs === 0) return undefined;
        const what = `${service} takes ${requests} requests per ${interval} from each ${whose}`;
        return `${what}; ${retryAfter(waitMs, intervalMs)}`;
      },
    };
  }

  /** Limits bodies in both directions, by delaying them instead of refusing requests. */
  #flow(
    document: PolicyDocument,
    service: ServiceKey,
    bytes: number,
    { limit }: RateLimitSpec,
  ): Quota {
    const { exchange, sharersOf, clock, shared } = this.#options;
    const name = `${nameOf(document)} bytes of ${service}`;
    const intervalMs = durationMs(limit.interval ?? DEFAULT_INTERVAL);
    const meter = new RateMeter(name, shared);
    const pacer = new Pacer({
      clock,
      bucket: shared?.bucket(bucketName(name, document)),
      onPass: (count) => meter.count(count),
      rate: () => (bytes * exchange.partOf(name)) / intervalMs,
      onWait: () => exchange.runShort(name),
    });
    return {
      name,
      size: PARTS,
      whole: bytes,
      need: (now) => {
        const isHoldingBack = pacer.isHoldingBack || hasRunShort(name, shared, now);
        // It is unknown how much the waiting streams would send.
        return meter.perMs(now) * intervalMs * (isHoldingBack ? 2 : 1);
      },
      sharers: () => sharersOf(service),
      check: () => undefined,
      pacer,
    };
  }

  #concurrency(document: PolicyDocument, service: ServiceKey, concurrent: number): Quota {
    const { exchange, sharersOf, inFlightAt, shared } = this.#options;
    const name = `${nameOf(document)} concurrency of ${service}`;
    let refusedAt = Number.NEGATIVE_INFINITY;
    return {
      name,
      size: Math.min(PARTS, concurrent),
      whole: concurrent,
      // Refused requests count as needed, too.
      need: (now) => {
        const inFlight = inFlightAt(service);
        const hasRefused = now - refusedAt < 1_000 || hasRunShort(name, shared, now);
        return hasRefused ? 2 * inFlight + 1 : inFlight;
      },
      sharers: () => sharersOf(service),
      check: (_request, now) => {
        const allowed = Math.round(concurrent * exchange.partOf(name));
        if (inFlightAt(service) < allowed) return undefined;
        refusedAt = now;
        exchange.runShort(name);
        const what = `${service} takes ${concurrent} requests and connections at a time`;
        return `${what}; ${retryAfter(0, 0)}`;
      },
    };
  }
}

export function isRateLimit({ group, kind }: PolicyDocument): boolean {
  return group === OWN_GROUP && kind === "RateLimit";
}

/** A limit that was changed begins anew. */
function bucketName(name: string, { acceptedAt }: PolicyDocument): string {
  return `${name} since ${acceptedAt}`;
}

function retryAfter(waitMs: number, intervalMs: number): string {
  const seconds = Math.ceil(Math.min(waitMs, intervalMs) / 1_000);
  return `retry after ${Math.max(1, seconds)} s`;
}

/** Requests without the header share one limit. */
function keyOf(
  { head, caller, peer }: InboundRequest,
  per: NonNullable<RateLimitSpec["per"]>,
): string {
  if (per.header !== undefined) return head.field(per.header.toLowerCase()) ?? "";
  if (per.caller !== undefined) return caller;
  const address = head.field("x-forwarded-for")?.split(",").at(-1)?.trim() ?? "";
  // Programs on one host count as one source, identified by the host's agent.
  return address === "" || address.startsWith("127.") || address === "::1" ? peer : address;
}

export function describeLimit({ namespace, name, object }: PolicyDocument): string {
  const { limit, per, dryRun } = object["spec"] as RateLimitSpec;
  const { requests, bytes, concurrent, interval = "1s" } = limit;
  const whose = per && (per.header ?? (per.caller === undefined ? "address" : "caller"));
  const parts = [
    requests === undefined
      ? ""
      : `${requests} requests per ${interval}${whose ? ` from each ${whose}` : ""}`,
    concurrent === undefined ? "" : `${concurrent} at a time`,
    bytes === undefined ? "" : `${bytes} bytes per ${interval}`,
  ].filter((part) => part !== "");
  return `RateLimit ${namespace}/${name}: ${parts.join(", ")}${dryRun === true ? " (dry run)" : ""}`;
}
