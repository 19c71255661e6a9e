/** Matches of a GRPCRoute, by the service, method and headers of a call. */

import { compilePattern, type Pattern } from "../documents/pattern.ts";
import type { GrpcMatchSpec } from "../documents/routes.ts";
import { type Condition, headerConditions, headersFit, mismatchIn } from "./conditions.ts";
import type { RequestFacts } from "./request-facts.ts";

export interface GrpcMatch {
  /** "" matches any. */
  readonly service: string;
  readonly method: string;
  /** Set if service and method are regular expressions. */
  readonly patterns: { readonly service: Pattern; readonly method: Pattern } | undefined;
  readonly headers: readonly Condition[];
}

export function readGrpcMatch({ method, headers }: GrpcMatchSpec): GrpcMatch {
  const { type, service = "", method: name = "" } = method ?? {};
  const isPattern = type === "RegularExpression";
  return {
    service,
    method: name,
    patterns: isPattern ? { service: patternOf(service), method: patternOf(name) } : undefined,
    headers: headerConditions(headers),
  };
}

function patternOf(source: string): Pattern {
  return compilePattern(source === "" ? ".*" : source);
}

export function compareGrpcMatches(one: GrpcMatch, other: GrpcMatch): number {
  return (
    Number(one.patterns !== undefined) - Number(other.patterns !== undefined) ||
    other.service.length - one.service.length ||
    other.method.length - one.method.length ||
    other.headers.length - one.headers.length
  );
}

export function reasonOfGrpc(winner: GrpcMatch, loser: GrpcMatch): string | undefined {
  if (winner.patterns === undefined && loser.patterns !== undefined) {
    return "exact names come before regular expressions";
  }
  if (winner.service.length !== loser.service.length) return "a longer service name comes first";
  if (winner.method.length !== loser.method.length) return "a longer method name comes first";
  if (winner.headers.length === loser.headers.length) return undefined;
  return "more matches on headers come first";
}

/** Returns why a match for the called method does not apply; undefined if it is for others. */
export function mismatchOfGrpc(match: GrpcMatch, facts: RequestFacts): string | undefined {
  if (new GrpcMatches([{ ...match, headers: [] }]).find(facts) < 0) return undefined;
  return mismatchIn(match.headers, "header", (name) => facts.header(name));
}

function isCallOf(match: GrpcMatch, service: string, method: string): boolean {
  const { patterns } = match;
  if (patterns !== undefined) return patterns.service.fits(service) && patterns.method.fits(method);
  if (match.service !== "" && match.service !== service) return false;
  return match.method === "" || match.method === method;
}

/** Services have few gRPC matches, so a linear search is sufficient. */
export class GrpcMatches {
  readonly #ranked: readonly GrpcMatch[];

  constructor(ranked: readonly GrpcMatch[]) {
    this.#ranked = ranked;
  }

  /** Returns the rank of the next match after `after`; -1 if there is none. */
  find(facts: RequestFacts, after = -1): number {
    const { path } = facts;
    const slash = path.indexOf("/", 1);
    const service = path.slice(1, slash < 0 ? path.length : slash);
    const method = slash < 0 ? "" : path.slice(slash + 1);
    for (let rank = after + 1; rank < this.#ranked.length; rank += 1) {
      const match = this.#ranked[rank] as GrpcMatch;
      if (isCallOf(match, service, method) && headersFit(match.headers, facts)) return rank;
    }
    return -1;
  }
}
