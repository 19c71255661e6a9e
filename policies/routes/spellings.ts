/**
 * Keeps requests from avoiding a closed rule by another spelling of their path. Rules match a path as
 * it was sent, but a backend may read "//admin" or "/%61dmin" as "/admin". Hosts without a closed rule
 * skip all of this.
 */
import { asciiTarget } from "../../core/http/syntax.ts";
import type {
  BackendCheck,
  DirectAnswer,
  RouteDecision,
  RoutedRequest,
  RoutePreview,
  RouteTable,
} from "../../core/router/routing.ts";
import { readingsOf } from "./path-readings.ts";
import type { Rule } from "./rule.ts";

export interface RuleFinder {
  hasClosedRule(exists: BackendCheck | undefined): boolean;
  /** With a `reading`, that decoded path stands for the one that was sent. */
  ruleFor(request: RoutedRequest, reading?: string): Rule | undefined;
}

const UNRESERVED = /[\w.~-]/;

/** `finders`: the rules of `table`, in order of precedence. */
export function guardSpellings(table: RouteTable, finders: readonly RuleFinder[]): RouteTable {
  return table.kind === "http" ? new GuardedTable(table, finders) : table;
}

class GuardedTable implements RouteTable {
  readonly kind = "http";
  readonly #table: RouteTable;
  readonly #finders: readonly RuleFinder[];

  constructor(table: RouteTable, finders: readonly RuleFinder[]) {
    this.#table = table;
    this.#finders = finders;
  }

  decide(request: RoutedRequest): RouteDecision {
    if (!this.#hasClosedRule(request)) return this.#table.decide(request);
    const checked = this.#check(request);
    if ("status" in checked) return checked;
    const decision = this.#table.decide(checked);
    if (checked === request || decision.kind !== "forward") return decision;
    return { ...decision, target: decision.target ?? checked.target };
  }

  preview(request: RoutedRequest): RoutePreview {
    if (!this.#hasClosedRule(request)) return this.#table.preview(request);
    const checked = this.#check(request);
    if (!("status" in checked)) return this.#table.preview(checked);
    const outcome = `answers ${checked.status}: ${checked.message}`;
    return { ...checked.note, outcome, services: [], decidedBy: [] };
  }

  nearMiss(request: RoutedRequest) {
    return this.#table.nearMiss?.(request);
  }

  #hasClosedRule({ exists }: RoutedRequest): boolean {
    for (const finder of this.#finders) if (finder.hasClosedRule(exists)) return true;
    return false;
  }

  /** Returns the request in the spelling by which it is to be routed, or its refusal. */
  #check(request: RoutedRequest): RoutedRequest | DirectAnswer {
    const readings = readingsOf(asciiTarget(request.target));
    const rules = readings.map((reading) => this.#ruleFor(request, reading));
    const [rule] = rules;
    if (rules.length === 0 || rules.some((other) => other !== rule)) {
      const why = "servers read this path in different ways, and a rule of its host is closed";
      return refusal(400, null, `${why}; send it without "//", "..", ";" or needless escapes`);
    }
    if (rule === undefined || rule === this.#ruleFor(request)) return request;
    const closedBy = rule.closedBy(request.exists);
    if (closedBy !== undefined) return refusal(500, rule.title, `${rule.title}: ${closedBy}`);
    const normal = { ...request, target: normalTarget(request.target) };
    return rule === this.#ruleFor(normal) ? normal : request;
  }

  #ruleFor(request: RoutedRequest, reading?: string): Rule | undefined {
    for (const finder of this.#finders) {
      const rule = finder.ruleFor(request, reading);
      if (rule !== undefined) return rule;
    }
    return undefined;
  }
}

function refusal(status: number, rule: string | null, message: string): DirectAnswer {
  const note = { rule, nextBest: null, why: null, headers: {} };
  return { kind: "answer", note, status, fields: [], message };
}

/** Changes only those escapes of the path that have no meaning (RFC 3986 §6.2.2). */
function normalTarget(target: string): string {
  return target.replace(/\?.*|%[0-9a-f]{2}/gi, (found) => {
    if (found.startsWith("?")) return found;
    const character = String.fromCharCode(Number.parseInt(found.slice(1), 16));
    return UNRESERVED.test(character) ? character : found.toUpperCase();
  });
}
