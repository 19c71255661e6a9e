import { expect, it } from "vitest";
import { BreakerChanges } from "../../../agent/threads/breaker-changes.ts";
import {
  EndedCounts,
  mergeAdmission,
  mergeCounters,
  mergeRequests,
} from "../../../agent/threads/merged-state.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { instanceView, nodeId } from "../views.ts";

const service = "default/web" as ServiceKey;

function refused(...values: number[]) {
  const series = values.map((value) => ({ labels: ["default/few", service], value }));
  return { name: "refused_total", help: "", labelNames: ["policy", "service"], series };
}

it("the state of several threads is shown as that of one", () => {
  const target = (instance: string, breaker: "closed" | "open", inFlight: number) => ({
    service,
    instance,
    agent: nodeId("a"),
    breaker,
    inFlight,
    latencyMs: 10 * inFlight,
  });
  const merged = mergeRequests([
    { inFlight: 2, services: [{ service, retryTokens: 3 }], targets: [target("one", "open", 2)] },
    {
      inFlight: 5,
      services: [{ service, retryTokens: 4 }],
      targets: [target("one", "closed", 4), target("two", "closed", 1)],
    },
    { inFlight: 0, services: [], targets: [target("one", "closed", 0)] },
  ]);
  expect(merged).toEqual({
    inFlight: 7,
    services: [{ service, retryTokens: 4 }],
    targets: [{ ...target("one", "open", 6), latencyMs: 30 }, target("two", "closed", 1)],
  });
  expect(mergeCounters([refused(1), refused(2)])).toEqual([refused(3)]);
  const load = { service, instance: "one", refused: 1, suspicions: 0 };
  const limited = { ...load, state: "limited", limit: 5 } as const;
  const free = { ...load, state: "free", limit: undefined } as const;
  expect(mergeAdmission([limited, limited])[0]).toMatchObject({ limit: 10, refused: 2 });
  expect(mergeAdmission([limited, free])[0]).toMatchObject({ limit: undefined, state: "limited" });
});

it("counters do not fall when a thread crashes", () => {
  const load = { service, instance: "one", refused: 3, suspicions: 1 };
  const ended = new EndedCounts();
  ended.add({ counters: [refused(5)], admission: [{ ...load, state: "free", limit: undefined }] });
  expect(mergeCounters([refused(5)], ended.counters)).toEqual([refused(10)]);
  expect(mergeCounters([refused()], ended.counters)).toEqual([refused()]);
  expect(mergeAdmission([{ ...load, state: "limited", limit: 5 }], ended.admission)).toEqual([
    { ...load, state: "limited", limit: 5, refused: 6, suspicions: 2 },
  ]);
});

it("breakers of several threads cause one event per change", () => {
  const events: string[] = [];
  const changes = new BreakerChanges((_instance, state) => events.push(state));
  const instance = instanceView("web", "one", "a");
  changes.onChange(1, instance, "open");
  changes.onChange(2, instance, "open");
  changes.onChange(1, instance, "half-open");
  expect([events, changes.of(instance)]).toEqual([["open"], ["half-open", "open"]]);
  changes.onChange(2, instance, "closed");
  changes.forget(1);
  expect([events, changes.of(instance)]).toEqual([["open", "half-open", "closed"], []]);
});
