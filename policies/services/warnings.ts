/** What works, but probably not as the author of a Service or a route means it to. */

import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { type InstanceView, POD_TAG, type ServiceView } from "../../core/view.ts";
import { isAccessPolicy } from "../access/access-table.ts";
import type { Condition } from "../documents/condition.ts";
import { groupedBy } from "../documents/policy-index.ts";
import { targetsOf } from "../documents/targets.ts";
import { isInjectedFault } from "../faults/injection.ts";
import { isRateLimit } from "../limits/rate-limits.ts";
import { CLUSTER_TAG } from "../network/contract.ts";
import { isRoute, Route } from "../routes/route.ts";
import { backendsOf, declareServices, isService } from "./declarations.ts";

type FindService = (service: ServiceKey) => ServiceView | undefined;

const REQUEST_ROUTES = ["HTTPRoute", "GRPCRoute"];

export function serviceWarnings(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  find: FindService,
): readonly Condition[] {
  if (isService(document)) return selectorWarnings(document, find);
  if (isInjectedFault(document)) {
    return [...instanceWarnings(document, documents, find), ...headerWarnings(document, find)];
  }
  if (!isRoute(document)) return [];
  const route = new Route(document);
  const backends = new Set(backendsOf(route).map(({ service }) => service));
  const parents = new Set(route.parents().map(({ service }) => service));
  return [...parents].flatMap((parent) => {
    const { protocol, instances = [] } = find(parent) ?? {};
    if (protocol === "tcp" && instances.length > 0 && REQUEST_ROUTES.includes(document.kind)) {
      const message = `${parent} is registered as tcp, so its requests are not read; use a TCPRoute, or register it as http or grpc`;
      return { type: "Effective", status: "False", reason: "ParentIsTcp", message };
    }
    const takesRequests = protocol !== "tcp" && protocol !== undefined;
    return [...backends].flatMap((backend) =>
      [
        (takesRequests ? tcpBackendWarning(parent, backend, find) : undefined) ?? [],
        bypassWarning(parent, backend, documents, find) ?? [],
      ].flat(),
    );
  });
}

/** Where a policy protects a route's parent, but not its backends. */
export function bypassWarnings(
  policy: PolicyDocument,
  documents: readonly PolicyDocument[],
  routing: { backendsOf(service: ServiceKey): readonly ServiceKey[] },
  find: FindService,
): readonly Condition[] {
  if (!isProtection(policy)) return [];
  return targetsOf(policy).flatMap((parent) =>
    routing
      .backendsOf(parent)
      .flatMap((backend) => bypassWarning(parent, backend, documents, find) ?? []),
  );
}

function tcpBackendWarning(
  parent: ServiceKey,
  backend: ServiceKey,
  find: FindService,
): Condition | undefined {
  if (find(backend)?.protocol !== "tcp") return undefined;
  const message = `${backend} is registered as tcp, so the HTTP requests of ${parent} fail there; register both with the same protocol`;
  return { type: "ResolvedRefs", status: "False", reason: "UnsupportedProtocol", message };
}

export const routesTo = groupedBy((document) =>
  isRoute(document) ? new Route(document).parents().map(({ service }) => service) : [],
);

/** A Fault may be limited to instances that do not exist. */
function instanceWarnings(
  fault: PolicyDocument,
  documents: readonly PolicyDocument[],
  find: FindService,
): readonly Condition[] {
  const named = specOf(fault)["instances"];
  if (!Array.isArray(named)) return [];
  const targets = targetsOf(fault);
  const backends = targets
    .flatMap((target) => routesTo(documents, target))
    .flatMap((route) => backendsOf(new Route(route)).map(({ service }) => service));
  const instances = [...targets, ...backends].flatMap((service) => find(service)?.instances ?? []);
  const ids = new Set(
    instances.flatMap((each) => [(each.registered ?? each).id, each.tags[POD_TAG]]),
  );
  const unknown = named.filter((id) => !ids.has(id));
  if (unknown.length === 0) return [];
  const message = `its targets have no instance ${unknown.join(", ")}; see \`grapevine services\``;
  return [{ type: "ResolvedRefs", status: "False", reason: "InstanceNotFound", message }];
}

function headerWarnings(fault: PolicyDocument, find: FindService): readonly Condition[] {
  if (specOf(fault)["headers"] === undefined) return [];
  return targetsOf(fault).flatMap((target): Condition[] => {
    const instances = find(target)?.instances ?? [];
    if (instances.length === 0 || instances.some(({ protocol }) => protocol !== "tcp")) return [];
    const message = `${target} is served as tcp, so its headers are not read; register it as http or grpc, or name its Service's port so`;
    return [{ type: "Effective", status: "False", reason: "TargetIsTcp", message }];
  });
}

function selectorWarnings(document: PolicyDocument, find: FindService): readonly Condition[] {
  const [declaration] = declareServices([document], []);
  const instances = find(serviceKey(document.namespace, document.name))?.instances ?? [];
  if (instances.length === 0) {
    if (declaration?.selector === undefined) return [];
    const labels = Object.entries(declaration.selector).map((label) => label.join("="));
    const message =
      `the selector ${labels.join(",")} matches no instance; "app" is an instance's service, ` +
      `"version" its version, and other keys are its tags`;
    return [{ type: "ResolvedRefs", status: "False", reason: "NoInstanceSelected", message }];
  }
  return (declaration?.ports ?? [])
    .filter(({ port }) => !instances.some(({ ports }) => ports.includes(port)))
    .map(({ port }) => {
      const message = `no instance serves port ${port}; set its targetPort to a registered port`;
      return { type: "ResolvedRefs", status: "False", reason: "PortNotFound", message };
    });
}

function bypassWarning(
  parent: ServiceKey,
  backend: ServiceKey,
  documents: readonly PolicyDocument[],
  find: FindService,
): Condition | undefined {
  const { instances = [] } = find(backend) ?? {};
  // Instances keep the policies of the service under which they are registered.
  const areParents = instances.every(({ registered }) => registered?.service === parent);
  if (backend === parent || (instances.length > 0 && areParents)) return undefined;
  const ofBackend = protectionOf(backend, documents);
  const inherits =
    !ofBackend.some(isAccessPolicy) && sharePorts(instances, find(parent)?.instances ?? []);
  const missing = protectionOf(parent, documents).filter((policy) => {
    if (inherits && isAccessPolicy(policy)) return false;
    return !ofBackend.some((other) => other === policy || hasSameRules(other, policy));
  });
  if (missing.length === 0) return undefined;
  const names = missing.map(({ kind, namespace, name }) => `${kind} ${namespace}/${name}`);
  const message =
    `${backend} can be called directly, without ${names.join(" and ")} of ${parent}; add it to ` +
    "their targetRefs, or protect it in the same way";
  return { type: "Protected", status: "False", reason: "BackendLessProtected", message };
}

/** Whether all of `pods` listen where `others` do, whose access policies then cover them. */
function sharePorts(pods: readonly InstanceView[], others: readonly InstanceView[]): boolean {
  if (pods.length === 0 || pods.some(({ tags }) => tags[CLUSTER_TAG] === undefined)) return false;
  const portsOf = ({ agent, address }: InstanceView) =>
    address.split(",").map((each) => `${agent} ${each}`);
  const covered = new Set(others.flatMap(portsOf));
  return pods.flatMap(portsOf).every((each) => covered.has(each));
}

/** By service, or by namespace for those without targets. */
const protecting = groupedBy((policy) => {
  const targets = isProtection(policy) ? targetsOf(policy) : undefined;
  return targets?.length === 0 ? [policy.namespace] : (targets ?? []);
});

/** The enforced access policies and limits of a service. */
function protectionOf(
  service: ServiceKey,
  documents: readonly PolicyDocument[],
): readonly PolicyDocument[] {
  const namespace = service.slice(0, service.indexOf("/"));
  return [...protecting(documents, namespace), ...protecting(documents, service)];
}

function isProtection(document: PolicyDocument): boolean {
  return (isAccessPolicy(document) || isRateLimit(document)) && specOf(document)["dryRun"] !== true;
}

/** Only a policy with the same rules is known to be as strict. */
function hasSameRules(one: PolicyDocument, other: PolicyDocument): boolean {
  if (one.kind !== other.kind) return false;
  const [rules, wanted] = [one, other].map((each) => {
    const { targetRefs: _, ...rest } = specOf(each);
    return JSON.stringify(rest);
  });
  return rules === wanted;
}

function specOf({ object }: PolicyDocument): Readonly<Record<string, unknown>> {
  return (object["spec"] ?? {}) as Readonly<Record<string, unknown>>;
}
