import { expect, test } from "vitest";
import { reviewOf } from "../../../policies/review/review.ts";

test("a field without effect gets a warning with its place and a remedy", () => {
  expect(reviewOf({ kind: "HTTPRoute", spec: { useDefaultGateways: "All" } })).toEqual([
    {
      severity: "warning",
      path: ["spec", "useDefaultGateways"],
      message: "has no effect; name the Gateway in parentRefs",
    },
  ]);
});
