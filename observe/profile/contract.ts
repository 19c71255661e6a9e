/**
 * The profile of a host's traffic, from which `sim capture` writes a mesh file. It has names, counts
 * and times, and no path, header or address.
 */

import type { Unheard } from "../contract.ts";
import { count, listOf, number, or, row, text } from "../tolerant-reader.ts";

/** Evenly spaced values out of `count`, in ascending order, in whole microseconds. */
export interface Sample {
  readonly count: number;
  readonly us: readonly number[];
}

/** The successful requests that found this many others at their instance, or up to a tenth more. */
export interface LoadClass extends Sample {
  readonly found: number;
}

export interface ServiceProfile {
  readonly service: string;
  readonly requests: number;
  /** Those that failed although none of their calls did. */
  readonly ownErrors: number;
  /** The most that one instance had at a time. */
  readonly peak: number;
  /** The time during which none of a request's known calls was running. */
  readonly ownTimes: readonly LoadClass[];
}

export interface EdgeProfile {
  /** A service, or CLIENTS. */
  readonly from: string;
  readonly to: string;
  /** The rule of a route that the calls matched, or "". */
  readonly rule: string;
  /** The service that the route chose; otherwise `to`. */
  readonly backend: string;
  readonly calls: number;
  /** Those whose trace shows the request for which they were made. */
  readonly joined: number;
  /** The sum of the times from that request's start to theirs. */
  readonly offsetsMs: number;
  readonly writes: number;
  readonly failed: number;
  readonly attempts: number;
  readonly serverErrors: number;
  /** Answered requests of `from` in which only calls of this edge failed, and those that survived. */
  readonly hit: number;
  readonly survived: number;
  /** Of successful calls, and of those that the caller gave up. */
  readonly times: Sample;
  readonly canceled: Sample;
  /** Of calls to actors: how many keys they had, and the calls of the busiest one. */
  readonly keys: number;
  readonly hottest: number;
}

/** Requests of `from` that called both services, and those in which the calls overlapped. */
export interface Overlap {
  readonly from: string;
  readonly one: string;
  readonly other: string;
  readonly both: number;
  readonly overlapping: number;
}

export interface Profile {
  /** It covers this much of the past, and the first request in it is this old. */
  readonly spanMs: number;
  readonly firstMs: number;
  readonly services: readonly ServiceProfile[];
  readonly edges: readonly EdgeProfile[];
  readonly overlaps: readonly Overlap[];
  /** Rows that did not fit into the answer. */
  readonly dropped: number;
  readonly roundTrips: readonly { readonly isSameZone: boolean; readonly ms: number }[];
}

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

export const readProfile = row<Profile>({
  spanMs: number,
  firstMs: number,
  services: listOf(
    row<ServiceProfile>({
      service: text,
      requests: count,
      ownErrors: count,
      peak: count,
      ownTimes: listOf(row<LoadClass>({ ...sample, found: count }), ROWS_MAX),
    }),
    ROWS_MAX,
  ),
  edges: listOf(
    row<EdgeProfile>({
      from: text,
      to: text,
      rule: text,
      backend: text,
      calls: count,
      joined: count,
      offsetsMs: number,
      writes: count,
      failed: count,
      attempts: count,
      serverErrors: count,
      hit: count,
      survived: count,
      times: row<Sample>(sample),
      canceled: row<Sample>(sample),
      keys: or(count, 0),
      hottest: or(count, 0),
    }),
    ROWS_MAX,
  ),
  overlaps: listOf(
    row<Overlap>({ from: text, one: text, other: text, both: count, overlapping: count }),
    ROWS_MAX,
  ),
  dropped: or(count, 0),
  roundTrips: listOf(row({ isSameZone: (value) => value === true, ms: number }), ROWS_MAX),
});
