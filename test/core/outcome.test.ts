import { expect, it } from "vitest";
import { grpcMethodOf, hasFailed, isRejected } from "../../core/outcome.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

const CASES: readonly (readonly [string, Partial<DecisionRecord>, string])[] = [
  ["a 200", {}, "succeeded"],
  ["a 404 of the service", { status: 404 }, "rejected"],
  ["a 429", { status: 429 }, "failed"],
  ["a 500", { status: 500 }, "failed"],
  ["a refusal by a policy", { outcome: "failed", status: 403, error: "access_denied" }, "failed"],
  ["a reset after the head", { outcome: "failed", error: "upstream_reset" }, "failed"],
  ["a cancellation at once", { outcome: "canceled", status: 0, durationMs: 20 }, "succeeded"],
  ["a timeout of the client", { outcome: "canceled", status: 0, durationMs: 300 }, "failed"],
  ["a stream past its deadline", { outcome: "canceled", headMs: 1, grpcStatus: 4 }, "failed"],
];

it.each(CASES)("classifies %s", (_title, fields, expected) => {
  const record = decisionRecord(fields);
  expect([hasFailed(record), isRejected(record)]).toEqual([
    expected === "failed",
    expected === "rejected",
  ]);
});

it("counts the gRPC codes that blame the server as failures", () => {
  const codes = Array.from({ length: 17 }, (_, code) => code);
  expect(codes.filter((grpcStatus) => hasFailed(decisionRecord({ grpcStatus })))).toEqual([
    2, 8, 13, 14, 15,
  ]);
});

it("names only gRPC methods that may exist", () => {
  const methodOf = (path: string, grpcStatus: number | null) =>
    grpcMethodOf(decisionRecord({ path, grpcStatus }));
  expect(methodOf("/shop.Orders/Get", 13)).toBe("shop.Orders/Get");
  expect(methodOf("/shop.Orders/Gte", 12)).toBe("");
  expect(methodOf("/shop.Orders/Get?token=1", 0)).toBe("");
  expect(methodOf("/users/ann", null)).toBe("");
});
