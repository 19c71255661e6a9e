import { expect, it } from "vitest";
import { join, withServices } from "../../observe/profile/join.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

it("does not take a call of a service to itself for a part of the request that it causes", () => {
  const [service, trace] = ["default/web", "1".repeat(32)];
  const traceparent = `00-${trace}-${"2".repeat(16)}-01`;
  const record = decisionRecord({
    service,
    traceparent,
    startedWallMs: 100,
    durationMs: 21,
  } as never);
  const visit = { service, instance: "a", trace, atMs: 100.5, ms: 20, status: 200 };
  const callsOf = (...visits: (typeof visit)[]) =>
    join(visits, [{ from: service, record }]).map(({ calls }) => calls.length);
  expect(callsOf(visit)).toEqual([0]);
  expect(callsOf({ ...visit, atMs: 90, ms: 40 }, visit)).toEqual([1, 0]);
});

it("finds the service behind a ServiceAccount, unless the trace leaves a doubt", () => {
  const trace = "1".repeat(32);
  const traceparent = `00-${trace}-${"2".repeat(16)}-01`;
  const record = decisionRecord({ traceparent, startedWallMs: 100, durationMs: 10 } as never);
  const callerOf = (from: string, ...services: string[]) => {
    const visits = services.map((service) => ({
      service,
      instance: "a",
      trace,
      atMs: 90,
      ms: 30,
      status: 200,
    }));
    return withServices(visits, [{ from, record }])[0]?.from;
  };
  expect(callerOf("shop/default", "shop/web")).toBe("shop/web");
  expect(callerOf("shop/reviews", "shop/web", "shop/reviews-v2")).toBe("shop/reviews-v2");
  const late = { service: "shop/reviews-v2", instance: "a", trace, atMs: 103, ms: 9, status: 200 };
  const outer = { ...late, service: "shop/web", atMs: 90, ms: 30 };
  expect(withServices([outer, late], [{ from: "shop/reviews", record }])[0]?.from).toBe(
    late.service,
  );
  expect(callerOf("shop/default", "shop/web", "shop/cart")).toBe("shop/default");
});
