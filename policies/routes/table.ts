/** Selects the matching rule for a request to a service port. */
import type {
  BackendCheck,
  DirectAnswer,
  NearMiss,
  RouteDecision,
  RoutedRequest,
  RouteNote,
  RoutePreview,
  RouteTable,
} from "../../core/router/routing.ts";
import type { Random } from "../../core/seams.ts";
import type { GrpcRuleSpec, HttpRuleSpec } from "../documents/routes.ts";
import { backendOf, type ResolveBackend } from "./backends.ts";
import { matchesInForce } from "./blank-matches.ts";
import type { Condition } from "./conditions.ts";
import {
  compareGrpcMatches,
  type GrpcMatch,
  GrpcMatches,
  mismatchOfGrpc,
  readGrpcMatch,
  reasonOfGrpc,
} from "./grpc-matches.ts";
import {
  compareHttpMatches,
  type HttpMatch,
  HttpMatches,
  mismatchOf,
  readHttpMatch,
  reasonOf,
} from "./http-matches.ts";
import { RequestFacts } from "./request-facts.ts";
import { compareRoutes, type Route } from "./route.ts";
import { Rule } from "./rule.ts";
import type { RuleFinder } from "./spellings.ts";

/** The number of matches checked to find the next-best rule; a single rule may have many. */
const NEXT_BEST_TRIES = 8;

interface Competitor<Match> {
  readonly match: Match;
  /** The matched path, for rewriting. */
  readonly prefix: string;
  readonly route: Route;
  readonly rule: Rule;
}

interface Matcher {
  find(facts: RequestFacts, after?: number): number;
}

interface Explanations<Match> {
  /** Why one match precedes another. */
  readonly reason: (winner: Match, loser: Match) => string | undefined;
  readonly mismatch: (match: Match, facts: RequestFacts) => string | undefined;
}

/** A table that can report whether any of its rules matches a request. */
export interface RuleTable extends RouteTable, RuleFinder {
  /** Undefined if no rule matches. */
  decideMatched(request: RoutedRequest): RouteDecision | undefined;
}

class MatchTable<Match extends { readonly headers: readonly Condition[] }> implements RuleTable {
  readonly kind = "http";
  readonly #rules: readonly Rule[];
  /** Weak, so that an idle table does not keep an old view alive. */
  readonly #closedUnder = new WeakMap<BackendCheck, boolean>();
  readonly #shownHeaders: readonly string[];
  /** Set if a single rule matches all requests, and the note never varies. */
  readonly #onlyNote: RouteNote | undefined;
  readonly #ranked: readonly Competitor<Match>[];
  readonly #matcher: Matcher;
  readonly #matcherOf: (isDecoded: boolean) => Matcher;
  /** Only hosts with a closed rule need it. */
  #decodedMatcher: Matcher | undefined;
  readonly #explanations: Explanations<Match>;

  constructor(
    ranked: readonly Competitor<Match>[],
    matcherOf: (isDecoded: boolean) => Matcher,
    explanations: Explanations<Match>,
  ) {
    this.#ranked = ranked;
    this.#rules = [...new Set(ranked.map(({ rule }) => rule))];
    this.#matcher = matcherOf(false);
    this.#matcherOf = matcherOf;
    this.#explanations = explanations;
    const names = ranked.flatMap(({ match }) => match.headers.map(({ name }) => name));
    this.#shownHeaders = [...new Set(names)].filter((name) => !SECRET.includes(name));
    const [first] = ranked;
    const isOnly = ranked.every(({ rule }) => rule === first?.rule);
    if (first === undefined || !isOnly || this.#shownHeaders.length > 0) return;
    this.#onlyNote = { rule: first.rule.title, nextBest: null, why: null, headers: NO_HEADERS };
  }

  decide(request: RoutedRequest): RouteDecision {
    const decision = this.decideMatched(request);
    return decision ?? answerNothing(request, this.#headersOf(new RequestFacts(request)));
  }

  decideMatched(request: RoutedRequest): RouteDecision | undefined {
    const facts = new RequestFacts(request);
    const rank = this.#matcher.find(facts);
    const winner = this.#ranked[rank];
    return winner?.rule.decide(facts, winner.prefix, this.#noteOf(winner, rank, facts));
  }

  hasClosedRule(exists: BackendCheck = ALL_EXIST): boolean {
    return this.#closedUnder.get(exists) ?? this.#findClosedRule(exists);
  }

  #findClosedRule(exists: BackendCheck): boolean {
    const isFound = this.#rules.some((rule) => rule.closedBy(exists) !== undefined);
    this.#closedUnder.set(exists, isFound);
    return isFound;
  }

  ruleFor(request: RoutedRequest, reading?: string): Rule | undefined {
    const facts = new RequestFacts(request, reading);
    if (reading === undefined) return this.#ranked[this.#matcher.find(facts)]?.rule;
    this.#decodedMatcher ??= this.#matcherOf(true);
    return this.#ranked[this.#decodedMatcher.find(facts)]?.rule;
  }

  preview(request: RoutedRequest): RoutePreview {
    const facts = new RequestFacts(request);
    const names = new Set<string>();
    const header = (name: string) => {
      names.add(name);
      return facts.header(name);
    };
    const watched = new RequestFacts({ ...request, header });
    let reads: Pick<RoutePreview, "readsQuery"> = {};
    watched.query = (name) => {
      reads = { readsQuery: true };
      return facts.query(name);
    };
    const rank = this.#matcher.find(watched);
    const decidedBy = [...names];
    const winner = this.#ranked[rank];
    if (winner === undefined) return { ...previewNothing(decidedBy), ...reads };
    const preview = winner.rule.preview(facts, winner.prefix);
    return { ...this.#noteOf(winner, rank, facts), ...preview, decidedBy, ...reads };
  }

  nearMiss(request: RoutedRequest): NearMiss | undefined {
    const facts = new RequestFacts(request);
    const rank = this.#matcher.find(facts);
    const better = rank < 0 ? this.#ranked : this.#ranked.slice(0, rank);
    for (const { match, rule } of better) {
      if (rule === this.#ranked[rank]?.rule) continue;
      const why = this.#explanations.mismatch(match, facts);
      if (why !== undefined) return { rule: rule.title, why };
    }
    return undefined;
  }

  #headersOf(facts: RequestFacts): RouteNote["headers"] {
    if (this.#shownHeaders.length === 0) return NO_HEADERS;
    const headers: Record<string, string | null> = {};
    for (const name of this.#shownHeaders) headers[name] = facts.header(name) ?? null;
    return headers;
  }

  #noteOf(winner: Competitor<Match>, rank: number, facts: RequestFacts): RouteNote {
    if (this.#onlyNote !== undefined) return this.#onlyNote;
    const { title } = winner.rule;
    const headers = this.#headersOf(facts);
    let next = rank;
    for (let tries = 0; tries < NEXT_BEST_TRIES; tries += 1) {
      next = this.#matcher.find(facts, next);
      const loser = this.#ranked[next];
      if (loser === undefined) break;
      if (loser.rule === winner.rule) continue;
      const why =
        this.#explanations.reason(winner.match, loser.match) ?? reasonOfOrder(winner, loser);
      return { rule: title, nextBest: loser.rule.title, why, headers };
    }
    return { rule: title, nextBest: null, why: null, headers };
  }
}

const ALL_EXIST: BackendCheck = () => true;
const NO_HEADERS = {};
/** Headers whose values must not appear in decision records. */
const SECRET: readonly string[] = ["authorization", "cookie", "proxy-authorization"];
const NO_RULE: RouteNote = { rule: null, nextBest: null, why: null, headers: NO_HEADERS };

/** For a request that no rule matches. */
export function answerNothing(
  { method, target }: RoutedRequest,
  headers: RouteNote["headers"] = NO_HEADERS,
): DirectAnswer {
  const message = `no rule of its routes matches ${method} ${target.replace(/[?#].*/, "")}`;
  const note = { ...NO_RULE, headers };
  return { kind: "answer", note, status: 404, fields: [], message };
}

export function previewNothing(decidedBy: readonly string[] = []): RoutePreview {
  return { ...NO_RULE, outcome: "answers 404: no rule matches", services: [], decidedBy };
}

function reasonOfOrder(winner: Competitor<unknown>, loser: Competitor<unknown>): string {
  if (winner.route === loser.route) return "the earlier rule of a route comes first";
  const isOlder = winner.route.document.createdAt < loser.route.document.createdAt;
  return isOlder
    ? "the older route takes precedence"
    : "routes of the same age are ordered by name";
}

/** Resolves the references of a route. */
type ResolverOf = (route: Route) => ResolveBackend;

const inMesh: ResolverOf =
  ({ document }) =>
  (ref) =>
    backendOf(ref, document.namespace);

/**
 * Returns the rules in order of precedence between equal matches: by route, then in document order.
 */
function competitors<Spec extends object, Match>(
  routes: readonly Route[],
  random: Random,
  resolverOf: ResolverOf,
  matchesOf: (rule: Spec) => readonly { readonly match: Match; readonly prefix: string }[],
): Competitor<Match>[] {
  return [...routes].sort(compareRoutes).flatMap((route) =>
    route.rules.flatMap((spec, at) => {
      const rule = new Rule(route.titleOf(at), spec, resolverOf(route), random);
      return matchesOf(spec as Spec).map((entry) => ({ ...entry, route, rule }));
    }),
  );
}

function httpTable(
  routes: readonly Route[],
  random: Random,
  resolverOf: ResolverOf = inMesh,
): RuleTable {
  const ranked = competitors<HttpRuleSpec, HttpMatch>(routes, random, resolverOf, ({ matches }) =>
    matchesInForce(matches).map((spec) => {
      const match = readHttpMatch(spec);
      return { match, prefix: match.path };
    }),
  ).sort((one, other) => compareHttpMatches(one.match, other.match));
  const matches = ranked.map(({ match }) => match);
  return new MatchTable(ranked, (isDecoded) => new HttpMatches(matches, isDecoded), {
    reason: reasonOf,
    mismatch: mismatchOf,
  });
}

function grpcTable(
  routes: readonly Route[],
  random: Random,
  resolverOf: ResolverOf = inMesh,
): RuleTable {
  const ranked = competitors<GrpcRuleSpec, GrpcMatch>(routes, random, resolverOf, ({ matches }) =>
    matchesInForce(matches).map((spec) => {
      return { match: readGrpcMatch(spec), prefix: "" };
    }),
  ).sort((one, other) => compareGrpcMatches(one.match, other.match));
  return new MatchTable(ranked, () => new GrpcMatches(ranked.map(({ match }) => match)), {
    reason: reasonOfGrpc,
    mismatch: mismatchOfGrpc,
  });
}

export const TABLES = {
  GRPCRoute: grpcTable,
  HTTPRoute: httpTable,
  TLSRoute: streamTable,
  TCPRoute: streamTable,
} as const;

/** If a listener has HTTPRoutes and GRPCRoutes, only the kind of the oldest route applies. */
export function routeTable(
  routes: readonly Route[],
  random: Random,
  resolverOf: ResolverOf,
): RuleTable {
  const [oldest] = [...routes].sort(compareRoutes) as [Route];
  const kind = oldest.document.kind as keyof typeof TABLES;
  const same = routes.filter(({ document }) => document.kind === kind);
  return TABLES[kind](same, random, resolverOf);
}

/** For TCP and TLS, the first rule of the oldest route applies to every connection. */
function streamTable(
  routes: readonly Route[],
  random: Random,
  resolverOf: ResolverOf = inMesh,
): RuleTable {
  const all = competitors(routes, random, resolverOf, () => [{ match: undefined, prefix: "" }]);
  const [{ rule }] = all as [Competitor<undefined>];
  const note = { rule: rule.title, nextBest: null, why: null, headers: NO_HEADERS };
  const decide = (request: RoutedRequest) => rule.decide(new RequestFacts(request), "", note);
  return {
    kind: "stream",
    // A connection has no path to spell.
    hasClosedRule: () => false,
    ruleFor: () => rule,
    decide,
    decideMatched: decide,
    preview: (request) => {
      return { ...note, ...rule.preview(new RequestFacts(request), ""), decidedBy: [] };
    },
  };
}
