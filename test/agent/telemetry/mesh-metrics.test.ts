import { describe, expect, it } from "vitest";
import { createMeshMetrics, type MeshSources } from "../../../agent/telemetry/mesh-metrics.ts";
import { MetricsRegistry } from "../../../agent/telemetry/metrics.ts";
import type { ServiceKey } from "../../../core/types.ts";
import type { MeshView, ServiceView } from "../../../core/view.ts";
import { memberView, meshView, nodeId } from "../views.ts";

const SHOP = "default/shop" as ServiceKey;
const SHOP_V2 = "default/shop-v2" as ServiceKey;

function scrape(view: MeshView, changes: Partial<MeshSources>): string {
  const registry = new MetricsRegistry();
  const none = () => [];
  const sources = { view: () => view, backendsOf: none, inFlight: none, breakers: none };
  const counts = { links: () => 0, connections: () => 0 };
  const build = { version: "", nodeVersion: "" };
  createMeshMetrics(registry, { ...sources, ...counts, isRevoked: () => false, ...changes }, build);
  return registry.expose();
}

describe("a service without instances", () => {
  it.each([
    ["only a policy declares it", true, [], false],
    ["its hosts are gone and its route leads elsewhere", false, [SHOP_V2], false],
    ["its hosts are gone and its route also leads to itself", false, [SHOP, SHOP_V2], true],
    ["its hosts are gone", false, [], true],
  ])("has the series that alerts only if it needs one: %s", (_, isUnregistered, backends, has) => {
    const shop: ServiceView = {
      key: SHOP,
      namespace: "default",
      name: "shop",
      protocol: "http",
      instances: [],
      isUnregistered,
    };
    const view = { ...meshView({}), services: new Map([[SHOP, shop]]) };
    const text = scrape(view, { backendsOf: () => backends });
    expect(text.includes(`grapevine_instances{service="${SHOP}",health="passing"} 0`)).toBe(has);
  });
});

it("counts revoked and replaced members apart from the dead ones, which raise an alert", () => {
  const members = [
    memberView("a", { self: true }),
    memberView("b", { id: nodeId("old"), state: "dead" }),
    memberView("b", { epoch: 2 }),
    memberView("c", { state: "dead" }),
  ];
  const text = scrape(meshView({ members }), { isRevoked: (id) => id === nodeId("c") });
  expect(text.match(/(?<=^grapevine_members\{state=).* [1-9]/gm)).toEqual([
    '"alive"} 2',
    '"revoked"} 1',
    '"replaced"} 1',
  ]);
});
