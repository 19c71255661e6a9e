import { describe, expect, it } from "vitest";
import type { PolicyDocument } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { NodeId } from "../../../core/types.ts";
import { LimitExchange } from "../../../policies/limits/exchange.ts";
import { RateLimits } from "../../../policies/limits/rate-limits.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { arrival, rateLimit, SERVICE } from "./limited-service.ts";

/** The only agent that serves the service. */
function serving(...documents: readonly PolicyDocument[]) {
  const clock = new VirtualClock();
  const self = "n1" as NodeId;
  const traffic = { inFlight: 0 };
  const exchange = new LimitExchange({
    self,
    epoch: 1,
    clock,
    random: new SeededRandom(1),
    call() {},
  });
  const limits = new RateLimits({
    clock,
    exchange,
    sharersOf: () => ({ present: [self], hasLeft: () => false }),
    inFlightAt: () => traffic.inFlight,
  });
  limits.compile(documents);
  clock.advance(1);
  const check = (each = arrival()) => limits.check(each, clock.now())?.message ?? "passed";
  const passed = (count: number, each = arrival()) =>
    Array.from({ length: count }, () => check(each)).filter((answer) => answer === "passed").length;
  return { clock, limits, traffic, check, passed };
}

describe("a limit of requests", () => {
  it("lets a burst and then the rate through, and says when to come back", () => {
    const { clock, check, passed } = serving(
      rateLimit({ limit: { requests: 60, interval: "1m" } }),
    );
    expect(passed(100)).toBe(60);
    expect(check()).toBe("shop/orders takes 60 requests per 1m; retry after 1 s");
    clock.advance(10_000);
    expect(passed(100)).toBe(10);
  });

  it("goes on as it was when other policies change, and ends with its document", () => {
    const document = rateLimit({ limit: { requests: 5, interval: "1h" } });
    const { limits, passed } = serving(document);
    expect(passed(9)).toBe(5);
    limits.compile([document, { ...rateLimit({ limit: { requests: 99 } }), name: "other" }]);
    expect(passed(9)).toBe(0);
    expect(limits.counts()[0]).toMatchObject({ policy: "shop/calm", refused: 13 });
    limits.compile([]);
    expect([limits.selects(SERVICE), passed(9)]).toEqual([false, 9]);
  });

  it("only counts in a dry run", () => {
    const { limits, passed } = serving(rateLimit({ limit: { requests: 5 }, dryRun: true }));
    expect(passed(9)).toBe(9);
    expect(limits.counts()).toMatchObject([{ isDryRun: true, refused: 4 }]);
  });
});

describe("a limit for each caller", () => {
  it.each([
    ["header", { header: "X-Tenant" }, arrival({ "x-tenant": "a" }), arrival({ "x-tenant": "b" })],
    ["caller", { caller: "Identity" }, arrival(), arrival({}, { caller: "spiffe://mesh/other" })],
    [
      "address",
      { source: "Address" },
      arrival({ "x-forwarded-for": "10.0.0.1, 192.0.2.1" }),
      arrival({ "x-forwarded-for": "10.0.0.1, 192.0.2.2" }),
    ],
  ])("tells them apart by %s", (_name, per, one, other) => {
    const { passed } = serving(rateLimit({ limit: { requests: 10 }, per }));
    // A tenth more than the limit.
    expect([passed(30, one), passed(30, other)]).toEqual([11, 11]);
  });
});

it("limits concurrency", () => {
  const { traffic, check } = serving(rateLimit({ limit: { concurrent: 4 } }));
  traffic.inFlight = 3;
  expect(check()).toBe("passed");
  traffic.inFlight = 4;
  expect(check()).toMatch(/^shop\/orders takes 4 requests and connections at a time; retry after/);
});

it("slows bytes down instead of refusing", () => {
  const { limits, passed } = serving(rateLimit({ limit: { bytes: "1Mi" } }));
  expect(passed(100)).toBe(100);
  expect(limits.pacerOf(SERVICE)?.room).toBeGreaterThan(0);
});

it("slows bytes down to the strictest of several limits", () => {
  const policies = ["1Gi", "1Mi", "1Ti"].map((bytes, at) => {
    return { ...rateLimit({ limit: { bytes, interval: "1m" } }), name: `limit-${at}` };
  });
  const { limits, clock } = serving(...policies);
  const pacer = limits.pacerOf(SERVICE);
  pacer?.spend(2 ** 20);
  clock.advance(30_000);
  expect(pacer?.room).toBe(0);
});
