/** RateLimits for tests, and requests that arrive at the service. */
import type { InboundRequest } from "../../../core/inbound/inbound-policy.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { NodeId, ServiceKey, WallMillis } from "../../../core/types.ts";

export const SERVICE = "shop/orders" as ServiceKey;

export function rateLimit(spec: object): PolicyDocument {
  const metadata = { namespace: "shop", name: "calm" };
  const targetRefs = [{ kind: "Service", name: "orders" }];
  return {
    group: "grapevine.dev",
    kind: "RateLimit",
    ...metadata,
    createdAt: 0 as WallMillis,
    acceptedAt: 0 as WallMillis,
    generation: 1,
    object: {
      apiVersion: "grapevine.dev/v1",
      kind: "RateLimit",
      metadata,
      spec: { targetRefs, ...spec },
    },
  };
}

export function arrival(
  fields: Readonly<Record<string, string>> = {},
  more: Partial<InboundRequest> = {},
): InboundRequest {
  return {
    service: SERVICE,
    instance: "orders-1",
    port: 80,
    peer: "n2" as NodeId,
    caller: "spiffe://mesh/ns/shop/sa/web",
    head: { kind: "http", method: "GET", path: "/", field: (name) => fields[name] },
    ...more,
  };
}
