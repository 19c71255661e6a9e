/** The requests of each service by gRPC method, and by how those ended that did not succeed. */

import { getOrCreate } from "../core/collections/maps.ts";
import { type BucketReader, COUNTER } from "./bucket.ts";
import type { MethodRow } from "./contract.ts";
import { CLIENTS, type FlowName } from "./history.ts";
import { type Sum, sumOf } from "./sum.ts";

/** The methods with the most errors, then the busiest, are shown. */
const METHODS_SHOWN_MAX = 50;

/** Sums by two names. */
type Table = Map<string, Map<string, Sum>>;

export class Breakdowns {
  readonly #methods: Table = new Map();
  /** By service, and by service with method. */
  readonly #endings: Table = new Map();

  add({ from, to, parent, method, ending }: FlowName, reader: BucketReader): void {
    if (reader.counters[COUNTER.requests] === 0) return;
    if (ending !== "") {
      cellOf(this.#endings, to, ending).add(reader);
      if (from === CLIENTS) cellOf(this.#endings, CLIENTS, ending).add(reader);
    }
    if (method === "") return;
    for (const service of parent === "" || parent === to ? [to] : [to, parent]) {
      cellOf(this.#methods, service, method).add(reader);
      if (ending !== "") cellOf(this.#endings, `${service} ${method}`, ending).add(reader);
    }
  }

  /** The ending with the highest count at a service, or for CLIENTS; "" if none is known. */
  commonEnding(service: string, countOf: (sum: Sum) => number): string {
    const endings = [...(this.#endings.get(service) ?? [])].filter(([, sum]) => countOf(sum) > 0);
    return endings.sort(([, one], [, other]) => countOf(other) - countOf(one))[0]?.[0] ?? "";
  }

  methodsOf(service: string, seconds: number): MethodRow[] {
    return [...(this.#methods.get(service) ?? [])]
      .sort(([, one], [, other]) => other.errors - one.errors || other.requests - one.requests)
      .slice(0, METHODS_SHOWN_MAX)
      .map(([method, sum]) => ({
        method,
        signals: sum.ofRequests(seconds),
        endings: [...(this.#endings.get(`${service} ${method}`) ?? [])]
          .map(([ending, { requests }]) => ({ ending, share: requests / sum.requests }))
          .sort((one, other) => other.share - one.share),
      }));
  }
}

function cellOf(table: Table, row: string, column: string): Sum {
  const sums = getOrCreate(table, row, () => new Map());
  return sumOf(sums, column);
}
