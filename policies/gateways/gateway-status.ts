/** The status of Gateways, their ListenerSets and GatewayClasses, in the form of Gateway API. */
import type { PolicyDocument } from "../../core/policy.ts";
import { type Condition, conditionOf, dated, type Problem } from "../documents/condition.ts";
import type { GatewaySpec } from "../documents/gateways.ts";
import { GATEWAY_GROUP } from "../documents/kind-schema.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { isRoute, Route } from "../routes/route.ts";
import { validateRoute } from "../routes/route-problem.ts";
import { attach, parentOf } from "./attachment.ts";
import { hasOptionalChecks } from "./client-certificates.ts";
import { gatewaySecretOf } from "./client-secret.ts";
import { gatewayOf, isAllowed } from "./listener-sets.ts";
import {
  addressesOf,
  isListening,
  type Listener,
  listenersOf,
  validateGateway,
} from "./listeners.ts";

export const GATEWAY_CONTROLLER = "grapevine.dev/gateway";

const SERVES_ANYBODY: Condition = {
  type: "InsecureFrontendValidationMode",
  status: "True",
  reason: "ConfigurationChanged",
  message: "clients without a valid certificate are accepted, too",
};

/** Where a Gateway is served. */
export interface GatewayHosts {
  /** The addresses of live agents that may serve the Gateway. */
  readonly addresses: readonly string[];
  /** The addresses on which this agent failed to listen. */
  readonly unusable: readonly string[];
  /** Why ports of the Gateway are not open on this agent. */
  readonly closed?: readonly string[];
  /** Whose failures those are, if not this agent's. */
  readonly agent?: string;
}

/** There is no other controller in the mesh, so every controller name refers to this one. */
export function controllerOf(gateway: PolicyDocument, index: PolicyIndex): string {
  const { gatewayClassName } = gateway.object["spec"] as GatewaySpec;
  const spec = index.find("GatewayClass", "", gatewayClassName)?.object["spec"];
  return (
    (spec as { readonly controllerName: string } | undefined)?.controllerName ?? GATEWAY_CONTROLLER
  );
}

export function gatewayClassStatus(document: PolicyDocument) {
  const { parametersRef } = document.object["spec"] as { readonly parametersRef?: unknown };
  const message = "parametersRef is not supported";
  const problem =
    parametersRef === undefined ? undefined : { reason: "InvalidParameters", message };
  return { conditions: [dated(conditionOf("Accepted", problem), document)] };
}

const LISTENERS_NOT_VALID: Problem = {
  reason: "ListenersNotValid",
  message: "see the conditions of the listeners",
};

export function gatewayStatus(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  hosts: GatewayHosts,
) {
  const { addresses: asked = [] } = document.object["spec"] as GatewaySpec;
  const { addresses, unusable } = hosts;
  const wanted = asked.filter(({ value = "" }) => value !== "" && !unusable.includes(value));
  const problem = validateGateway(document);
  const all = listenersOf(document, index);
  const listeners = all.filter(({ owner }) => owner === document);
  const isAnyOpen = listeners.some(isListening);
  const unserved = validateHosts(document, hosts);
  const acceptance = conditionOf(
    "Accepted",
    problem ?? (isAnyOpen ? undefined : LISTENERS_NOT_VALID),
  );
  const areAllOpen = listeners.every(isListening);
  const secret = gatewaySecretOf(document, index);
  const isBound = addresses.length > 0 && isAnyOpen;
  return {
    addresses: isBound ? boundAddresses(addressesOf(document).length, wanted, addresses) : [],
    conditions: [
      areAllOpen || problem !== undefined ? acceptance : { ...acceptance, ...LISTENERS_NOT_VALID },
      conditionOf(
        "Programmed",
        isAnyOpen ? unserved : { ...LISTENERS_NOT_VALID, reason: "Invalid" },
      ),
      ...(secret === undefined
        ? []
        : [conditionOf("ResolvedRefs", "reason" in secret ? secret : undefined)]),
      ...(hasOptionalChecks(document) ? [SERVES_ANYBODY] : []),
    ].map((condition) => dated(condition, document)),
    listeners: listeners.map((each) => listenerStatus(each, all, documents, index, unserved)),
    attachedListenerSets: new Set(
      all.flatMap((each) => (each.owner !== document && isListening(each) ? each.owner : [])),
    ).size,
  };
}

export function listenerSetStatus(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  hostsOf: (gateway: PolicyDocument) => GatewayHosts,
) {
  const gateway = gatewayOf(document, index);
  const all = gateway === undefined ? [] : listenersOf(gateway, index);
  const listeners = all.filter(({ owner }) => owner === document);
  const problem = validateSet(document, gateway, index);
  const invalid = problem ?? (listeners.some(isListening) ? undefined : LISTENERS_NOT_VALID);
  const unserved = gateway && validateHosts(gateway, hostsOf(gateway));
  return {
    conditions: [
      conditionOf("Accepted", invalid),
      conditionOf("Programmed", invalid ?? unserved),
    ].map((condition) => dated(condition, document)),
    listeners: listeners.map((each) => listenerStatus(each, all, documents, index, unserved)),
  };
}

function validateSet(
  set: PolicyDocument,
  gateway: PolicyDocument | undefined,
  index: PolicyIndex,
): Problem | undefined {
  if (gateway === undefined) {
    return { reason: "ParentNotAccepted", message: "the Gateway in parentRef does not exist" };
  }
  if (!isAllowed(set, gateway, index)) {
    const message = `allowedListeners of the Gateway does not allow ListenerSets from ${set.namespace}`;
    return { reason: "NotAllowed", message };
  }
  const problem = validateGateway(gateway);
  return problem && { ...problem, reason: "ParentNotAccepted" };
}

/** Returns why a Gateway with valid listeners is not being served. */
function validateHosts(
  gateway: PolicyDocument,
  { addresses, unusable, closed = [], agent = "this agent" }: GatewayHosts,
): Problem | undefined {
  if (addresses.length === 0) {
    const message = "no live agent with the label gateway=true has a certificate that permits it";
    return { reason: "NoResources", message };
  }
  const lost = addressesOf(gateway).filter((value) => unusable.includes(value));
  if (lost.length === 0) {
    if (closed.length === 0) return undefined;
    return { reason: "Pending", message: `${agent} ${closed.join("; ")}; it keeps trying` };
  }
  return { reason: "AddressNotUsable", message: `${agent} cannot listen at ${lost.join(", ")}` };
}

function listenerStatus(
  listener: Listener,
  listeners: readonly Listener[],
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  unserved: Problem | undefined,
) {
  const { owner, spec, kinds, protocolFault, conflict, referenceFault } = listener;
  // Gateways and ListenerSets use different reasons for the same condition.
  const reason = (owner.kind === "ListenerSet" ? conflict?.reason : undefined) ?? "Invalid";
  const closed: Problem = { reason, message: "the listener is invalid" };
  return {
    name: spec.name,
    supportedKinds: kinds.map((kind) => ({ group: GATEWAY_GROUP, kind })),
    attachedRoutes: attachedRoutes(listener, listeners, documents, index),
    conditions: [
      conditionOf("Accepted", protocolFault ?? conflict),
      conflicted(conflict),
      conditionOf("ResolvedRefs", referenceFault),
      conditionOf("Programmed", isListening(listener) ? unserved : closed),
    ].map((each) => dated(each, owner)),
  };
}

function conflicted(conflict: Problem | undefined): Condition {
  const type = "Conflicted";
  if (conflict !== undefined) return { type, status: "True", ...conflict };
  return { type, status: "False", reason: "NoConflicts", message: "" };
}

/** Counts accepted routes, even if the listener itself is not accepted. */
function attachedRoutes(
  listener: Listener,
  listeners: readonly Listener[],
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
): number {
  const routes = documents.filter(isRoute).map((document) => new Route(document));
  return routes.filter(
    (route) =>
      validateRoute(route) === undefined &&
      (route.spec.parentRefs ?? []).some((ref) => {
        const { namespace } = route.document;
        if (parentOf(ref, namespace, index) !== listener.owner) return false;
        const attached = attach(route, ref, listeners, index);
        return !("reason" in attached) && attached.some((each) => each.listener === listener);
      }),
  ).length;
}

/** The addresses specified by the Gateway, or else those of the agents. */
function boundAddresses(
  named: number,
  usable: NonNullable<GatewaySpec["addresses"]>,
  hosts: readonly string[],
) {
  const addresses = named > 0 ? usable : hosts.map((value) => ({ type: "IPAddress", value }));
  return addresses.map(({ type = "IPAddress", value }) => {
    return { type, value };
  });
}
