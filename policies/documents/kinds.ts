/**
 * The kinds of objects that can be applied, and the schemas that this version of Grapevine
 * supports.
 */

import type { PolicyDocument, PolicyKey, PolicyObject } from "../../core/policy.ts";
import type { Problem } from "../../core/schema/problem.ts";
import { anything, isAbsent, labels, object, type Schema, text } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { ACCESS_POLICY } from "./access-policies.ts";
import { BACKEND_TLS_KIND, BACKEND_TLS_POLICY } from "./backend-tls.ts";
import { NAMESPACE_SPEC, SERVICE } from "./core-kinds.ts";
import { DATA_POLICY, DATA_POLICY_KIND } from "./data-policies.ts";
import { EXPERIMENTAL_GROUP, EXTERNAL_HOST, EXTERNAL_HOST_KIND } from "./external-hosts.ts";
import { GATEWAY, GATEWAY_CLASS, LISTENER_SET, REFERENCE_GRANT } from "./gateways.ts";
import { FAULT_KIND, INJECTED_FAULT } from "./injected-faults.ts";
import { RATE_LIMIT } from "./rate-limits.ts";
import { NAMESPACE, OBJECT_NAME } from "./references.ts";
import { GRPC_ROUTE, HTTP_ROUTE, TCP_ROUTE, TLS_ROUTE } from "./routes.ts";
import { SERVICE_POLICY } from "./service-policies.ts";

export const GATEWAY_GROUP = "gateway.networking.k8s.io";
/** The API group of Grapevine's own kinds, which Gateway API does not cover. */
export const OWN_GROUP = "grapevine.dev";

interface Kind {
  readonly group: string;
  readonly versions: readonly string[];
  /** False for cluster-scoped kinds. */
  readonly hasNamespace: boolean;
  /** The fields besides apiVersion, kind, metadata and status. */
  readonly fields: Readonly<Record<string, Schema>>;
  readonly required: readonly string[];
  readonly attachment?: Attachment;
}

/** How policies of one kind apply to a service that several name: all of them, or the oldest. */
type Attachment = "cumulative" | "exclusive";

function gatewayApi(versions: string, spec: Schema, hasNamespace = true): Kind {
  const fields = { spec };
  const required = ["spec"];
  return { group: GATEWAY_GROUP, versions: versions.split(" "), hasNamespace, fields, required };
}

function own(spec: Schema, attachment: Attachment): Kind {
  const [fields, required] = [{ spec }, ["spec"]];
  return { group: OWN_GROUP, versions: ["v1"], hasNamespace: true, fields, required, attachment };
}

/** Fields of core objects that are not used here are ignored. */
function core(fields: Readonly<Record<string, Schema>>, hasNamespace = true): Kind {
  return { group: "", versions: ["v1"], hasNamespace, fields, required: [] };
}

const KINDS: Readonly<Record<string, Kind>> = {
  HTTPRoute: gatewayApi("v1 v1beta1 v1alpha2", HTTP_ROUTE),
  GRPCRoute: gatewayApi("v1 v1alpha2", GRPC_ROUTE),
  TCPRoute: gatewayApi("v1 v1alpha2", TCP_ROUTE),
  TLSRoute: gatewayApi("v1 v1alpha3 v1alpha2", TLS_ROUTE),
  ReferenceGrant: gatewayApi("v1 v1beta1 v1alpha2", REFERENCE_GRANT),
  Gateway: gatewayApi("v1 v1beta1", GATEWAY),
  ListenerSet: gatewayApi("v1", LISTENER_SET),
  GatewayClass: gatewayApi("v1 v1beta1", GATEWAY_CLASS, false),
  [BACKEND_TLS_KIND]: gatewayApi("v1 v1alpha3", BACKEND_TLS_POLICY),
  [EXTERNAL_HOST_KIND]: { ...gatewayApi("v1alpha1", EXTERNAL_HOST), group: EXPERIMENTAL_GROUP },
  ServicePolicy: own(SERVICE_POLICY, "exclusive"),
  AccessPolicy: own(ACCESS_POLICY, "cumulative"),
  RateLimit: own(RATE_LIMIT, "cumulative"),
  [DATA_POLICY_KIND]: own(DATA_POLICY, "cumulative"),
  [FAULT_KIND]: own(INJECTED_FAULT, "cumulative"),
  Service: core({ spec: SERVICE }),
  Namespace: core({ spec: NAMESPACE_SPEC }, false),
  Secret: core({ type: anything, data: labels, stringData: labels, immutable: anything }),
  ConfigMap: core({ data: labels, binaryData: anything, immutable: anything }),
};

/** Kinds of Gateway API that are not supported, and why, or what to use instead. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  UDPRoute: "the mesh carries no UDP traffic",
  XBackendTrafficPolicy: "use a ServicePolicy",
  XMesh: "the mesh needs no such object",
};

const METADATA = {
  labels,
  annotations: labels,
  // Metadata added by a Kubernetes cluster, or not used here.
  uid: anything,
  generation: anything,
  resourceVersion: anything,
  creationTimestamp: anything,
  deletionTimestamp: anything,
  managedFields: anything,
  ownerReferences: anything,
  finalizers: anything,
  selfLink: anything,
} as const;

/** Undefined for a kind that does not attach to services. */
export function attachmentOf({
  group,
  kind,
}: Pick<PolicyDocument, "group" | "kind">): Attachment | undefined {
  const known = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  return known?.group === group ? known.attachment : undefined;
}

/** Returns all errors in an object; none if this version fully supports it. */
export function problemsOf(input: unknown): readonly Problem[] {
  const faults: Problem[] = [];
  if (!isRecord(input)) {
    return [{ path: [], message: "must be an object with apiVersion, kind and metadata" }];
  }
  const { apiVersion, kind } = input;
  if (typeof kind !== "string") return [{ path: [], message: "kind is missing" }];
  const known = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  if (Object.hasOwn(UNSUPPORTED, kind)) {
    return [{ path: ["kind"], message: `${kind} is not supported: ${UNSUPPORTED[kind]}` }];
  }
  if (known === undefined) {
    const words = Object.keys(KINDS);
    const message = `"${kind.slice(0, 64)}" is not a kind of policy; known: ${words.join(", ")}`;
    return [{ path: ["kind"], message, word: kind, known: words }];
  }
  const versions = known.versions.map((version) => apiVersionOf(known.group, version));
  if (typeof apiVersion !== "string") {
    return [{ path: [], message: `apiVersion is missing: ${versions.join(" or ")}` }];
  }
  if (!versions.includes(apiVersion)) {
    const given = apiVersion.slice(0, 128);
    const message = `must be ${versions.join(" or ")} for ${kind}, not "${given}"`;
    return [{ path: ["apiVersion"], message }];
  }
  schemaOf(known)(input, [], faults);
  return faults;
}

/**
 * False if a newer version has written something that this one cannot enforce. An AccessPolicy
 * always can be: conditions that are not understood only make it stricter. So can a
 * BackendTLSPolicy, which then refuses the traffic.
 */
export function isEnforceable(object: PolicyObject): boolean {
  const { kind } = object;
  return (
    ["AccessPolicy", BACKEND_TLS_KIND, "Secret"].includes(kind as string) ||
    problemsOf(object).length === 0
  );
}

/** Returns undefined if there is no such kind. */
export function schemaOfKind(kind: string): Schema | undefined {
  const known = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  return known && schemaOf(known);
}

function schemaOf({ fields, required, hasNamespace }: Kind): Schema {
  const namespace = hasNamespace ? { namespace: NAMESPACE } : {};
  const metadata = object({ name: OBJECT_NAME, ...namespace, ...METADATA }, ["name"]);
  const head = { apiVersion: text("a version", /^/, 253), kind: anything, metadata };
  return object<Kind["fields"], string>({ ...head, ...fields, status: anything }, [
    "metadata",
    ...required,
  ]);
}

function apiVersionOf(group: string, version: string): string {
  return group === "" ? version : `${group}/${version}`;
}

/** Returns the name of a valid object. */
export function keyOfObject(input: PolicyObject, defaultNamespace: string): PolicyKey {
  const { apiVersion, kind, metadata } = input as {
    readonly apiVersion: string;
    readonly kind: string;
    readonly metadata: { readonly name: string; readonly namespace?: string | null };
  };
  const { name, namespace } = metadata;
  const hasNamespace = KINDS[kind]?.hasNamespace !== false;
  return {
    group: apiVersion.includes("/") ? apiVersion.slice(0, apiVersion.indexOf("/")) : "",
    kind,
    namespace: hasNamespace ? (namespace ?? defaultNamespace) : "",
    name,
  };
}

/** Returns the object as its author wrote it, without what a cluster has added. */
export function contentOf(input: PolicyObject, key: PolicyKey): PolicyObject {
  const { status: _, metadata, ...rest } = input;
  const { labels: names, annotations } = metadata as Readonly<Record<string, unknown>>;
  const kept: Record<string, unknown> = { name: key.name };
  if (key.namespace !== "") kept["namespace"] = key.namespace;
  if (!isAbsent(names)) kept["labels"] = names;
  if (!isAbsent(annotations)) kept["annotations"] = annotations;
  return { ...rest, metadata: kept };
}

/** The API version used when writing objects of each kind. */
export const API_VERSIONS: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(KINDS).map(([kind, { group, versions }]) => [
    kind,
    apiVersionOf(group, versions[0] as string),
  ]),
);

/** Every API version that is read of each kind, the preferred one first. */
export const ALL_VERSIONS: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries(KINDS).map(([kind, { group, versions }]) => [
    kind,
    versions.map((version) => apiVersionOf(group, version)),
  ]),
);
