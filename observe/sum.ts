/** The counters and latencies of several rows of the history, added up. */
import { type BucketReader, COUNTER } from "./bucket.ts";
import type { Signals } from "./contract.ts";
import { Sketch } from "./sketch.ts";

export class Sum {
  requests = 0;
  errors = 0;
  failures = 0;
  unreached = 0;
  refused = 0;
  limited = 0;
  unretried = 0;
  rejected = 0;
  readonly sketch = new Sketch();

  add({ counters, places, counts, placesLength }: BucketReader): void {
    this.requests += counters[COUNTER.requests] as number;
    // Older agents do not count refusals among the errors.
    const refusals = (counters[COUNTER.refused] as number) + (counters[COUNTER.limited] as number);
    this.errors += Math.max(counters[COUNTER.errors] as number, refusals);
    this.rejected += counters[COUNTER.rejected] as number;
    this.failures += counters[COUNTER.failures] as number;
    this.unreached += counters[COUNTER.unreached] as number;
    this.refused += counters[COUNTER.refused] as number;
    this.limited += counters[COUNTER.limited] as number;
    this.unretried += counters[COUNTER.unretried] as number;
    for (let at = 0; at < placesLength; at += 1) {
      this.sketch.add(places[at] as number, counts[at] as number);
    }
  }

  /** Of an instance: each attempt has left its latency. */
  get attempts(): number {
    return this.sketch.total;
  }

  /** Errors other than refusals and limits, which have findings of their own. */
  get breakdowns(): number {
    return this.errors - this.refused - this.limited;
  }

  /** As the callers of a service see it. */
  ofRequests(seconds: number): Signals {
    const { requests, errors } = this;
    return this.#signals(requests / seconds, requests === 0 ? 0 : errors / requests);
  }

  /** Counts only breakdowns as errors. `requests`: those of which they are a share. */
  ofBreakdowns(seconds: number, requests = this.requests): Signals {
    const share = requests === 0 ? 0 : this.breakdowns / requests;
    return this.#signals(requests / seconds, share);
  }

  /** As an instance sees it: attempts that did not reach it are not its fault. */
  ofAttempts(seconds: number): Signals {
    const { attempts, failures, unreached } = this;
    const own = Math.max(0, failures - unreached);
    return this.#signals(attempts / seconds, attempts === 0 ? 0 : own / attempts);
  }

  #signals(rate: number, errors: number): Signals {
    return { rate, errors, p50: this.sketch.quantile(0.5), p99: this.sketch.quantile(0.99) };
  }
}

/** As the callers of several services or backends see them together. */
export function jointSignals(sums: readonly Sum[], seconds: number): Signals {
  const joint = new Sum();
  for (const { requests, errors, sketch } of sums) {
    joint.requests += requests;
    joint.errors += errors;
    joint.sketch.merge(sketch);
  }
  return joint.ofRequests(seconds);
}

export function sumOf(sums: Map<string, Sum>, key: string): Sum {
  const known = sums.get(key);
  if (known !== undefined) return known;
  const sum = new Sum();
  sums.set(key, sum);
  return sum;
}
