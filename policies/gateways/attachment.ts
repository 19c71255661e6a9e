/**
 * Determines which listeners of a Gateway accept a route, and for which hosts, or why none does.
 */
import type { PolicyDocument } from "../../core/policy.ts";
import type { Problem } from "../documents/condition.ts";
import { GATEWAY_GROUP } from "../documents/kind-schema.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import type { ParentRef } from "../documents/references.ts";
import type { Route } from "../routes/route.ts";
import { ANY_HOST, commonHosts } from "./hostnames.ts";
import type { Listener } from "./listeners.ts";
import { readNamespaceRule } from "./namespace-rules.ts";
import { admits } from "./namespaces.ts";

export interface Attachment {
  readonly listener: Listener;
  readonly hosts: readonly string[];
}

/** The Gateway or ListenerSet that a parentRef names; undefined for parents of other kinds. */
export function parentOf(
  { group = GATEWAY_GROUP, kind = "Gateway", namespace, name }: ParentRef,
  routeNamespace: string,
  index: PolicyIndex,
): PolicyDocument | undefined {
  if (!isGatewayRef({ group, kind })) return undefined;
  return index.find(kind, namespace ?? routeNamespace, name);
}

export function isGatewayRef({
  group = GATEWAY_GROUP,
  kind = "Gateway",
}: Pick<ParentRef, "group" | "kind">): boolean {
  return group === GATEWAY_GROUP && ["Gateway", "ListenerSet"].includes(kind);
}

/** `listeners`: the listeners of one Gateway, including those of its ListenerSets. */
export function attach(
  route: Route,
  ref: ParentRef,
  listeners: readonly Listener[],
  index: PolicyIndex,
): readonly Attachment[] | Problem {
  const { sectionName, port } = ref;
  const { namespace, kind } = route.document;
  const parent = parentOf(ref, namespace, index);
  const meant = listeners.filter(
    ({ spec, owner }) =>
      owner === parent &&
      (sectionName === undefined || spec.name === sectionName) &&
      (port === undefined || spec.port === port),
  );
  if (meant.length === 0) {
    const message = "the parent has no listener of this name and port";
    return { reason: "NoMatchingParent", message };
  }
  const open = meant.filter(
    ({ kinds, spec, owner }) =>
      kinds.includes(kind) &&
      admits(
        readNamespaceRule(spec.allowedRoutes?.namespaces, "Same"),
        owner.namespace,
        namespace,
        index,
      ),
  );
  if (open.length === 0) {
    const message = `no listener allows a ${kind} of namespace ${namespace}`;
    return { reason: "NotAllowedByListeners", message };
  }
  const attachments = open.flatMap((listener): Attachment[] => {
    const wanted = route.spec.hostnames ?? [ANY_HOST];
    const hosts = wanted.flatMap((host) => commonHosts(listener.host, host) ?? []);
    return hosts.length === 0 ? [] : [{ listener, hosts }];
  });
  if (attachments.length > 0) return attachments;
  const message = "no listener has a hostname in common with the route";
  return { reason: "NoMatchingListenerHostname", message };
}
