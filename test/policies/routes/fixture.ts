/** The routes of a service, and their decisions. */
import type { PolicyDocument } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Forwarding, RouteDecision, RoutedRequest } from "../../../core/router/routing.ts";
import type { ServiceKey, WallMillis } from "../../../core/types.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";

export const ORDERS = "shop/orders" as ServiceKey;
let age = 0;

interface RouteOptions {
  readonly name?: string;
  readonly namespace?: string;
  readonly kind?: string;
  readonly port?: number;
}

export function route(rules: readonly object[], options: RouteOptions = {}): PolicyDocument {
  const { name = "r", namespace = "shop", kind = "HTTPRoute", port } = options;
  const parent = { group: "", kind: "Service", namespace: "shop", name: "orders" };
  const parentRefs = [port === undefined ? parent : { ...parent, port }];
  age += 1;
  return {
    group: "gateway.networking.k8s.io",
    kind,
    namespace,
    name,
    generation: 1,
    createdAt: age as WallMillis,
    acceptedAt: age as WallMillis,
    object: {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind,
      metadata: { name, namespace },
      spec: { parentRefs, rules },
    },
  };
}

export const to = (name: string, more: object = {}) => ({
  backendRefs: [{ name, port: 80, ...more }],
});
export const at = (value: string, type = "PathPrefix") => ({ path: { type, value } });

export function request(target: string, more: Partial<RoutedRequest> = {}): RoutedRequest {
  const dialled = { authority: "orders.shop.mesh", port: 80, scheme: "http" } as const;
  return { method: "GET", target, ...dialled, fields: [], ...more };
}

export function routing(...documents: readonly PolicyDocument[]): CompiledRouting {
  return new CompiledRouting(documents, new SeededRandom(1));
}

export function decide(
  routes: CompiledRouting,
  asked: string | RoutedRequest,
  namespace = "default",
): RouteDecision {
  const given = typeof asked === "string" ? request(asked) : asked;
  const decision = routes.find(ORDERS, given.port, namespace)?.decide(given);
  if (decision === undefined) throw new Error("no route");
  return decision;
}

export const forwarded = (...args: Parameters<typeof decide>): Forwarding => {
  const decision = decide(...args);
  if (decision.kind !== "forward") throw new Error(`answered with ${decision.status}`);
  return decision;
};
export const backend = (...args: Parameters<typeof decide>) => forwarded(...args).backend.service;
