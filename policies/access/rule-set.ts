/**
 * The combined rules of all objects that apply to a service. A matching `deny` refuses the request;
 * otherwise, a matching `allow` admits it; otherwise, it is refused. The rules that apply to a
 * caller are determined once, so a request only costs one lookup unless they have conditions on it.
 */
import type { ArrivedHead } from "../../core/inbound/inbound-policy.ts";
import { readingsOf } from "../routes/path-readings.ts";
import { type AccessPorts, type AccessRule, matchesCaller, matchesRequest } from "./rules.ts";

export interface AccessVerdict {
  readonly isAdmitted: boolean;
  /** The deciding rule, for display: "AccessPolicy shop/orders, allow 1". */
  readonly rule: string;
}

/** The rules for one caller, independent of its request. */
interface KnownCaller {
  /** `deny` rules first, then `allow` rules. */
  readonly rules: readonly AccessRule[];
  /** Whether any of them looks into requests. */
  readonly readsRequests: boolean;
  /** Set if the verdict does not depend on the request. */
  readonly verdict: AccessVerdict | undefined;
}

/** The maximum number of cached callers per service. */
const CALLERS_MAX = 1_024;

const NO_PATH = [""];
const AMBIGUOUS: AccessVerdict = { isAdmitted: false, rule: "its path is ambiguous" };

export class RuleSet {
  readonly #rules: readonly AccessRule[];
  readonly #verdicts = new Map<AccessRule, AccessVerdict>();
  readonly #callers = new Map<string, KnownCaller>();
  readonly #unmatched: AccessVerdict = { isAdmitted: false, rule: "no rule admits it" };

  readonly #namesPorts: boolean;

  constructor(rules: readonly AccessRule[]) {
    this.#namesPorts = rules.some(({ ports }) => ports !== undefined);
    this.#rules = [
      ...rules.filter(({ action }) => action === "deny"),
      ...rules.filter(({ action }) => action === "allow"),
    ];
    for (const rule of rules) {
      this.#verdicts.set(rule, { isAdmitted: rule.action === "allow", rule: rule.name });
    }
  }

  /** `caller`: "shop/orders" or "node:web-17". */
  judge(
    caller: string,
    head: Pick<ArrivedHead, "kind" | "method" | "path">,
    portsOf?: () => AccessPorts | undefined,
  ): AccessVerdict {
    const known = this.#callers.get(caller) ?? this.#learn(caller);
    if (known.verdict !== undefined) return known.verdict;
    const { kind, method } = head;
    const ports = this.#namesPorts ? portsOf?.() : undefined;
    let verdict = AMBIGUOUS;
    for (const path of known.readsRequests ? readingsOf(head.path) : NO_PATH) {
      const facts = { kind, method, path, ports };
      const rule = known.rules.find((each) => matchesRequest(each, facts));
      verdict = this.#verdictOf(rule);
      if (!verdict.isAdmitted) return verdict;
    }
    return verdict;
  }

  #learn(caller: string): KnownCaller {
    const rules = this.#rules.filter((rule) => matchesCaller(rule, caller));
    const [first] = rules;
    const isPlain =
      first === undefined || (first.methods ?? first.paths ?? first.ports) === undefined;
    const readsRequests = rules.some(({ methods, paths }) => (methods ?? paths) !== undefined);
    const known = { rules, readsRequests, verdict: isPlain ? this.#verdictOf(first) : undefined };
    if (this.#callers.size >= CALLERS_MAX) this.#callers.clear();
    this.#callers.set(caller, known);
    return known;
  }

  #verdictOf(rule: AccessRule | undefined): AccessVerdict {
    return (rule && this.#verdicts.get(rule)) ?? this.#unmatched;
  }
}
