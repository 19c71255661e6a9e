/** The rules of AccessPolicy objects, and whether they match a request. */

import type { ArrivedHead } from "../../core/inbound/inbound-policy.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { Problem } from "../../core/schema/problem.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { compileWildcard, matchesWildcard } from "../../core/wildcard.ts";
import { ACCESS_POLICY_FIELDS, ACCESS_RULE } from "../documents/access-policies.ts";
import { meantPath } from "./meant-path.ts";

type Condition = (text: string) => boolean;

/** Undefined conditions match everything. */
export interface AccessRule {
  readonly action: "allow" | "deny";
  /** The rule's display name: "AccessPolicy shop/orders, deny 1". */
  readonly name: string;
  /** What it matches, in words: "from shop/web; methods GET". */
  readonly conditions: string;
  readonly from: readonly string[] | undefined;
  readonly methods: readonly Condition[] | undefined;
  readonly paths: readonly Condition[] | undefined;
  readonly ports: readonly number[] | undefined;
}

/** Where a call arrives. For an instance that is not a pod, both are the port of its service. */
export interface AccessPorts {
  /** Of all Services that lead to the same port of the pod: a caller may choose any, or none. */
  readonly servicePorts: readonly number[];
  readonly podPort: number;
}

/** The properties of a request that rules can match, in addition to its caller. */
export interface AccessFacts {
  readonly kind: ArrivedHead["kind"];
  readonly method: string;
  /** One interpretation of the path. */
  readonly path: string;
  /** Undefined for a call of an actor. */
  readonly ports: AccessPorts | undefined;
}

/**
 * Parses the rules of a policy. Conditions from a newer version that this one does not understand
 * can only make it stricter: such an `allow` is ignored, and such a `deny` matches everything.
 */
export function rulesOf(document: PolicyDocument): readonly AccessRule[] {
  const { spec } = document.object;
  if (!isRecord(spec)) return [];
  const isUnderstood = Object.keys(spec).every((field) => ACCESS_POLICY_FIELDS.includes(field));
  return [
    ...readRules(document, "deny", spec["deny"]),
    ...(isUnderstood ? readRules(document, "allow", spec["allow"]) : []),
  ];
}

function readRules(
  { namespace, name }: PolicyDocument,
  action: AccessRule["action"],
  items: unknown,
): AccessRule[] {
  if (!Array.isArray(items)) return [];
  return items.flatMap((item, at) => {
    const problems: Problem[] = [];
    ACCESS_RULE(item, [], problems);
    const known = { action, name: `AccessPolicy ${namespace}/${name}, ${action} ${at + 1}` };
    const everything = {
      conditions: "everything",
      from: undefined,
      methods: undefined,
      paths: undefined,
      ports: undefined,
    };
    if (problems.length > 0) return action === "deny" ? [{ ...known, ...everything }] : [];
    const { from, methods, paths } = item as Partial<Record<string, readonly string[] | null>>;
    const { ports } = item as { readonly ports?: readonly number[] | null };
    // An `allow` without conditions is what remains of a `from` whose entries were all removed.
    const isBlank =
      [from, methods, paths, ports].includes(null) || !(from ?? methods ?? paths ?? ports);
    if (action === "allow" && isBlank) return [];
    return [
      {
        ...known,
        conditions: describeConditions({ from, methods, paths, ports }),
        ports: ports ?? undefined,
        from: from ?? undefined,
        methods: methods?.map(action === "deny" ? compileDeniedMethod : compileWildcard),
        paths:
          action === "deny"
            ? paths?.flatMap((path) => [...new Set([path, meantPath(path)])]).map(compileDeniedPath)
            : paths?.map(compilePath),
      },
    ];
  });
}

function describeConditions(lists: Record<string, readonly unknown[] | null | undefined>): string {
  const given = Object.entries(lists).flatMap(([name, list]) =>
    list ? `${name} ${list.join(", ")}` : [],
  );
  return given.join("; ") || "everything";
}

/** `caller`: "shop/orders" or "node:web-17", as in rules. */
export function matchesCaller({ from }: Pick<AccessRule, "from">, caller: string): boolean {
  if (from === undefined) return true;
  const isNode = caller.startsWith("node:");
  return from.some((pattern) => {
    if (pattern === "*") return true;
    if (pattern.startsWith("node:") || isNode) return matchesWildcard(pattern, caller);
    const slash = pattern.indexOf("/");
    const end = caller.indexOf("/");
    return (
      end > 0 &&
      matchesWildcard(pattern.slice(0, slash), caller.slice(0, end)) &&
      matchesWildcard(pattern.slice(slash + 1), caller.slice(end + 1))
    );
  });
}

/**
 * The methods and paths inside a TCP connection are unknown, and actor calls have no path or port. A
 * condition on them then always matches in a `deny`, and never in an `allow`.
 */
export function matchesRequest(
  { action, methods, paths, ports }: AccessRule,
  { kind, method, path, ports: at }: AccessFacts,
): boolean {
  const isDeny = action === "deny";
  if (ports !== undefined) {
    // A `deny` that names the Service's port by mistake must not be without effect.
    const isDenied = isDeny && (at?.servicePorts.some((port) => ports.includes(port)) ?? true);
    if (!isDenied && !ports.includes(at?.podPort ?? 0)) return false;
  }
  if (methods !== undefined) {
    const isMet = kind === "tcp" ? isDeny : methods.some((fits) => fits(method));
    if (!isMet) return false;
  }
  if (paths === undefined) return true;
  return kind === "http" ? paths.some((fits) => fits(path)) : isDeny;
}

/** "/admin/*" is /admin and everything below it. */
function compilePath(pattern: string): Condition {
  const fits = compileWildcard(pattern);
  if (!pattern.endsWith("/*")) return fits;
  const fitsFolder = compileWildcard(pattern.slice(0, -2));
  return (path) => fits(path) || fitsFolder(path);
}

function compileDeniedMethod(pattern: string): Condition {
  const fits = compileWildcard(pattern.toUpperCase());
  return (method) => fits(method.toUpperCase());
}

/** Many servers ignore case, or a slash at the end. */
function compileDeniedPath(pattern: string): Condition {
  const fits = compilePath(pattern.toLowerCase().replace(/(?<=.)\/$/, ""));
  return (path) => {
    const lower = path.toLowerCase();
    return fits(lower) || (lower.endsWith("/") && fits(lower.slice(0, -1)));
  };
}

/** One text for each rule that is enforced. */
export function describeAccess(policy: PolicyDocument): readonly string[] {
  const dryRun = (policy.object["spec"] as { dryRun?: unknown } | undefined)?.dryRun === true;
  const rules = rulesOf(policy).map(({ name, conditions }) => `${name}: ${conditions}`);
  const closed = `AccessPolicy ${policy.namespace}/${policy.name}: refuses what no other policy allows`;
  return (rules.length === 0 ? [closed] : rules).map((text) =>
    dryRun ? `${text} (dry run)` : text,
  );
}
