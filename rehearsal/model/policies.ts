/** The policies of a rehearsal: what agents store of them, and why one might have no effect. */
import { wantedPolicies } from "../../agent/policies/changes.ts";
import type { PolicyDocument, PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { PolicyIndex } from "../../policies/documents/policy-index.ts";
import type { MeshFacts } from "../../policies/kind-status.ts";
import { isRoute, parentService, Route } from "../../policies/routes/route.ts";
import { statusOf } from "../../policies/status.ts";
import type { SimAgent } from "../../sim/node/agent.ts";
import { ruleRequests } from "../capture/rule-requests.ts";
import type { Mesh } from "../mesh.ts";

/** TLS is not modelled, so these are left out, and HTTPS listeners take plain HTTP. */
const TLS_KINDS = ["Secret", "ConfigMap", "BackendTLSPolicy"];

export function isModelled({ kind }: PolicyObject): boolean {
  return !TLS_KINDS.includes(String(kind));
}

function withoutTls(object: PolicyObject): PolicyObject {
  const { kind, spec } = object;
  if (!["Gateway", "ListenerSet"].includes(String(kind)) || !isRecord(spec)) return object;
  const { tls: _, ...rest } = spec;
  const listeners = (spec["listeners"] as readonly Record<string, unknown>[]).map((listener) => {
    const { tls: _unused, ...plain } = listener;
    return listener["protocol"] === "HTTPS" ? { ...plain, protocol: "HTTP" } : listener;
  });
  return { ...object, spec: { ...rest, listeners } };
}

/** A later object replaces an earlier one of its name, as `policy apply` would. */
export function inForce(objects: readonly PolicyObject[], namespace: string): PolicyObject[] {
  const modelled = objects.filter(isModelled).map(withoutTls);
  return wantedPolicies(modelled, namespace).map(({ object }) => object);
}

/** Conditions of other types concern the hosts that a Gateway or a policy would run on. */
const ABOUT_EFFECT = ["Accepted", "ResolvedRefs", "Effective", "Protected", "Unambiguous"];

function complaintsIn(status: unknown): string[] {
  if (typeof status !== "object" || status === null) return [];
  const { type = "", status: holds, message } = status as Partial<Record<string, string>>;
  if (ABOUT_EFFECT.includes(type)) return holds === "False" ? [String(message)] : [];
  return Object.values(status).flatMap(complaintsIn);
}

/** What `policy get` would hold against each object, such as a target that does not exist. */
export function policyWarnings({ node }: SimAgent, { services }: Mesh): string[] {
  const listed = new Set([...services.values()].map(({ key }) => key));
  const documents: readonly PolicyDocument[] = [...node.policies.enforced()];
  const index = new PolicyIndex(documents);
  const service = (key: ServiceKey) => node.view().services.get(key);
  const facts: MeshFacts = {
    service,
    ports: (key) => service(key)?.instances.flatMap(({ ports }) => ports),
    hostsOf: () => ({ addresses: ["127.0.0.1"], unusable: [] }),
    excludedFrom: () => [],
  };
  return documents.flatMap((document) => {
    const refs = isRoute(document) ? (new Route(document).spec.parentRefs ?? []) : [];
    const parents = refs.flatMap((ref) => parentService(ref, document.namespace) ?? []);
    const unknown = parents.filter((key) => !listed.has(key));
    const complaints = new Set([
      ...complaintsIn(statusOf(document, documents, index, facts)),
      ...unknown.map((key) => `its parent ${key} is not in the mesh file, so nothing calls it`),
    ]);
    const title = `${document.kind} ${document.namespace}/${document.name}`;
    return [...complaints].map((complaint) => `${title}: ${complaint}`);
  });
}

/** By the names that records give them. */
export function rulesInForce({ node }: SimAgent): Iterable<string> {
  const objects = [...node.policies.enforced()].map(({ object, namespace, name }) => ({
    ...object,
    metadata: { namespace, name },
  }));
  return ruleRequests(objects).keys();
}

export function idleRuleWarning(rule: string): string {
  return `${rule} matches no request of the mesh file; if real ones match it, add a call with their path and headers`;
}
