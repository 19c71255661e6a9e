/** The DataPolicy objects in force, as the router, the actors and the observers of an agent ask for them. */

import { memoize } from "../../core/collections/memoize.ts";
import { nameOf, type PolicyDocument } from "../../core/policy.ts";
import type { DataRules, Privacy } from "../../core/privacy.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, MeshView } from "../../core/view.ts";
import type { CompiledRouting } from "../compiled-routing.ts";
import { DATA_POLICY_KIND, DATA_POLICY_SCHEMA } from "../documents/data-policies.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { targetsOf } from "../documents/targets.ts";
import { isValidRoute, Route } from "../routes/route.ts";
import { backendsOf } from "../services/declarations.ts";
import { CombinedRules, specOf } from "./data-rules.ts";

export interface DataPoliciesOptions {
  readonly view: () => MeshView;
  readonly routing: () => Pick<CompiledRouting, "backendsOf" | "externalHosts">;
  /** Of the applications on this host. */
  readonly namespace: string;
  /** Without it, all keys look alike. */
  readonly hashKey?: ((key: string) => string) | undefined;
}

export function isDataPolicy({ group, kind }: PolicyDocument): boolean {
  return group === OWN_GROUP && kind === DATA_POLICY_KIND;
}

export class DataPolicies implements Privacy {
  isEmpty = true;
  hasRegions = false;
  readonly hashKey: (key: string) => string;
  readonly #options: DataPoliciesOptions;
  /** By the service that they target, or by namespace. */
  #byTarget = new Map<string, PolicyDocument[]>();
  #byName = new Map<string, PolicyDocument>();
  /** By their names, so that equal sets of policies are one object. */
  #combined = new Map<string, CombinedRules>();
  #find: (service: string) => CombinedRules | null = () => null;
  #ofGateways: DataRules | undefined;
  #ofAll: DataRules | undefined;
  #local: { readonly services: unknown; readonly rules: DataRules | undefined } | undefined;

  constructor(options: DataPoliciesOptions) {
    this.#options = options;
    this.hashKey = options.hashKey ?? (() => "#");
  }

  compile(documents: readonly PolicyDocument[]): void {
    const own = documents.filter(
      (each) => isDataPolicy(each) && conforms(DATA_POLICY_SCHEMA, each.object),
    );
    this.isEmpty = own.length === 0;
    this.hasRegions = own.some((document) => specOf(document).regions !== undefined);
    this.#byName = new Map(own.map((document) => [nameOf(document), document]));
    this.#byTarget = new Map();
    for (const document of own) {
      const targets = targetsOf(document);
      for (const target of targets.length === 0 ? [document.namespace] : targets) {
        this.#byTarget.set(target, [...(this.#byTarget.get(target) ?? []), document]);
      }
    }
    this.#combined = new Map();
    this.#local = this.#ofAll = undefined;
    this.#find = memoize(
      (service) => this.#combine(this.policiesOf(service as ServiceKey)) ?? null,
    );
    const behind = this.isEmpty ? [] : documents.flatMap(gatewayBackendsOf);
    this.#ofGateways = this.#combine(behind.flatMap((service) => this.policiesOf(service)));
  }

  policiesOf(service: ServiceKey): readonly PolicyDocument[] {
    const namespace = service.slice(0, service.indexOf("/"));
    return [service, namespace].flatMap((target) => this.#byTarget.get(target) ?? []);
  }

  rulesOf(service: ServiceKey, also?: DataRules): DataRules | undefined {
    return this.isEmpty ? also : this.#union(this.#find(service) ?? undefined, also);
  }

  rulesOfBackends(service: ServiceKey | "gateways", also?: DataRules): DataRules | undefined {
    if (this.isEmpty) return also;
    if (service === "gateways") return this.#union(this.#ofGateways, also);
    const backends = this.#options.routing().backendsOf(service);
    return backends.reduce((rules, backend) => this.rulesOf(backend, rules), also);
  }

  rulesOfCaller(workload: string, isProven: boolean, also?: DataRules): DataRules | undefined {
    if (this.isEmpty) return also;
    const rules = workload === "" ? also : this.rulesOf(workload as ServiceKey, also);
    return isProven ? rules : this.#union(this.#rulesOfHost(), rules);
  }

  rulesOfAll(also?: DataRules): DataRules | undefined {
    this.#ofAll ??= this.#combine([...this.#byName.values()]);
    return this.#union(this.#ofAll, also);
  }

  /** For a client whose destination is not known. */
  addressOf(remote: string): string {
    return this.rulesOfAll()?.addressOf(remote) ?? remote;
  }

  regionOf(agent: NodeId): string {
    return this.#options.view().members.get(agent)?.certifiedRegion ?? "";
  }

  mayServe(instance: InstanceView, given: DataRules | undefined): boolean {
    const { service, registered, agent } = instance;
    const rules = registered === undefined ? given : this.rulesOf(registered.service, given);
    if (rules === undefined) return true;
    const { routing, view } = this.#options;
    if (routing().externalHosts.get(service) !== undefined) {
      // It has no certificate, so only its place among a policy's targets says that it is inside.
      const covering = this.policiesOf(service).map(nameOf);
      return (rules as CombinedRules).regional.every((each) => covering.includes(nameOf(each)));
    }
    const isInside = (host: NodeId) => rules.excluding(this.regionOf(host)) === undefined;
    return isInside(agent) && isInside(view().self);
  }

  /** Whether another member may see a record. The record may be older than the policy. */
  mayObserve(agent: NodeId, { service, route, dataPolicy }: DecisionRecord): boolean {
    if (!this.hasRegions) return true;
    const named = (dataPolicy?.split(", ") ?? []).flatMap((name) => this.#byName.get(name) ?? []);
    const serving = (route?.backend ?? service) as ServiceKey;
    const rules = this.rulesOf(service as ServiceKey, this.rulesOf(serving, this.#combine(named)));
    return rules?.excluding(this.regionOf(agent)) === undefined;
  }

  /** Of the host's namespace, and of all services with an instance here. */
  #rulesOfHost(): DataRules | undefined {
    const { services, self } = this.#options.view();
    if (this.#local?.services === services) return this.#local.rules;
    let rules: DataRules | undefined = this.#combine(
      this.#byTarget.get(this.#options.namespace) ?? [],
    );
    const { externalHosts } = this.#options.routing();
    for (const { key, instances } of services.values()) {
      if (this.#find(key) === null || externalHosts.get(key) !== undefined) continue;
      if (instances.some(({ agent }) => agent === self)) rules = this.rulesOf(key, rules);
    }
    this.#local = { services, rules };
    return rules;
  }

  #union(one: DataRules | undefined, other: DataRules | undefined): DataRules | undefined {
    if (one === undefined || other === undefined || one === other) return one ?? other;
    const [first, second] = [one as CombinedRules, other as CombinedRules];
    const known = first.unions.get(second);
    if (known !== undefined) return known;
    const both = this.#combine([...second.documents, ...first.documents]) as CombinedRules;
    first.unions.set(second, both);
    return both;
  }

  #combine(documents: readonly PolicyDocument[]): CombinedRules | undefined {
    if (documents.length === 0) return undefined;
    // A request may still hold the rules of a version that has been replaced.
    const byName = new Map(
      documents.map((each) => [nameOf(each), this.#byName.get(nameOf(each)) ?? each]),
    );
    const names = [...byName.keys()].sort();
    const rules =
      this.#combined.get(names.join()) ??
      new CombinedRules(names.map((name) => byName.get(name) as PolicyDocument));
    this.#combined.set(names.join(), rules);
    return rules;
  }
}

function gatewayBackendsOf(document: PolicyDocument): readonly ServiceKey[] {
  if (!isValidRoute(document)) return [];
  const route = new Route(document);
  const isAtGateway = route.spec.parentRefs?.some(({ kind }) => kind !== "Service") === true;
  return isAtGateway ? backendsOf(route).map(({ service }) => service) : [];
}
