/**
 * The effect on clients when a service is overloaded or its instances fail. The figures are those
 * in docs/guides/resilience.md.
 */
import { describe, expect, it } from "vitest";
import type { AdmissionSettings } from "../../core/router/service-settings.ts";
import { Model, type Setup } from "../policies/load/model.ts";

const CAPACITY = 1_000;
const UNLIMITED = Number.POSITIVE_INFINITY;
/** Five times the usual load for four seconds. */
const burst = (second: number) => (second >= 4 && second < 8 ? 3_000 : 600);

function model(setup: Setup, admission: Partial<AdmissionSettings> = {}): Model {
  const settings = {
    admission: { mode: "auto", concurrentMax: UNLIMITED, isSheddable: undefined, ...admission },
  } as const;
  return new Model({ ...setup, settings });
}

describe("three times as many requests as a service can take", () => {
  it("are answered at full capacity if instances refuse the excess", () => {
    const service = model({ rate: burst });
    service.run(14);
    expect(service.goodPerSecond(4, 8)).toBeGreaterThan(0.9 * CAPACITY);
    expect(service.failedShare(11, 14)).toBeLessThan(0.01);
  });

  it("are answered at full capacity even if instances queue without a bound", () => {
    const service = model({ rate: burst, queueMax: UNLIMITED });
    service.run(16);
    expect(service.goodPerSecond(5, 8)).toBeGreaterThan(0.85 * CAPACITY);
    expect(service.failedShare(13, 16)).toBeLessThan(0.01);
  });

  it("are answered again seconds later, even if all clients gave up waiting in the queue", () => {
    const service = model({ rate: burst, queueMax: UNLIMITED, timeoutMs: 500 });
    service.run(12);
    expect(service.failedShare(9, 12)).toBeLessThan(0.02);
  });

  it("are not refused where admission only observes, and then hardly any is answered in time", () => {
    const service = model({ rate: burst, queueMax: UNLIMITED }, { mode: "observe" });
    service.run(8);
    expect(service.refused).toBe(0);
    expect(service.admission.snapshot().some(({ suspicions }) => suspicions > 0)).toBe(true);
    expect(service.goodPerSecond(6, 8)).toBeLessThan(0.1 * CAPACITY);
  });
});

describe("half as many requests again as a service can take", () => {
  it.each([
    // Workers of each of three instances, service time, timeout, seconds.
    [100, 230, 2_000, 15],
    [10, 2_000, 20_000, 300],
  ])("cost about a third with %i workers and %i ms", (workers, serviceMs, timeoutMs, seconds) => {
    const capacity = (3 * workers * 1_000) / serviceMs;
    const rate = (second: number) => capacity * (second < seconds / 5 ? 0.5 : 1.5);
    const shape = { instances: 3, workers, serviceMs, timeoutMs, queueMax: UNLIMITED };
    const service = model({ ...shape, rate, method: "POST" });
    service.run(seconds);
    expect(service.failedShare(seconds / 5, seconds)).toBeLessThan(1 / 3 + 0.03);
  });

  it("cost no more than under a fixed limit if clients wait only 20 ms", () => {
    const shape = { instances: 3, workers: 1, serviceMs: 2, timeoutMs: 20, queueMax: UNLIMITED };
    const [automatic, fixed] = [{}, { mode: "off", concurrentMax: 4 } as const].map((admission) => {
      const service = model({ ...shape, rate: () => 2_250, method: "POST" }, admission);
      service.run(2);
      return service.failedShare(1, 2);
    });
    expect(automatic).toBeLessThan((fixed as number) + 0.05);
  });
});

describe("a burst that the queue of the instances absorbs in time", () => {
  it("is let through", () => {
    const rate = (second: number) => (second % 5 < 1 ? 1_600 : 400);
    const service = model({ rate, queueMax: UNLIMITED });
    service.run(10);
    expect(service.failedShare(0, 10)).toBeLessThan(0.01);
  });
});

describe("a service that is slow for another reason than overload", () => {
  it("loses hardly any request to the experiment that finds out", () => {
    const slower = (_: number, second: number) => (second >= 4 ? { dependencyMs: 500 } : undefined);
    const service = model({ rate: () => 500, queueMax: UNLIMITED, trouble: slower });
    service.run(14);
    expect(service.failedShare(4, 14)).toBeLessThan(0.01);
  });
});

describe("one of four instances", () => {
  it.each([
    ["answers 500", { status: 500 }],
    ["hangs", { isHanging: true }],
    ["fails 30%", { failedShare: 0.3 }],
  ])("that %s costs readers nothing, and writers little after a second", (_what, trouble) => {
    for (const [method, failedMax] of [
      ["GET", 0.001],
      ["POST", 0.02],
    ] as const) {
      const sick = (at: number, second: number) => (at === 0 && second >= 2 ? trouble : undefined);
      const service = model({ rate: () => 500, method, trouble: sick });
      service.run(12);
      expect(service.failedShare(3, 12)).toBeLessThan(failedMax);
    }
  });
});
