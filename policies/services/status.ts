/** The status of policies attached to services, in the format of Gateway API. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { type Condition, dated } from "../documents/condition.ts";
import { EXTERNAL_HOST_KIND } from "../documents/external-hosts.ts";
import { compareAge, groupedBy } from "../documents/policy-index.ts";
import { ACTOR_KIND, targetOf, targetRefsOf, targetsOf } from "../documents/targets.ts";

const CONTROLLER = "grapevine.dev/mesh";

const rivalKey = ({ group, kind }: PolicyDocument, service: string) =>
  `${group} ${kind} ${service}`;
const rivalsAt = groupedBy((policy) =>
  policy.kind === "ServicePolicy"
    ? targetsOf(policy).map((service) => rivalKey(policy, service))
    : [],
);
const oldest = new WeakMap<readonly PolicyDocument[], PolicyDocument | undefined>();

function oldestOf(rivals: readonly PolicyDocument[]): PolicyDocument | undefined {
  if (!oldest.has(rivals)) oldest.set(rivals, rivals.toSorted(compareAge)[0]);
  return oldest.get(rivals);
}

/** Of several policies of one kind for a service, only the oldest applies. */
export function attachedStatus(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  isKnown: (service: ServiceKey) => boolean,
): Readonly<Record<string, unknown>> {
  const ancestors = targetRefsOf(document).map((ref) => {
    const service = targetOf(document.namespace, ref);
    const first = oldestOf(rivalsAt(documents, rivalKey(document, service)));
    const older =
      first && first !== document && compareAge(first, document) < 0 ? first : undefined;
    const kind = ref.kind === ACTOR_KIND ? ACTOR_KIND : "Service";
    return {
      ancestorRef: { group: "", kind, name: ref.name },
      controllerName: CONTROLLER,
      conditions: [dated(judge(service, older, isKnown(service)), document)],
    };
  });
  return { ancestors };
}

const declaredIn = groupedBy(({ kind, namespace }) =>
  kind === "Service" || kind === EXTERNAL_HOST_KIND ? [namespace] : [],
);
const offeredNamespaces = new WeakMap<MeshView["services"], ReadonlySet<string>>();

/** A policy for a whole namespace is accepted before its first service exists, but so is a mistyped one. */
export function emptyNamespace(
  document: PolicyDocument,
  { services }: MeshView,
  documents: readonly PolicyDocument[],
): Condition[] {
  if (targetRefsOf(document).length > 0) return [];
  const { namespace } = document;
  const offered =
    offeredNamespaces.get(services) ??
    new Set([...services.keys()].map((key) => key.slice(0, key.indexOf("/"))));
  offeredNamespaces.set(services, offered);
  if (offered.has(namespace) || declaredIn(documents, namespace).length > 0) return [];
  const message = `no agent offers a service in the namespace ${namespace}, and no Service declares one, so the policy applies to nothing`;
  return [{ type: "Effective", status: "False", reason: "TargetNotFound", message }];
}

function judge(
  service: ServiceKey,
  older: PolicyDocument | undefined,
  isKnown: boolean,
): Condition {
  const type = "Accepted";
  if (older !== undefined) {
    const message = `${older.kind} ${older.namespace}/${older.name} is older and applies to ${service}`;
    return { type, status: "False", reason: "Conflicted", message };
  }
  if (!isKnown) {
    const message = `no agent offers ${service}, and no Service declares it`;
    return { type, status: "False", reason: "TargetNotFound", message };
  }
  return { type, status: "True", reason: type, message: "" };
}
