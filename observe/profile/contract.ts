/**
 * The profile of a host's traffic, from which `sim capture` writes a mesh file. It has names, counts
 * and times, and no path, header or address.
 */

import type { Unheard } from "../contract.ts";
import { count, listOf, number, or, type RowOf, row, text } from "../tolerant-reader.ts";

/** Evenly spaced values out of `count`, in ascending order, in whole microseconds. */
export interface Sample {
  readonly count: number;
  readonly us: readonly number[];
}

/** The successful requests that found this many others at their instance, or up to a tenth more. */
export interface LoadClass extends Sample {
  readonly found: number;
}

export type ServiceProfile = RowOf<typeof service>;

export type EdgeProfile = RowOf<typeof edge>;

/** Requests of `from` that called both services, and those in which the calls overlapped. */
export type Overlap = RowOf<typeof overlap>;

export type Profile = RowOf<typeof readProfile>;

/** The answer of GET /v1/mesh/profile. */
export interface MeshProfile extends Unheard {
  readonly hosts: readonly { readonly name: string; readonly zone: string }[];
  readonly services: readonly {
    readonly key: string;
    readonly protocol: string;
    readonly port: number;
    /** Once for each instance that takes requests. */
    readonly hosts: readonly string[];
  }[];
  readonly profiles: readonly (Profile & { readonly agent: string })[];
}

export const ROWS_MAX = 400;
const VALUES_MAX = 1_000;

const sample = { count, us: listOf(count, VALUES_MAX) };

const service = row({
  service: text,
  requests: count,
  /** Those that failed although none of their calls did. */
  ownErrors: count,
  /** The most that one instance had at a time. */
  peak: count,
  /** The time during which none of a request's known calls was running. */
  ownTimes: listOf(row<LoadClass>({ ...sample, found: count }), ROWS_MAX),
});

const edge = row({
  /** A service, or CLIENTS. */
  from: text,
  to: text,
  /** The rule of a route that the calls matched, or "". */
  rule: text,
  /** The service that the route chose; otherwise `to`. */
  backend: text,
  calls: count,
  /** Those whose trace shows the request for which they were made. */
  joined: count,
  /** The sum of the times from that request's start to theirs. */
  offsetsMs: number,
  writes: count,
  failed: count,
  attempts: count,
  serverErrors: count,
  /** Answered requests of `from` in which only calls of this edge failed, and those that survived. */
  hit: count,
  survived: count,
  /** Of successful calls, and of those that the caller gave up. */
  times: row<Sample>(sample),
  canceled: row<Sample>(sample),
  /** Of calls to actors: how many keys they had, and the calls of the busiest one. */
  keys: or(count, 0),
  hottest: or(count, 0),
});

const overlap = row({ from: text, one: text, other: text, both: count, overlapping: count });

export const readProfile = row({
  /** It covers this much of the past, and the first request in it is this old. */
  spanMs: number,
  firstMs: number,
  services: listOf(service, ROWS_MAX),
  edges: listOf(edge, ROWS_MAX),
  overlaps: listOf(overlap, ROWS_MAX),
  /** Rows that did not fit into the answer. */
  dropped: or(count, 0),
  roundTrips: listOf(row({ isSameZone: (value) => value === true, ms: number }), ROWS_MAX),
});
