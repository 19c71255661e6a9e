import { expect, it } from "vitest";
import type { WallMillis } from "../../core/types.ts";
import { API_VERSIONS, keyOfObject } from "../../policies/kinds.ts";
import { reachOf } from "../../policies/reach.ts";

const ROUTE = {
  parentRefs: [{ kind: "Service", name: "orders" }, { name: "edge" }],
  rules: [{ backendRefs: [{ name: "v2", namespace: "lab", port: 80 }] }],
};

it.each<[string, object, string[]]>([
  ["HTTPRoute", ROUTE, ["shop/orders", "lab/v2"]],
  ["AccessPolicy", {}, ["shop/*"]],
  ["AccessPolicy", { targetRefs: [{ kind: "Actor", name: "cart" }] }, ["shop/actor--cart"]],
  ["AccessPolicy", { targetRefs: [{ name: "web" }], ofALaterRelease: 1 }, ["shop/web"]],
  ["Service", { ports: [{ port: 80 }] }, ["shop/one"]],
  ["HTTPRoute", { rules: "of a later release" }, []],
])("finds the services that a %s affects", (kind, spec, services) => {
  const object = { apiVersion: API_VERSIONS[kind], kind, metadata: { name: "one" }, spec };
  const at = 0 as WallMillis;
  const key = keyOfObject(object, "shop");
  expect(reachOf({ ...key, object, generation: 1, createdAt: at, acceptedAt: at })).toEqual(
    services,
  );
});
