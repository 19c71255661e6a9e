/** HTTPRoute, GRPCRoute, TCPRoute and TLSRoute, standard and experimental channel. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { Problem } from "../../core/schema/problem.ts";
import {
  choice,
  type Infer,
  integer,
  list,
  object,
  problemsIn,
  type Rule,
  refine,
  text,
} from "../../core/schema/schema.ts";
import { blamePattern, conditions } from "./conditions.ts";
import { durationMs } from "./duration.ts";
import { GRPC_ROUTE_FILTERS, HTTP_ROUTE_FILTERS, METHOD } from "./filters.ts";
import { gatewayKind } from "./kind-schema.ts";
import {
  DURATION,
  filteredBackend,
  HOSTNAME,
  PARENT_REF,
  SECTION_NAME,
  SESSION_PERSISTENCE,
  WEIGHTED_BACKEND,
} from "./references.ts";

const MATCHES_PER_ROUTE_MAX = 128;
const RULES = { min: 1, max: 16, unique: "name" } as const;

const COMMON = {
  parentRefs: list(PARENT_REF, { max: 32 }),
  useDefaultGateways: choice("All", "None"),
} as const;
const HOSTNAMES = list(HOSTNAME, { max: 16 });

const SAFE_PATH = /^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|%[0-9a-fA-F]{2})+$/;
const UNSAFE_IN_PATH = ["//", "/./", "/../", "%2f", "%2F", "#"];
const UNSAFE_AT_END = ["/.", "/.."];

const PATH = object(
  {
    type: choice("Exact", "PathPrefix", "RegularExpression"),
    value: text("a path without spaces", /^[^\s]+$/, 1_024),
  },
  [],
  ({ type, value: path = "/" }, blame) => {
    if (type === "RegularExpression") {
      blamePattern(path, blame, "value");
      return;
    }
    const unsafe =
      UNSAFE_IN_PATH.find((part) => path.includes(part)) ??
      UNSAFE_AT_END.find((part) => path.endsWith(part));
    if (!path.startsWith("/")) blame(`must begin with "/", as in "/${path}"`, "value");
    else if (unsafe !== undefined) blame(`must not contain "${unsafe}"`, "value");
    else if (!SAFE_PATH.test(path)) blame("has characters that a path cannot have", "value");
  },
);

const HTTP_MATCH = object({
  path: PATH,
  headers: conditions(4_096),
  queryParams: conditions(1_024),
  method: METHOD,
});

const TIMEOUTS = object(
  { request: DURATION, backendRequest: DURATION },
  [],
  ({ request, backendRequest }, blame) => {
    if (request === undefined || backendRequest === undefined) return;
    const whole = durationMs(request);
    if (whole === 0 || durationMs(backendRequest) <= whole) return;
    blame(`must not be longer than request, which is ${request}`, "backendRequest");
  },
);

const RETRY = object({
  codes: list(integer(400, 599), { max: 200 }),
  attempts: integer(0, 100),
  backoff: DURATION,
});

const HTTP_RULE = object({
  name: SECTION_NAME,
  matches: list(HTTP_MATCH, { max: 64 }),
  filters: HTTP_ROUTE_FILTERS,
  backendRefs: list(filteredBackend(HTTP_ROUTE_FILTERS), { max: 16 }),
  timeouts: TIMEOUTS,
  retry: RETRY,
  sessionPersistence: SESSION_PERSISTENCE,
});

const redirectHasNoBackend: Rule<HttpRuleSpec> = ({ filters = [], backendRefs = [] }, blame) => {
  if (backendRefs.length > 0 && filters.some((filter) => filter.requestRedirect !== undefined)) {
    blame(
      "must be empty in a rule with a RequestRedirect, which sends the response itself",
      "backendRefs",
    );
  }
};

const prefixIsMatched: Rule<HttpRuleSpec> = ({ matches = [{}], filters = [] }, blame) => {
  const type = matches.length === 1 ? (matches[0]?.path?.type ?? "PathPrefix") : undefined;
  if (type === "PathPrefix") return;
  for (const [at, { requestRedirect, urlRewrite }] of filters.entries()) {
    if ((requestRedirect ?? urlRewrite)?.path?.type !== "ReplacePrefixMatch") continue;
    blame("ReplacePrefixMatch needs exactly one match, of type PathPrefix", "filters", at);
  }
};

const fewMatches: Rule<{ readonly rules?: readonly (HttpRuleSpec | GrpcRuleSpec)[] }> = (
  { rules = [] },
  blame,
) => {
  const counts = rules.map(({ matches = [] }) => matches.length);
  const count = counts.reduce((sum, each) => sum + each, 0);
  if (count <= MATCHES_PER_ROUTE_MAX) return;
  blame(`have ${count} matches; the limit is ${MATCHES_PER_ROUTE_MAX}: split the route`, "rules");
};

const HTTP_ROUTE = object(
  {
    ...COMMON,
    hostnames: HOSTNAMES,
    rules: list(refine(HTTP_RULE, redirectHasNoBackend, prefixIsMatched), RULES),
  },
  [],
  fewMatches,
);

const GRPC_METHOD = object(
  {
    type: choice("Exact", "RegularExpression"),
    service: text("the name of a gRPC service", /^[^\s/]+$/, 1_024),
    method: text("the name of a gRPC method", /^[^\s/]+$/, 1_024),
  },
  [],
  ({ type, service, method }, blame) => {
    if (service === undefined && method === undefined) blame("needs a service, a method or both");
    if (type !== "RegularExpression") return;
    if (service !== undefined) blamePattern(service, blame, "service");
    if (method !== undefined) blamePattern(method, blame, "method");
  },
);

const GRPC_MATCH = object({ method: GRPC_METHOD, headers: conditions(4_096) });

const GRPC_RULE = object({
  name: SECTION_NAME,
  matches: list(GRPC_MATCH, { max: 64 }),
  filters: GRPC_ROUTE_FILTERS,
  backendRefs: list(filteredBackend(GRPC_ROUTE_FILTERS), { max: 16 }),
  sessionPersistence: SESSION_PERSISTENCE,
});

const GRPC_ROUTE = object(
  { ...COMMON, hostnames: HOSTNAMES, rules: list(GRPC_RULE, RULES) },
  [],
  fewMatches,
);

const STREAM_RULE = object(
  { name: SECTION_NAME, backendRefs: list(WEIGHTED_BACKEND, { min: 1, max: 16 }) },
  ["backendRefs"],
);
const STREAM_RULES = list(STREAM_RULE, RULES);

const TCP_ROUTE = object({ ...COMMON, rules: STREAM_RULES }, ["rules"]);
const TLS_ROUTE = object({ ...COMMON, hostnames: HOSTNAMES, rules: STREAM_RULES }, ["rules"]);

export type HttpMatchSpec = Infer<typeof HTTP_MATCH>;
export type GrpcMatchSpec = Infer<typeof GRPC_MATCH>;
export type HttpRuleSpec = Infer<typeof HTTP_RULE>;
export type GrpcRuleSpec = Infer<typeof GRPC_RULE>;
/** The fields that a rule of any kind of route may have, apart from its matches. */
export type RuleSpec = Omit<HttpRuleSpec, "matches">;
export type RouteSpec = Omit<Infer<typeof HTTP_ROUTE>, "rules"> & {
  readonly rules?: readonly RuleSpec[];
};

export const HTTP_ROUTE_SCHEMA = gatewayKind(
  "HTTPRoute",
  ["v1", "v1beta1", "v1alpha2"],
  HTTP_ROUTE,
);
export const GRPC_ROUTE_SCHEMA = gatewayKind("GRPCRoute", ["v1", "v1alpha2"], GRPC_ROUTE);
export const TCP_ROUTE_SCHEMA = gatewayKind("TCPRoute", ["v1", "v1alpha2"], TCP_ROUTE);
export const TLS_ROUTE_SCHEMA = gatewayKind("TLSRoute", ["v1", "v1alpha3", "v1alpha2"], TLS_ROUTE);

const ROUTE_SCHEMAS = [HTTP_ROUTE_SCHEMA, GRPC_ROUTE_SCHEMA, TCP_ROUTE_SCHEMA, TLS_ROUTE_SCHEMA];

export function problemsOfRoute({ kind, object: given }: PolicyDocument): readonly Problem[] {
  return problemsIn(ROUTE_SCHEMAS.find((each) => each.kind === kind) ?? HTTP_ROUTE_SCHEMA, given);
}
