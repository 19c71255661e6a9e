/** Shows how routes would handle a request, without sending it, or earlier requests if they were repeated. */
import { GrapevineError } from "../../core/errors.ts";
import { parseAuthority } from "../../core/http/authority.ts";
import { parseMeshHost } from "../../core/names.ts";
import { HIDDEN_PATH } from "../../core/privacy.ts";
import { type DecisionRecord, HIDDEN_QUERY } from "../../core/record.ts";
import type { BackendCheck, NearMiss, RoutePreview, Routing } from "../../core/router/routing.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { GatewayPort } from "../../policies/gateways/gateway-routing.ts";

export interface SupposedRequest {
  /** Host and port, as a client would dial them. */
  readonly host: string;
  readonly path: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Namespace of the caller. */
  readonly from: string;
}

export interface SupposedDecision {
  readonly service: ServiceKey;
  readonly port: number;
  /** Null if the service has no routes for this caller. */
  readonly route: RoutePreview | null;
  readonly nearMiss: NearMiss | null;
  /** Services that no agent offers: requests that go there fail. */
  readonly missing: readonly ServiceKey[];
}

/** Whether any agent offers the service. */
export type IsOffered = (service: ServiceKey) => boolean;

const HTTP_PORT = 80;

/** Throws `invalid_argument` if the host is not a service of the mesh. */
export function previewRequest(
  routing: Routing,
  request: SupposedRequest,
  isOffered: IsOffered,
  exists?: BackendCheck,
): SupposedDecision {
  const { host: authority, path: target, method, headers, from } = request;
  const place = parseAuthority(authority);
  const port = place?.port ?? HTTP_PORT;
  const found =
    place && (parseMeshHost(place.host) ?? routing.externalHosts.find(place.host, port, from));
  if (found === undefined) {
    const message = `"${authority}" is not a service of the mesh, and no XBackend declares it; expects a host such as web.shop.mesh`;
    throw new GrapevineError("invalid_argument", message);
  }
  const { service } = found;
  const fields = Object.entries(headers).flat();
  const table = routing.find(service, port, from);
  const supposed = { method, target, authority, port, scheme: "http", fields, exists } as const;
  const route = table?.preview(supposed) ?? null;
  const missing = missingOf(route?.services ?? [service], routing, isOffered);
  return { service, port, route, nearMiss: table?.nearMiss?.(supposed) ?? null, missing };
}

function missingOf(services: readonly ServiceKey[], routing: RouteFinder, isOffered: IsOffered) {
  return services.filter(
    (each) => !isOffered(each) && routing.externalHosts.get(each) === undefined,
  );
}

type RouteFinder = Pick<Routing, "find" | "externalHosts">;

/** Adds the routes of Gateways, which the mesh's own requests never use. */
export function withGateways(
  routing: RouteFinder,
  ports: readonly Pick<GatewayPort, "gateway" | "port" | "requests">[],
): RouteFinder {
  const portOf = (service: ServiceKey, port: number) =>
    ports.find((each) => each.gateway === service && each.port === port);
  return {
    externalHosts: routing.externalHosts,
    find: (service, port, from) =>
      routing.find(service, port, from) ?? portOf(service, port)?.requests,
  };
}

export interface ReplayedRequest {
  readonly id: string;
  readonly method: string;
  readonly url: string;
  readonly before: string;
  readonly after: string;
}

/** Those of the earlier requests that other routes would treat differently. */
export function replay(
  records: readonly DecisionRecord[],
  current: RouteFinder,
  proposed: RouteFinder,
  namespace: string,
  isOffered: IsOffered,
): readonly ReplayedRequest[] {
  return records.flatMap((record) => {
    const { id, method, authority, path, kind, destination, named } = record;
    if (kind !== "http" || destination !== "mesh" || named !== null) return [];
    const before = outcomeOf(record, current, namespace, isOffered);
    const after = outcomeOf(record, proposed, namespace, isOffered);
    return before === after ? [] : [{ id, method, url: `${authority}${path}`, before, after }];
  });
}

function outcomeOf(
  record: DecisionRecord,
  routing: RouteFinder,
  namespace: string,
  isOffered: IsOffered,
): string {
  const { service, port, method, path: target, authority, route } = record;
  const table = routing.find(service as ServiceKey, port, namespace);
  if (table === undefined) return `${service} 100%`;
  if (record.dataPolicy !== null && target === HIDDEN_PATH)
    return "unknown: the path was not recorded";
  const known = route?.headers ?? {};
  const fields = Object.entries(known).flatMap(([name, value]) =>
    value === null ? [] : [name, value],
  );
  const request = { method, target, authority, port, scheme: "http", fields } as const;
  const { outcome, services, decidedBy, readsQuery } = table.preview(request);
  if (readsQuery && target.endsWith(HIDDEN_QUERY)) return "unknown: the query was not recorded";
  const unrecorded = decidedBy.filter((name) => !Object.hasOwn(known, name));
  if (unrecorded.length > 0) return `unknown: ${unrecorded.join(", ")} was not recorded`;
  const missing = missingOf(services, routing, isOffered);
  return missing.length === 0 ? outcome : `${outcome}; no agent offers ${missing.join(", ")}`;
}
