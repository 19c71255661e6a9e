/**
 * The kinds of objects that can be applied. Code that treats all kinds alike asks this table. A
 * kind's own code uses its schema, and never imports the table.
 */
import type { PolicyDocument, PolicyKey, PolicyObject } from "../core/policy.ts";
import type { Problem } from "../core/schema/problem.ts";
import { isAbsent, problemsIn } from "../core/schema/schema.ts";
import { isRecord } from "../core/trust/fields.ts";
import { describeAccess } from "./access/rules.ts";
import { ACCESS_POLICY_SCHEMA } from "./documents/access-policies.ts";
import { BACKEND_TLS_POLICY_SCHEMA } from "./documents/backend-tls.ts";
import {
  CONFIG_MAP_SCHEMA,
  NAMESPACE_SCHEMA,
  SECRET_SCHEMA,
  SERVICE_SCHEMA,
} from "./documents/core-kinds.ts";
import { DATA_POLICY_SCHEMA } from "./documents/data-policies.ts";
import { EXTERNAL_HOST_SCHEMA } from "./documents/external-hosts.ts";
import type { Field } from "./documents/fields.ts";
import {
  GATEWAY_CLASS_SCHEMA,
  GATEWAY_SCHEMA,
  LISTENER_SET_SCHEMA,
  REFERENCE_GRANT_SCHEMA,
} from "./documents/gateways.ts";
import { INJECTED_FAULT_SCHEMA } from "./documents/injected-faults.ts";
import type { KindSchema } from "./documents/kind-schema.ts";
import { RATE_LIMIT_SCHEMA } from "./documents/rate-limits.ts";
import {
  GRPC_ROUTE_SCHEMA,
  HTTP_ROUTE_SCHEMA,
  TCP_ROUTE_SCHEMA,
  TLS_ROUTE_SCHEMA,
} from "./documents/routes.ts";
import { SERVICE_POLICY_SCHEMA } from "./documents/service-policies.ts";
import { externalHostStatus } from "./egress/status.ts";
import { gatewayClassStatus, gatewayStatus, listenerSetStatus } from "./gateways/gateway-status.ts";
import { secretStatus } from "./gateways/secret-status.ts";
import {
  cumulativeStatus,
  routeStatus,
  type Status,
  servicePolicyStatus,
  tlsPolicyStatus,
} from "./kind-status.ts";
import { describeLimit } from "./limits/rate-limits.ts";
import { describeData } from "./privacy/data-rules.ts";
import { reviewAccess } from "./review/access.ts";
import { reviewConfigMap, reviewData, reviewService } from "./review/core-kinds.ts";
import type { Finding } from "./review/finding.ts";
import {
  reviewGateway,
  reviewGatewayClass,
  reviewGrant,
  reviewListeners,
} from "./review/gateways.ts";
import { reviewRequestRoute, reviewStreamRoute } from "./review/routes.ts";
import { strictProblemsIn } from "./review/strict-schemas.ts";
import {
  reviewBackendTls,
  reviewExternalHost,
  reviewFault,
  reviewRateLimit,
  reviewServicePolicy,
} from "./review/traffic.ts";

interface Row {
  readonly name: string;
  readonly value: string;
}

interface PolicyKind {
  readonly schema: KindSchema;
  /** Finds what the schema permits, but would admit more than its author meant, or has no effect. */
  readonly review: (object: Field) => readonly Finding[];
  readonly status: Status;
  /** Its rows on the page of a service. Routes, settings and faults are described as compiled. */
  readonly describe: (policy: PolicyDocument) => readonly Row[];
  /** Decides announcements, port guards and the severity of refusals. */
  readonly protection: "none" | "data" | "callers";
  /** What happens to a version with unknown fields. */
  readonly unreadable: "keepFormer" | "enforceStrictly";
}

const PLAIN = {
  review: () => [],
  status: () => ({}),
  describe: () => [],
  protection: "none",
  unreadable: "keepFormer",
} as const;
const REQUEST_ROUTE = { ...PLAIN, review: reviewRequestRoute, status: routeStatus };
const STREAM_ROUTE = { ...PLAIN, review: reviewStreamRoute, status: routeStatus };

export const KINDS: readonly PolicyKind[] = [
  { schema: HTTP_ROUTE_SCHEMA, ...REQUEST_ROUTE },
  { schema: GRPC_ROUTE_SCHEMA, ...REQUEST_ROUTE },
  { schema: TCP_ROUTE_SCHEMA, ...STREAM_ROUTE },
  { schema: TLS_ROUTE_SCHEMA, ...STREAM_ROUTE },
  { schema: REFERENCE_GRANT_SCHEMA, ...PLAIN, review: (grant) => reviewGrant(grant, API_VERSIONS) },
  {
    schema: GATEWAY_SCHEMA,
    ...PLAIN,
    review: reviewGateway,
    status: (gateway, { documents, index, facts }) =>
      gatewayStatus(gateway, documents, index, facts.hostsOf(gateway)),
  },
  {
    schema: LISTENER_SET_SCHEMA,
    ...PLAIN,
    review: reviewListeners,
    status: (set, { documents, index, facts }) =>
      listenerSetStatus(set, documents, index, facts.hostsOf),
  },
  {
    schema: GATEWAY_CLASS_SCHEMA,
    ...PLAIN,
    review: reviewGatewayClass,
    status: gatewayClassStatus,
  },
  {
    schema: BACKEND_TLS_POLICY_SCHEMA,
    ...PLAIN,
    review: reviewBackendTls,
    status: tlsPolicyStatus,
    // It refuses the traffic.
    unreadable: "enforceStrictly",
  },
  {
    schema: EXTERNAL_HOST_SCHEMA,
    ...PLAIN,
    review: reviewExternalHost,
    status: (host, { index }) => externalHostStatus(host, index),
  },
  {
    schema: SERVICE_POLICY_SCHEMA,
    ...PLAIN,
    review: reviewServicePolicy,
    status: servicePolicyStatus,
  },
  {
    schema: ACCESS_POLICY_SCHEMA,
    review: reviewAccess,
    status: cumulativeStatus,
    describe: (policy) => describeAccess(policy).map((value) => ({ name: "Access", value })),
    protection: "callers",
    // Conditions that are not understood only make it stricter.
    unreadable: "enforceStrictly",
  },
  {
    schema: RATE_LIMIT_SCHEMA,
    review: reviewRateLimit,
    status: cumulativeStatus,
    describe: (policy) => [{ name: "Limit", value: describeLimit(policy) }],
    protection: "none",
    unreadable: "keepFormer",
  },
  {
    schema: DATA_POLICY_SCHEMA,
    review: () => [],
    status: cumulativeStatus,
    describe: (policy) => [{ name: "Data", value: describeData(policy) }],
    protection: "data",
    unreadable: "keepFormer",
  },
  { schema: INJECTED_FAULT_SCHEMA, ...PLAIN, review: reviewFault, status: cumulativeStatus },
  { schema: SERVICE_SCHEMA, ...PLAIN, review: reviewService },
  { schema: NAMESPACE_SCHEMA, ...PLAIN },
  {
    schema: SECRET_SCHEMA,
    ...PLAIN,
    review: reviewData,
    status: (secret, { facts }) => secretStatus(secret, facts.excludedFrom(secret)),
    // It is stored sealed, with other fields than it was applied with.
    unreadable: "enforceStrictly",
  },
  { schema: CONFIG_MAP_SCHEMA, ...PLAIN, review: reviewConfigMap },
];

const BY_NAME = new Map<unknown, PolicyKind>(KINDS.map((each) => [each.schema.kind, each]));

/** The API version used when writing objects of each kind. */
export const API_VERSIONS: Readonly<Record<string, string>> = Object.fromEntries(
  KINDS.map(({ schema }) => [schema.kind, schema.apiVersions[0] as string]),
);

/** The protecting kinds that an agent says it enforces. Every release enforces AccessPolicy. */
export const ANNOUNCED_KINDS: readonly string[] = KINDS.filter(
  ({ schema, protection }) => protection !== "none" && schema !== ACCESS_POLICY_SCHEMA,
).map(({ schema }) => schema.kind);

/** Kinds of Gateway API that are not supported, and why, or what to use instead. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  UDPRoute: "the mesh carries no UDP traffic",
  XBackendTrafficPolicy: "use a ServicePolicy",
  XMesh: "the mesh needs no such object",
};

interface Named {
  readonly kind?: unknown;
}

export function kindOf({ kind }: Named): PolicyKind | undefined {
  return BY_NAME.get(kind);
}

/** Returns undefined if there is no such kind. */
export function schemaOfKind(kind: string): KindSchema | undefined {
  return BY_NAME.get(kind)?.schema;
}

/** Such a policy closes the ports of its targets to connections that bypass the mesh. */
export function checksCallers(policy: Named): boolean {
  return kindOf(policy)?.protection === "callers";
}

/** Returns all errors in an object; none if this version fully supports it. */
export function problemsOf(input: unknown): readonly Problem[] {
  if (!isRecord(input)) {
    return [{ path: [], message: "must be an object with apiVersion, kind and metadata" }];
  }
  const { kind } = input;
  if (typeof kind !== "string") return [{ path: [], message: "kind is missing" }];
  const schema = schemaOfKind(kind);
  if (schema !== undefined) return problemsIn(schema, input);
  if (Object.hasOwn(UNSUPPORTED, kind)) {
    return [{ path: ["kind"], message: `${kind} is not supported: ${UNSUPPORTED[kind]}` }];
  }
  const known = Object.keys(API_VERSIONS);
  const message = `"${kind.slice(0, 64)}" is not a kind of policy; known: ${known.join(", ")}`;
  return [{ path: ["kind"], message, word: kind, known }];
}

/**
 * Takes a new object that has passed `problemsOf`, or a stored object of any shape. `problemsOf`
 * reports none of these findings, because a stored object that fails there goes out of force.
 */
export function reviewOf(object: PolicyObject): readonly Finding[] {
  const kind = kindOf(object);
  // Core kinds protect nothing, and Kubernetes keeps adding fields to them.
  const severity = object["apiVersion"] === "v1" ? "warning" : "error";
  return [
    ...strictProblemsIn(kind?.schema, object, []).map((each): Finding => ({ ...each, severity })),
    ...(kind?.review({ path: [], value: object }) ?? []),
  ];
}

/** False if a newer version has written something that this one cannot enforce. */
export function isEnforceable(object: PolicyObject): boolean {
  return kindOf(object)?.unreadable === "enforceStrictly" || problemsOf(object).length === 0;
}

/** Takes enforceable policies, and orders their rows by kind. */
export function describePolicies(policies: readonly PolicyDocument[]): readonly Row[] {
  return KINDS.flatMap((kind) =>
    policies.filter((each) => kindOf(each) === kind).flatMap(kind.describe),
  );
}

/** Returns the name of a valid object. */
export function keyOfObject(input: PolicyObject, defaultNamespace: string): PolicyKey {
  const { apiVersion, kind, metadata } = input as {
    readonly apiVersion: string;
    readonly kind: string;
    readonly metadata: { readonly name: string; readonly namespace?: string | null };
  };
  const { name, namespace } = metadata;
  const hasNamespace = schemaOfKind(kind)?.hasNamespace !== false;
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
