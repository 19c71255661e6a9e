/** Checks requirements against a mesh, or against files alone. What cannot be known is never "met". */
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { matchesWildcard } from "../../core/wildcard.ts";
import { AccessTable } from "../access/access-table.ts";
import { rulesOf } from "../access/rules.ts";
import { FAULT_KIND } from "../documents/injected-faults.ts";
import { isDryRun, reachOf } from "../reach.ts";
import { lifetimeMs, type Requirement, type RequirementRule } from "./schema.ts";

export interface AgentFacts {
  readonly name: string;
  /** Of its certificate; undefined if that is not known. */
  readonly lifetimeMs: number | undefined;
  /** "allow", "deny", or "unknown" for an earlier release; "" if it has not answered. */
  readonly egress: string;
}

export interface RequirementFacts {
  readonly documents: readonly PolicyDocument[];
  readonly services: readonly ServiceKey[];
  /** Undefined if only files are checked. */
  readonly mesh:
    | { readonly agents: readonly AgentFacts[]; readonly revokedSigners: readonly string[] }
    | undefined;
}

export interface RequirementResult {
  readonly rule: RequirementRule;
  /** The requirement as a sentence. */
  readonly text: string;
  /** "unknown": some agents have not answered. "skipped": it takes a mesh. "empty": nothing matches. */
  readonly status: "met" | "violated" | "unknown" | "skipped" | "empty";
  /** What violates it, or else what is unknown. */
  readonly details: readonly string[];
  readonly remedy: string;
}

interface Outcome {
  readonly checked: number;
  readonly violations: readonly string[];
  readonly unknown?: readonly string[];
}

interface Check {
  /** `scope`: "service in shop/*" or "agent". */
  readonly text: (scope: string, requirement: Requirement) => string;
  readonly remedy: string;
  readonly run: (requirement: Requirement, facts: RequirementFacts) => Outcome | undefined;
}

const CHECKS: Readonly<Record<RequirementRule, Check>> = {
  "access-enforced": {
    text: (scope) => `every service${scope} has an enforced AccessPolicy`,
    remedy: "Apply an AccessPolicy without dryRun; see: grapevine access suggest NAMESPACE",
    run: (requirement, facts) => {
      const table = new AccessTable(facts.documents);
      return eachService(requirement, facts, (service) => {
        const { enforced, trial } = table.find(service) ?? {};
        if (enforced !== undefined) return [];
        return [`${service} has ${trial === undefined ? "no AccessPolicy" : "only a dry run"}`];
      });
    },
  },
  "callers-named": {
    text: (scope) => `no AccessPolicy admits every caller to a service${scope}`,
    remedy: "List the callers in the rule's from",
    run: (requirement, facts) =>
      eachPolicy(requirement, facts, "AccessPolicy", (policy) =>
        rulesOf(policy)
          .filter(({ action, from }) => action === "allow" && (from?.some(isEveryone) ?? true))
          .map(({ name }) => `${name} does not name its callers`),
      ),
  },
  "rate-limited": {
    text: (scope) => `every service${scope} has an enforced RateLimit`,
    remedy: "Apply a RateLimit without dryRun",
    run: (requirement, facts) => {
      const limited = new Set(enforced(facts, "RateLimit").flatMap(reachOf));
      return eachService(requirement, facts, (service) =>
        limited.has(service) ? [] : [`${service} has no enforced RateLimit`],
      );
    },
  },
  "no-faults": {
    text: (scope) => `no Fault targets a service${scope}`,
    remedy: "Delete the Fault; see: grapevine policy get fault",
    run: (requirement, facts) =>
      eachPolicy(requirement, facts, FAULT_KIND, ({ namespace, name }) => [
        `Fault ${namespace}/${name} injects errors or delays`,
      ]),
  },
  "certificate-lifetime": {
    text: (scope, { max }) => `no certificate of an agent${scope} lives longer than ${max}`,
    remedy: "Issue their certificates again with a shorter --ttl",
    run: (requirement, facts) =>
      eachAgent(requirement, facts, ({ name, lifetimeMs: ms }) => {
        if (ms === undefined) return undefined;
        if (ms <= lifetimeMs(requirement.max ?? "")) return [];
        return [`that of ${name} lives ${formatLifetime(ms)}`];
      }),
  },
  "egress-denied": {
    text: (scope) => `every agent${scope} denies egress`,
    remedy: "Start these agents with --egress deny",
    run: (requirement, facts) =>
      eachAgent(requirement, facts, ({ name, egress }) => {
        if (egress === "" || egress === "deny") return egress === "" ? undefined : [];
        return [egress === "allow" ? `${name} allows it` : `${name} is too old to tell`];
      }),
  },
  "no-revoked-signers": {
    text: () => "no policy in force has a revoked signer",
    remedy: "Review these objects, and apply them again with a valid --signer",
    run: (_, { mesh }) => mesh && { checked: 1, violations: mesh.revokedSigners },
  },
};

export function checkRequirements(
  requirements: readonly Requirement[],
  facts: RequirementFacts,
): readonly RequirementResult[] {
  return requirements.map((requirement) => {
    const { rule, services, agents, except } = requirement;
    const { text, remedy, run } = CHECKS[rule];
    const only = services ?? agents;
    const scope = `${only ? ` in ${only.join(", ")}` : ""}${except ? ` except ${except.join(", ")}` : ""}`;
    return { rule, text: text(scope, requirement), ...judge(run(requirement, facts)), remedy };
  });
}

function judge(outcome: Outcome | undefined): Pick<RequirementResult, "status" | "details"> {
  if (outcome === undefined) return { status: "skipped", details: [] };
  const { checked, violations, unknown = [] } = outcome;
  if (violations.length > 0) return { status: "violated", details: violations };
  if (unknown.length > 0) return { status: "unknown", details: unknown };
  return { status: checked === 0 ? "empty" : "met", details: [] };
}

/** The services that files name; one with a selector stands for the service that it selects. */
export function servicesNamedBy(documents: readonly PolicyDocument[]): readonly ServiceKey[] {
  const selected = new Map<string, ServiceKey>();
  for (const { kind, namespace, name, object } of documents) {
    const { selector } = (object["spec"] ?? {}) as {
      readonly selector?: { readonly app?: string };
    };
    if (kind !== "Service" || selector?.app === undefined) continue;
    selected.set(serviceKey(namespace, name), serviceKey(namespace, selector.app));
  }
  const named = documents.flatMap(reachOf).filter((service) => !service.includes("*"));
  return [...new Set(named.map((service) => selected.get(service) ?? (service as ServiceKey)))];
}

function covers({ services, agents, except = [] }: Requirement, name: string): boolean {
  const fits = (pattern: string) => matchesWildcard(pattern, name);
  return ((services ?? agents)?.some(fits) ?? true) && !except.some(fits);
}

/** A service that a requirement spells out must comply before its first instance starts. */
function eachService(
  requirement: Requirement,
  facts: RequirementFacts,
  violationsOf: (service: ServiceKey) => readonly string[],
): Outcome {
  const spelled = (requirement.services ?? []).filter((pattern) => !pattern.includes("*"));
  const all = new Set([...facts.services, ...(spelled as ServiceKey[])]);
  const services = [...all].filter((service) => covers(requirement, service)).sort();
  return { checked: services.length, violations: services.flatMap(violationsOf) };
}

function eachPolicy(
  requirement: Requirement,
  facts: RequirementFacts,
  kind: string,
  violationsOf: (policy: PolicyDocument) => readonly string[],
): Outcome {
  // A policy for a whole namespace reaches every service there that the requirement could name.
  const isReached = (reach: string) => {
    const [namespace = "", name] = reach.split("/");
    if (name !== "*") return covers(requirement, reach);
    return (requirement.services ?? ["*/*"]).some((pattern) => {
      const [space = "", names] = pattern.split("/");
      return matchesWildcard(space, namespace) && covers(requirement, `${namespace}/${names}`);
    });
  };
  const policies = enforced(facts, kind).filter((policy) => reachOf(policy).some(isReached));
  const { checked } = eachService(requirement, facts, () => []);
  return { checked: checked + policies.length, violations: policies.flatMap(violationsOf) };
}

/** `violationsOf` gives undefined for an agent of which too little is known. */
function eachAgent(
  requirement: Requirement,
  { mesh }: RequirementFacts,
  violationsOf: (agent: AgentFacts) => readonly string[] | undefined,
): Outcome | undefined {
  const agents = mesh?.agents.filter(({ name }) => covers(requirement, name));
  if (agents === undefined) return undefined;
  const unknown = agents.filter((agent) => violationsOf(agent) === undefined);
  return {
    checked: agents.length,
    violations: agents.flatMap((agent) => violationsOf(agent) ?? []),
    unknown: unknown.map(({ name }) => `${name} has not answered`),
  };
}

function enforced({ documents }: RequirementFacts, kind: string): readonly PolicyDocument[] {
  return documents.filter((document) => document.kind === kind && !isDryRun(document));
}

function isEveryone(pattern: string): boolean {
  return /^(?:\*+|\*+\/\*+|node:\*+)$/.test(pattern);
}

function formatLifetime(ms: number): string {
  const hours = Math.round(ms / 360_000) / 10;
  return hours < 48 ? `${hours}h` : `${Math.round(hours / 2.4) / 10}d`;
}
