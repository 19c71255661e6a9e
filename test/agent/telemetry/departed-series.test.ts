import { describe, expect, it } from "vitest";
import { DEPARTED_SERIES_MAX } from "../../../agent/telemetry/metric-family.ts";
import { MetricsRegistry, SERIES_PER_FAMILY_MAX } from "../../../agent/telemetry/metrics.ts";
import { presenceOf } from "../../../agent/telemetry/presence.ts";
import { createServedMetrics } from "../../../agent/telemetry/request-metrics.ts";
import type { LocalInstance } from "../../../core/view.ts";
import { instanceView, memberView, meshView } from "../views.ts";

const MINUTE_MS = 60_000;
const WEB = "default/web";

/** Agent a with an instance of web, and b with one of cart. */
function agent(seriesPerFamilyMax = SERIES_PER_FAMILY_MAX) {
  const members = [memberView("a", { self: true }), memberView("b")];
  const instances = [instanceView("web", "one", "a"), instanceView("cart", "one", "b")];
  const mesh = { nowMs: 0, view: meshView({ members, instances }), hasLimit: true };
  const sources = { view: () => mesh.view, hasLimit: () => mesh.hasLimit };
  const registry = new MetricsRegistry({ seriesPerFamilyMax });
  registry.dropDeparted({
    now: () => mesh.nowMs,
    presenceOf: (labels) => presenceOf(labels, sources),
  });
  const scrapeAfter = (minutes: number) => {
    mesh.nowMs += minutes * MINUTE_MS;
    return registry.expose().match(/^\w+(?:_total|_count)\{.*/gm) ?? [];
  };
  return { mesh, registry, scrapeAfter };
}

describe("the series of what has departed", () => {
  it.each([
    ["a service", { service: "default/cart" }, 5],
    ["an instance", { service: WEB, service_instance: "one" }, 5],
    ["an overloaded instance", { service: WEB, instance: "one" }, 5],
    ["a member", { agent: "b" }, 5],
    ["a policy", { policy: "default/limit", service: WEB }, 5],
    ["a caller", { source: "default/cart", service: WEB }, 60],
  ])("are dropped, and begin again if it returns: %s", (_, labels, minutes) => {
    const { mesh, registry, scrapeAfter } = agent();
    const family = registry.counter("a_total", "A.", ...Object.keys(labels));
    const counter = family.with(...Object.values(labels));
    counter.increment(7);
    scrapeAfter(0);
    expect(scrapeAfter(120)).toHaveLength(1);
    mesh.view = meshView({ instances: [instanceView("web", "two", "a")] });
    mesh.hasLimit = false;
    scrapeAfter(0);
    expect(scrapeAfter(minutes - 1)).toHaveLength(1);
    expect(scrapeAfter(1)).toEqual([]);
    counter.increment();
    expect(scrapeAfter(0)).toEqual([expect.stringMatching(/\} 1$/)]);
  });

  it("stay while they change, as do those that name no single subject", () => {
    const { registry, scrapeAfter } = agent();
    const calls = registry.counter("a_total", "A.", "source", "service");
    calls.with("clients", "outside").increment();
    for (let round = 0; round < 3; round += 1) {
      calls.with("default/job", "default/gone").increment();
      scrapeAfter(120);
    }
    expect(scrapeAfter(0)).toEqual([
      'a_total{source="clients",service="outside"} 1',
      'a_total{source="default/job",service="default/gone"} 3',
    ]);
  });

  it("leave room for new instances, however fast they come and go", () => {
    const { mesh, registry, scrapeAfter } = agent();
    const onServed = createServedMetrics(registry);
    const last = SERIES_PER_FAMILY_MAX + 500;
    for (let at = 0; at <= last; at += 1) {
      mesh.view = meshView({ instances: [instanceView("web", `i${at}`, "a")] });
      onServed({ service: WEB, id: `i${at}` } as LocalInstance, 1);
    }
    const series = scrapeAfter(0);
    expect(series.at(-1)).toContain(`service_instance="i${last}"} 1`);
    expect(series.length).toBeLessThanOrEqual(3 * DEPARTED_SERIES_MAX);
  });

  it("make room for what was counted as overflow", () => {
    const { registry, scrapeAfter } = agent(2);
    const requests = registry.counter("a_total", "A.", "service");
    for (const service of ["default/x", "default/y"]) requests.with(service).increment();
    const web = requests.with(WEB);
    web.increment();
    scrapeAfter(0);
    scrapeAfter(5);
    web.increment();
    expect(scrapeAfter(0)).toEqual([
      'a_total{service="_overflow"} 1',
      `a_total{service="${WEB}"} 1`,
    ]);
  });
});
