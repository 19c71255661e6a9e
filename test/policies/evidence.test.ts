import { describe, expect, it } from "vitest";
import { GrapevineError } from "../../core/errors.ts";
import { classifyError, classifyHead, classifyTrailers } from "../../policies/evidence.ts";

const head = (status: number, headers: string[] = []) =>
  classifyHead({ status, reason: "", headers, body: 0 });

describe("the evidence in a response", () => {
  it("includes server errors, and no others", () => {
    expect([500, 501, 502, 504].map((status) => head(status))).toEqual(Array(4).fill("failure"));
    expect([101, 200, 301, 400, 404].map((status) => head(status))).toEqual(
      Array(5).fill(undefined),
    );
  });

  it("counts 503, 429 and a refusal by the instance's agent as overload", () => {
    expect([head(503), head(429)]).toEqual(["overload", "overload"]);
    expect(classifyError(new GrapevineError("overloaded", ""), 0)).toBe("overload");
  });

  it.each([
    ["0", undefined],
    ["2", "failure"],
    ["5", undefined],
    ["8", "overload"],
    ["13", "failure"],
    ["14", "overload"],
  ])("includes gRPC status %s, in the head or in the trailers", (code, evidence) => {
    const grpc = ["Content-Type", "application/grpc+proto"];
    expect(head(200, [...grpc, "Grpc-Status", code])).toBe(evidence);
    expect(head(200, grpc)).toBe("pending");
    expect(classifyTrailers(["grpc-message", "", "grpc-status", code])).toBe(evidence);
  });

  it("ignores the grpc-status of other responses", () => {
    expect(head(200, ["content-type", "text/plain", "grpc-status", "14"])).toBeUndefined();
  });
});

describe("the evidence in an error", () => {
  it("counts silence as absence only if it was long enough", () => {
    const error = new GrapevineError("deadline_exceeded", "");
    expect([999, 1_000].map((silentMs) => classifyError(error, silentMs))).toEqual([
      "timeout",
      "unresponsive",
    ]);
  });

  it("does not blame the instance for refusals by Grapevine itself", () => {
    const judge = (code: GrapevineError["short"]) => classifyError(new GrapevineError(code, ""), 0);
    expect(judge("unreachable")).toBe("unresponsive");
    expect(judge("upstream_reset")).toBe("failure");
    for (const code of ["access_denied", "rate_limited"] as const) {
      expect(judge(code)).toBe("refusal");
    }
    for (const code of ["draining", "not_owner", "canceled", "unsupported", "internal"] as const) {
      expect(judge(code)).toBeUndefined();
    }
  });
});
