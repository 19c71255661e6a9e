/**
 * The traffic reported by all agents, on one time line. Rates over the whole history are kept up to date as
 * buckets arrive; everything else is computed on request.
 */

import { getOrCreate } from "../core/collections/maps.ts";
import type { NodeId } from "../core/types.ts";
import { BucketReader, COUNTER } from "./bucket.ts";
import type { Series } from "./contract.ts";
import { BUCKET_MS, BUCKETS, CLIENTS, type FlowName } from "./history.ts";
import { Part } from "./part.ts";
import type { AgentReport } from "./report.ts";
import { SharedTexts } from "./shared-texts.ts";
import { Sum } from "./sum.ts";
import { Tally } from "./tally.ts";

/** Beyond this the oldest buckets of all agents are dropped: with all the rest it is about 64 MiB. */
const BYTES_MAX = 48 * 1024 * 1024;
const WINDOW_BUCKETS = 15;
const FRESH_BUCKETS = 5;
const SHOWN_BUCKETS_MIN = 30;
const CALM_BUCKETS = 5;
const TROUBLES_MAX = 1_000;
/** A bucket alone holds too few requests for a 99th percentile. */
const QUANTILE_BUCKETS = 5;

/** Requests and errors in each bucket of the history, by the bucket's number modulo BUCKETS. */
interface Trend {
  readonly requests: Uint32Array;
  readonly errors: Uint32Array;
}

/** Whether what an instance, or a service as a whole, did in one bucket is trouble. */
type IsTrouble = (sum: Sum) => boolean;

export class Merged {
  readonly #parts = new Map<NodeId, Part>();
  readonly #trends = new Map<string, Trend>();
  /** Where lasting troubles began, and up to which bucket they were followed. */
  readonly #troubles = new Map<string, { readonly began: number; readonly until: number }>();
  readonly #reader = new BucketReader();
  readonly #texts = new SharedTexts();
  readonly #bytesMax: number;
  /** The bucket that is being filled. */
  #end = 0;

  constructor(bytesMax = BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** The first bucket that is not complete: the one before may still be on its way. */
  get until(): number {
    return this.#end - 1;
  }

  /** Where the history begins, which is never shown shorter than a minute. */
  get begin(): number {
    return Math.max(this.#end - BUCKETS, Math.min(this.#started, this.until - SHOWN_BUCKETS_MIN));
  }

  /** The bucket in which the oldest agent started. */
  get #started(): number {
    let startedMs = Number.POSITIVE_INFINITY;
    for (const { condition } of this.#parts.values()) {
      startedMs = Math.min(startedMs, condition?.startedMs ?? startedMs);
    }
    return Math.floor(startedMs / BUCKET_MS);
  }

  parts(): Iterable<Part> {
    return this.#parts.values();
  }

  partOf(agent: NodeId, name: string): Part {
    const known = this.#parts.get(agent);
    if (known?.name === name) return known;
    const part = new Part(name, this.#texts);
    this.#parts.set(agent, part);
    return part;
  }

  /** Keeps only the agents for which `isKept` holds. */
  retain(isKept: (agent: NodeId) => boolean): void {
    for (const agent of this.#parts.keys()) if (!isKept(agent)) this.#parts.delete(agent);
  }

  /** `wallMs` and `doubtMs` as in Part.add. */
  add(part: Part, report: AgentReport, wallMs: number, doubtMs: number): void {
    const added = part.add(report, wallMs, doubtMs);
    for (const bucket of added) {
      if (bucket < this.#end - BUCKETS) continue;
      this.#advance(bucket + 1);
      part.read(bucket, this.#reader, (flow) => this.#count(flow, bucket));
    }
    this.#bound();
  }

  /** Time passes, whether there are requests or not. */
  advance(wallMs: number): void {
    this.#advance(Math.floor(wallMs / BUCKET_MS));
    for (const part of this.#parts.values()) part.dropBefore(this.#end - BUCKETS);
  }

  /** The sums of the half minute before a bucket. */
  tally(until: number): Tally {
    const buckets = Math.max(1, Math.min(WINDOW_BUCKETS, until - this.#started));
    const tally = new Tally((buckets * BUCKET_MS) / 1_000);
    for (let bucket = until - 1; bucket >= until - WINDOW_BUCKETS; bucket -= 1) {
      const isFresh = bucket >= until - FRESH_BUCKETS;
      for (const part of this.#parts.values()) {
        part.read(bucket, this.#reader, (flow) =>
          tally.add(flow, part.name, this.#reader, isFresh),
        );
      }
    }
    return tally;
  }

  /** How the requests of each agent fare at each instance of a service. */
  sights(service: string, until: number): Map<string, Map<string, Sum>> {
    const byAgent = new Map<string, Map<string, Sum>>();
    for (const part of this.#parts.values()) {
      const own = new Map<string, Sum>();
      for (let bucket = until - WINDOW_BUCKETS; bucket < until; bucket += 1) {
        part.read(bucket, this.#reader, ({ to, instance }) => {
          if (to !== service || instance === "") return;
          getOrCreate(own, instance, () => new Sum()).add(this.#reader);
        });
      }
      if (own.size > 0) byAgent.set(part.name, own);
    }
    return byAgent;
  }

  /** Requests and errors per second over the whole history, `step` buckets in a point. */
  trend(key: string, step: number): { rate: number[]; errorRate: number[] } {
    const trend = this.#trends.get(key);
    const per = 1_000 / (BUCKET_MS * step);
    const rate: number[] = [];
    const errorRate: number[] = [];
    // A last point of fewer buckets would look like a fall.
    for (let start = this.begin; start + step <= this.until; start += step) {
      let requests = 0;
      let errors = 0;
      for (let bucket = start; bucket < start + step; bucket += 1) {
        requests += trend?.requests[placeOf(bucket)] ?? 0;
        errors += trend?.errors[placeOf(bucket)] ?? 0;
      }
      rate.push(rounded(requests * per));
      errorRate.push(rounded(errors * per));
    }
    return { rate, errorRate };
  }

  /** The whole history of a service, a point for each bucket. */
  series(service: string): Series {
    const { begin } = this;
    const sums = Array.from({ length: this.until - begin }, () => new Sum());
    for (const part of this.#parts.values()) {
      for (const at of sums.keys()) {
        part.read(begin + at, this.#reader, ({ to, parent }) => {
          const isOwn = to === service || parent === service;
          if (!isOwn || this.#reader.counters[COUNTER.requests] === 0) return;
          // Each point of latency and errors covers several buckets.
          for (const sum of sums.slice(at, at + QUANTILE_BUCKETS)) sum.add(this.#reader);
        });
      }
    }
    return {
      rate: this.trend(service, 1).rate,
      errors: sums.map(({ requests, errors }) => (requests === 0 ? 0 : rounded(errors / requests))),
      p50: sums.map(({ sketch }) => roundedOrNull(sketch.quantile(0.5))),
      p99: sums.map(({ sketch }) => roundedOrNull(sketch.quantile(0.99))),
    };
  }

  /**
   * When the trouble began that lasts before the bucket `until`. It has ended where five buckets with
   * requests show none. `name` identifies the trouble, so that the next call only looks at what is new.
   */
  troubleSince(
    name: string,
    flow: Pick<FlowName, "to"> & Partial<FlowName>,
    until: number,
    isTrouble: IsTrouble,
  ): number {
    const known = this.#troubles.get(name);
    let began = until - 1;
    let calm = 0;
    for (let bucket = until - 1; bucket >= until - BUCKETS && calm < CALM_BUCKETS; bucket -= 1) {
      if (known !== undefined && bucket < known.until && bucket > known.began) {
        began = known.began;
        break;
      }
      const sum = this.#sumOf(bucket, flow);
      if (isTrouble(sum)) {
        began = bucket;
        calm = 0;
      } else if (sum.attempts + sum.requests > 0) calm += 1;
    }
    if (this.#troubles.size >= TROUBLES_MAX) this.#troubles.clear();
    if (until >= this.#end - CALM_BUCKETS) this.#troubles.set(name, { began, until });
    return began * BUCKET_MS;
  }

  #sumOf(bucket: number, { from, to, instance }: Partial<FlowName>): Sum {
    const sum = new Sum();
    for (const part of this.#parts.values()) {
      part.read(bucket, this.#reader, (flow) => {
        if (flow.to !== to || (instance ?? flow.instance) !== flow.instance) return;
        if (from !== undefined && flow.from !== from) return;
        sum.add(this.#reader);
      });
    }
    return sum;
  }

  #count({ from, to, parent }: FlowName, bucket: number): void {
    const requests = this.#reader.counters[COUNTER.requests] as number;
    if (requests === 0) return;
    const errors = this.#reader.counters[COUNTER.errors] as number;
    const keys = from === CLIENTS ? [to, CLIENTS] : [to];
    if (parent !== "" && parent !== to) keys.push(parent);
    for (const key of keys) {
      const trend = getOrCreate(this.#trends, key, () => ({
        requests: new Uint32Array(BUCKETS),
        errors: new Uint32Array(BUCKETS),
      }));
      const at = placeOf(bucket);
      trend.requests[at] = (trend.requests[at] as number) + requests;
      trend.errors[at] = (trend.errors[at] as number) + errors;
    }
  }

  #advance(end: number): void {
    if (end <= this.#end) return;
    const passed = Math.min(end - this.#end, BUCKETS);
    const isSweep = Math.floor(end / BUCKETS) !== Math.floor(this.#end / BUCKETS);
    for (const [key, { requests, errors }] of this.#trends) {
      for (let back = 1; back <= passed; back += 1) {
        requests[placeOf(end - back)] = 0;
        errors[placeOf(end - back)] = 0;
      }
      if (isSweep && requests.every((count) => count === 0)) this.#trends.delete(key);
    }
    this.#end = end;
  }

  #bound(): void {
    let bytes = 0;
    for (const part of this.#parts.values()) bytes += part.bytes;
    for (
      let bucket = this.#end - BUCKETS;
      bytes > this.#bytesMax && bucket < this.#end;
      bucket += 1
    ) {
      for (const part of this.#parts.values()) {
        const before = part.bytes;
        part.dropBefore(bucket);
        bytes -= before - part.bytes;
      }
    }
  }
}

function placeOf(bucket: number): number {
  return bucket % BUCKETS;
}

/** Three significant digits: more would only make answers longer. */
function rounded(value: number): number {
  return value === 0 ? 0 : Number(value.toPrecision(3));
}

function roundedOrNull(value: number | null): number | null {
  return value === null ? null : rounded(value);
}
