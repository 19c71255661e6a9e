/** The status of a BackendTLSPolicy: for each of its Services, and each Gateway that routes to one. */

import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { InstanceView } from "../../core/view.ts";
import { BACKEND_TLS_KIND } from "../documents/backend-tls.ts";
import { conditionOf, dated, type Problem } from "../documents/condition.ts";
import { compareAge, groupedBy, type PolicyIndex } from "../documents/policy-index.ts";
import { parentOf } from "../gateways/attachment.ts";
import { gatewaySecretOf, notReadable, readerIdsOf } from "../gateways/client-secret.ts";
import { controllerOf } from "../gateways/gateway-status.ts";
import { gatewayOf } from "../gateways/listener-sets.ts";
import { isValidRoute, Route } from "../routes/route.ts";
import { backendsOf } from "../services/declarations.ts";
import {
  authorityProblems,
  missingSection,
  type TlsTarget,
  tlsTargetsOf,
  unreadablePart,
} from "./backend-tls.ts";

/** Gateway API's limit. */
const ANCESTORS_MAX = 16;

const rivalKey = ({ namespace }: PolicyDocument, { name, section = "" }: TlsTarget) =>
  `${namespace}/${name} ${section}`;
const rivalsAt = groupedBy((policy) =>
  policy.kind === BACKEND_TLS_KIND ? tlsTargetsOf(policy).map((to) => rivalKey(policy, to)) : [],
);
const routesTo = groupedBy((document) =>
  isValidRoute(document) ? backendsOf(new Route(document)).map(({ service }) => service) : [],
);

export function backendTlsStatus(
  policy: PolicyDocument,
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  isKnown: (service: ServiceKey) => boolean,
  instancesOf: (service: ServiceKey) => readonly InstanceView[] = () => [],
): Readonly<Record<string, unknown>> {
  const unreadable = unreadablePart(policy);
  const authorities = unreadable === undefined ? authorityProblems(policy, index) : [];
  const unresolved = authorities.find(Boolean);
  const isHopeless = unresolved !== undefined && authorities.every(Boolean);
  const invalid = isHopeless ? { ...unresolved, reason: "NoValidCACertificate" } : unreadable;
  const services: object[] = [];
  const gateways = new Map<PolicyDocument, object>();
  for (const target of tlsTargetsOf(policy)) {
    const service = serviceKey(policy.namespace, target.name);
    const message = `no agent offers ${service}, and no Service declares it`;
    const unknown = isKnown(service) ? undefined : { reason: "TargetNotFound", message };
    const missing = missingSection(policy, target, index);
    const problem = conflictOf(policy, target, documents) ?? invalid ?? missing ?? unknown;
    const conditions = [
      conditionOf("Accepted", problem),
      conditionOf("ResolvedRefs", unresolved ?? missing),
    ].map((each) => dated(each, policy));
    const section = target.section === undefined ? {} : { sectionName: target.section };
    const ancestorRef = { group: "", kind: "Service", name: target.name, ...section };
    services.push({ ancestorRef, controllerName: "grapevine.dev/mesh", conditions });
    for (const gateway of routesTo(documents, service).flatMap((to) => gatewaysOf(to, index))) {
      const keyless = keyProblemOf(gateway, instancesOf(service), index);
      const own = keyless && dated(conditionOf("ClientCertificateReadable", keyless), policy);
      // A Gateway has one entry, in which a problem must not be hidden by another target.
      if (gateways.has(gateway) && (problem ?? keyless) === undefined) continue;
      const { group, kind, namespace, name } = gateway;
      const controllerName = controllerOf(gateway, index);
      gateways.set(gateway, {
        ancestorRef: { group, kind, namespace, name },
        controllerName,
        conditions: own === undefined ? conditions : [...conditions, own],
      });
    }
  }
  return { ancestors: [...services, ...gateways.values()].slice(0, ANCESTORS_MAX) };
}

/** The agents of the instances present the Gateway's certificate, so they need its key. */
function keyProblemOf(
  gateway: PolicyDocument,
  instances: readonly InstanceView[],
  index: PolicyIndex,
): Problem | undefined {
  const secret = gatewaySecretOf(gateway, index);
  if (secret === undefined || "reason" in secret) return undefined;
  const readers = readerIdsOf(secret);
  const keyless = instances.filter(({ agent }) => !readers.includes(agent));
  const names = [...new Set(keyless.map(({ agentName }) => agentName))].sort();
  return names.length === 0 ? undefined : notReadable(secret, names.join(", "));
}

function conflictOf(
  policy: PolicyDocument,
  target: TlsTarget,
  documents: readonly PolicyDocument[],
): Problem | undefined {
  const [first] = rivalsAt(documents, rivalKey(policy, target)).toSorted(compareAge);
  if (first === undefined || first.name === policy.name) return undefined;
  const message = `${first.kind} ${first.namespace}/${first.name} is older and applies to ${first.namespace}/${target.name}`;
  return { reason: "Conflicted", message };
}

function gatewaysOf(route: PolicyDocument, index: PolicyIndex): readonly PolicyDocument[] {
  return (new Route(route).spec.parentRefs ?? []).flatMap((ref) => {
    const parent = parentOf(ref, route.namespace, index);
    return (parent && gatewayOf(parent, index)) ?? [];
  });
}
