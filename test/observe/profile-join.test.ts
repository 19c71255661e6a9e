import { expect, it } from "vitest";
import { join } from "../../observe/profile/join.ts";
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
