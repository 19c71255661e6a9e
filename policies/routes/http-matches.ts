/**
 * Finds the match with the highest precedence, as defined by Gateway API, without evaluating all of
 * them. The matches of a table are sorted once. The position in that order is a match's rank, and
 * the lowest matching rank wins. Matches are grouped in buckets by path: first exact paths, then
 * regular expressions, which are tried in order, then prefixes from long to short. Within a bucket,
 * matches that require a header or query parameter are indexed by its value.
 */

import { append, getOrCreate } from "../../core/collections/maps.ts";
import { asciiTarget, decodedText, targetText } from "../../core/http/syntax.ts";
import { compilePattern, type Pattern } from "../documents/pattern.ts";
import type { HttpMatchSpec } from "../documents/routes.ts";
import {
  type Condition,
  headerConditions,
  headersFit,
  mismatchIn,
  queryConditions,
  queryFits,
} from "./conditions.ts";
import { decodedPath } from "./path-readings.ts";
import { normalPrefix } from "./paths.ts";
import type { RequestFacts } from "./request-facts.ts";

export interface HttpMatch {
  readonly isExact: boolean;
  /** Set if the path is a regular expression. */
  readonly pattern: Pattern | undefined;
  /** For a prefix, without a trailing "/". */
  readonly path: string;
  readonly method: string | undefined;
  readonly headers: readonly Condition[];
  readonly query: readonly Condition[];
}

export function readHttpMatch({ path, headers, queryParams, method }: HttpMatchSpec): HttpMatch {
  const { type = "PathPrefix", value = "/" } = path ?? {};
  return {
    isExact: type === "Exact",
    pattern: type === "RegularExpression" ? compilePattern(value) : undefined,
    path: type === "PathPrefix" ? normalPrefix(value) : value,
    method,
    headers: headerConditions(headers),
    query: queryConditions(queryParams),
  };
}

/**
 * The criteria for comparing two matches, the most important first. `compare` returns a negative
 * number if `one` wins.
 */
const PRECEDENCE: readonly {
  readonly why: string;
  readonly compare: (one: HttpMatch, other: HttpMatch) => number;
}[] = [
  {
    why: "an exact path comes first",
    compare: (one, other) => Number(other.isExact) - Number(one.isExact),
  },
  {
    why: "a regular expression for the path comes before prefixes",
    compare: (one, other) => Number(isPattern(other)) - Number(isPattern(one)),
  },
  {
    why: "a longer path comes first",
    compare: (one, other) => (one.isExact ? 0 : other.path.length - one.path.length),
  },
  {
    why: "a match on the method comes first",
    compare: (one, other) => Number(other.method !== undefined) - Number(one.method !== undefined),
  },
  {
    why: "more matches on headers come first",
    compare: (one, other) => other.headers.length - one.headers.length,
  },
  {
    why: "more matches on query parameters come first",
    compare: (one, other) => other.query.length - one.query.length,
  },
];

function isPattern({ pattern }: HttpMatch): boolean {
  return pattern !== undefined;
}

export function compareHttpMatches(one: HttpMatch, other: HttpMatch): number {
  for (const { compare } of PRECEDENCE) {
    const order = compare(one, other);
    if (order !== 0) return order;
  }
  return 0;
}

/** Returns why `winner` precedes `loser`; undefined if only the order of their rules decides. */
export function reasonOf(winner: HttpMatch, loser: HttpMatch): string | undefined {
  return PRECEDENCE.find(({ compare }) => compare(winner, loser) !== 0)?.why;
}

/** Returns why a match for the request's path does not apply; undefined if it is for other paths. */
export function mismatchOf(match: HttpMatch, facts: RequestFacts): string | undefined {
  const isForPath = new HttpMatches([{ ...match, method: undefined, headers: [], query: [] }]);
  if (isForPath.find(facts) < 0) return undefined;
  const { method } = facts.request;
  if (match.method !== undefined && match.method !== method) {
    return `the method is ${method}, not ${match.method}`;
  }
  return (
    mismatchIn(match.headers, "header", (name) => facts.header(name)) ??
    mismatchIn(match.query, "query parameter", (name) => facts.query(name))
  );
}

interface Entry {
  readonly rank: number;
  readonly match: HttpMatch;
}

function fits({ method, headers, query }: HttpMatch, facts: RequestFacts): boolean {
  if (method !== undefined && method !== facts.request.method) return false;
  return headersFit(headers, facts) && queryFits(query, facts);
}

type ByValue = Map<string, Map<string, Entry[]>>;

/** The matches of one path. All lists are in the order of rank. */
class Bucket {
  /** By method; "" for any method. */
  readonly #plain = new Map<string, Entry[]>();
  /** By name, then by value. */
  readonly #byHeader: ByValue = new Map();
  readonly #byQuery: ByValue = new Map();

  add(entry: Entry): void {
    const { method = "", headers, query } = entry.match;
    // The last of several conditions is usually the most specific.
    const header = headers.findLast(({ pattern }) => pattern === undefined);
    const parameter = query.findLast(({ pattern }) => pattern === undefined);
    if (header !== undefined) addByValue(this.#byHeader, header, entry);
    else if (parameter !== undefined) addByValue(this.#byQuery, parameter, entry);
    else append(this.#plain, method, entry);
  }

  /** Returns the lowest matching rank above `after`; -1 if there is none. */
  find(facts: RequestFacts, after: number): number {
    let best = firstFit(this.#plain.get(facts.request.method), facts, after, -1);
    best = firstFit(this.#plain.get(""), facts, after, best);
    if (this.#byHeader.size > 0) {
      for (const [name, values] of this.#byHeader) {
        const value = facts.header(name);
        if (value !== undefined) best = firstFit(values.get(value), facts, after, best);
      }
    }
    if (this.#byQuery.size === 0) return best;
    for (const [name, values] of this.#byQuery) {
      const value = facts.query(name);
      if (value !== undefined) best = firstFit(values.get(value), facts, after, best);
    }
    return best;
  }
}

function addByValue(index: ByValue, { name, value }: Condition, entry: Entry): void {
  const values = getOrCreate(index, name, () => new Map());
  append(values, value, entry);
}

/** `best`, or a lower rank of the list. */
function firstFit(
  entries: readonly Entry[] | undefined,
  facts: RequestFacts,
  after: number,
  best: number,
): number {
  if (entries === undefined) return best;
  for (const { rank, match } of entries) {
    if (best >= 0 && rank > best) return best;
    if (rank > after && fits(match, facts)) return rank;
  }
  return best;
}

const SLASH = 47;

export class HttpMatches {
  readonly #exact = new Map<string, Bucket>();
  readonly #prefixes = new Map<string, Bucket>();
  readonly #patterns: Entry[] = [];
  /** The length of the longest prefix. */
  #lengthMax = 0;
  readonly #isDecoded: boolean;

  /**
   * `ranked`: sorted by compareHttpMatches, and then by the precedence of their rules. `isDecoded`: it
   * is asked about paths without escapes.
   */
  constructor(ranked: readonly HttpMatch[], isDecoded = false) {
    this.#isDecoded = isDecoded;
    for (const [rank, match] of ranked.entries()) {
      if (match.pattern !== undefined) {
        this.#patterns.push({ rank, match });
        continue;
      }
      const buckets = match.isExact ? this.#exact : this.#prefixes;
      const decoded = isDecoded ? decodedPath(match.path) : match.path;
      const path = match.isExact ? decoded : normalPrefix(decoded);
      const bucket = getOrCreate(buckets, path, () => new Bucket());
      bucket.add({ rank, match });
      if (!match.isExact) this.#lengthMax = Math.max(this.#lengthMax, path.length);
    }
  }

  /** Returns the rank of the next match after `after`; -1 if there is none. */
  find(facts: RequestFacts, after = -1): number {
    // Exact paths and prefixes are written with escapes.
    const path = this.#isDecoded ? facts.path : asciiTarget(facts.path);
    const text = path === facts.path ? path : decodedText(facts.path);
    const exact = this.#exact.get(path)?.find(facts, after) ?? -1;
    if (exact >= 0) return exact;
    for (const { rank, match } of this.#patterns) {
      if (rank > after && fits(match, facts) && this.#fitsPattern(match, text)) return rank;
    }
    let end = path.length;
    if (end > this.#lengthMax + 1) end = path.lastIndexOf("/", this.#lengthMax);
    for (;;) {
      while (end > 0 && path.charCodeAt(end - 1) === SLASH) end -= 1;
      const prefix = end === path.length ? path : path.slice(0, Math.max(end, 0));
      const rank = this.#prefixes.get(prefix)?.find(facts, after) ?? -1;
      if (rank >= 0) return rank;
      if (end <= 0) return -1;
      end = path.lastIndexOf("/", end - 1);
    }
  }

  /** An expression may spell a character either way. */
  #fitsPattern({ pattern }: HttpMatch, path: string): boolean {
    if (pattern?.fits(path) === true) return true;
    return this.#isDecoded && pattern?.fits(targetText(path)) === true;
  }
}
