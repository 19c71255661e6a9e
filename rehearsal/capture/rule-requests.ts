/** A request that matches the rule of a route, in place of the real ones that did. */
import type { PolicyObject } from "../../core/policy.ts";
import type { ParentRef } from "../../policies/documents/references.ts";
import type { GrpcMatchSpec, HttpMatchSpec } from "../../policies/documents/routes.ts";
import type { RequestSpec } from "../files/mesh-schema.ts";

interface RouteObject {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec?: {
    readonly parentRefs?: readonly ParentRef[];
    readonly hostnames?: readonly string[];
    readonly rules?: readonly {
      readonly name?: string;
      readonly matches?: readonly (HttpMatchSpec | GrpcMatchSpec)[];
    }[];
  };
}

export interface RuleRequest {
  readonly request: Pick<RequestSpec, "path" | "headers" | "method">;
  /** Set if the route is only for Gateways. */
  readonly host: string | undefined;
}

function requestOf(match: HttpMatchSpec | GrpcMatchSpec = {}): RuleRequest["request"] {
  const { path, queryParams = [] } = match as HttpMatchSpec;
  const { method, headers = [] } = match;
  const query = queryParams.map(({ name, value }) => `${name}=${value}`).join("&");
  const isGrpc = typeof method === "object";
  const start = isGrpc
    ? `/${method.service ?? "Any"}/${method.method ?? "Any"}`
    : (path?.value ?? "/");
  const target = query === "" ? start : `${start}?${query}`;
  return {
    ...(typeof method === "string" && { method }),
    ...(target !== "/" && { path: target }),
    ...(headers.length > 0 && {
      headers: Object.fromEntries(headers.map(({ name, value }) => [name, value])),
    }),
  };
}

/** By the name that records give to the rule. */
export function ruleRequests(policies: readonly PolicyObject[]): Map<string, RuleRequest> {
  const routes = policies.filter(({ kind }) => kind === "HTTPRoute" || kind === "GRPCRoute");
  return new Map(
    (routes as unknown as RouteObject[]).flatMap(({ kind, metadata, spec = {} }) => {
      const isAtGateway = spec.parentRefs?.every((parent) => parent.kind !== "Service");
      const host = isAtGateway ? (spec.hostnames?.[0]?.replace("*", "any") ?? "") : undefined;
      return (spec.rules ?? [{}]).map(({ name, matches }, at) => {
        const title = `${kind} ${metadata.namespace}/${metadata.name}, rule ${name ?? at + 1}`;
        return [title, { request: requestOf(matches?.[0]), host }] as const;
      });
    }),
  );
}
