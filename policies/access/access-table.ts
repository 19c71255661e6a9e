/**
 * Who may call which service, compiled from the AccessPolicy objects of the mesh. Services that no
 * policy selects are open to all callers.
 */

import { append } from "../../core/collections/maps.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { targetsOf } from "../documents/targets.ts";
import { RuleSet } from "./rule-set.ts";
import { type AccessRule, rulesOf } from "./rules.ts";

export interface ServiceAccess {
  /** Undefined if only dry-run policies select the service. */
  readonly enforced: RuleSet | undefined;
  /**
   * The rules that would apply if dry-run policies were enforced, too; undefined if there are none.
   */
  readonly trial: RuleSet | undefined;
}

export interface Policy {
  /** Undefined for all services in the namespace. */
  readonly targets: readonly ServiceKey[] | undefined;
  readonly isDryRun: boolean;
  readonly rules: readonly AccessRule[];
}

/** Peers name the services that their callers addressed. A full cache is cleared. */
const SERVICES_MAX = 16_384;

export class AccessTable {
  readonly #namespaces = new Map<string, Policy[]>();
  /** Compiled on demand, so only for this agent's services. */
  readonly #services = new Map<ServiceKey, ServiceAccess | undefined>();
  readonly #policies = new Map<PolicyDocument, Policy>();

  /** Objects that have not changed since `former` are not parsed again. */
  constructor(documents: Iterable<PolicyDocument>, former?: AccessTable) {
    for (const document of documents) {
      if (!isAccessPolicy(document)) continue;
      const policy = former?.policyOf(document) ?? readPolicy(document);
      this.#policies.set(document, policy);
      const { namespace } = document;
      append(this.#namespaces, namespace, policy);
    }
  }

  policyOf(document: PolicyDocument): Policy | undefined {
    return this.#policies.get(document);
  }

  /** The objects that select the service. */
  policiesOf(service: ServiceKey): readonly PolicyDocument[] {
    const selecting = [...this.#policies].filter(([{ namespace }, { targets }]) => {
      return targets?.includes(service) ?? service.startsWith(`${namespace}/`);
    });
    return selecting.map(([document]) => document);
  }

  /** Returns undefined if no policy selects the service. */
  find(service: ServiceKey): ServiceAccess | undefined {
    if (this.#namespaces.size === 0) return undefined;
    const known = this.#services.get(service);
    if (known !== undefined || this.#services.has(service)) return known;
    const namespace = service.slice(0, service.indexOf("/"));
    const policies = (this.#namespaces.get(namespace) ?? []).filter(
      ({ targets }) => targets === undefined || targets.includes(service),
    );
    const found = policies.length === 0 ? undefined : accessOf(policies);
    if (this.#services.size >= SERVICES_MAX) this.#services.clear();
    this.#services.set(service, found);
    return found;
  }
}

export function isAccessPolicy({ group, kind }: PolicyDocument): boolean {
  return group === OWN_GROUP && kind === "AccessPolicy";
}

function accessOf(policies: readonly Policy[]): ServiceAccess {
  const enforced = policies.filter(({ isDryRun }) => !isDryRun);
  const rules = (some: readonly Policy[]) => new RuleSet(some.flatMap((policy) => policy.rules));
  return {
    enforced: enforced.length === 0 ? undefined : rules(enforced),
    trial: enforced.length === policies.length ? undefined : rules(policies),
  };
}

/** Undefined for all services of its namespace. */
export function accessTargetsOf(document: PolicyDocument): readonly ServiceKey[] | undefined {
  const { spec } = document.object;
  const { targetRefs } = isRecord(spec) ? spec : {};
  return Array.isArray(targetRefs) && targetRefs.every(isRecord) ? targetsOf(document) : undefined;
}

function readPolicy(document: PolicyDocument): Policy {
  const { spec } = document.object;
  const { dryRun } = isRecord(spec) ? spec : {};
  return {
    targets: accessTargetsOf(document),
    isDryRun: dryRun === true,
    rules: rulesOf(document),
  };
}
