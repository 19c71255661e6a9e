import { describe, expect, it } from "vitest";
import { GrapevineError, type RequestErrorCode } from "../../../core/errors.ts";
import { grpcStatusLines, grpcStatusOf, grpcTimeoutMs } from "../../../core/http2/grpc.ts";

describe("a gRPC timeout", () => {
  it.each([
    ["100m", 100],
    ["2S", 2_000],
    ["1H", 3_600_000],
    ["500000u", 500],
    ["2", undefined],
    ["123456789S", undefined],
  ])("of %s is %s ms", (value, ms) => {
    expect(grpcTimeoutMs(value)).toBe(ms);
  });
});

describe("a failure of the mesh", () => {
  it.each<[RequestErrorCode, number]>([
    ["unknown_service", 12],
    ["egress_denied", 7],
    ["no_instance", 14],
    ["link_reset", 14],
    ["deadline_exceeded", 4],
    ["canceled", 1],
    ["bad_request", 13],
  ])("%s is status %s", (code, status) => {
    expect(grpcStatusOf(new GrapevineError(code, ""))).toBe(status);
  });

  it("is reported in a single line", () => {
    const lines = grpcStatusLines(new GrapevineError("no_instance", "no\r\nä \ud800 100%"));
    expect(lines).toBe("grpc-status: 14\r\ngrpc-message: no%0D%0A%C3%A4 %EF%BF%BD 100%25\r\n");
  });
});
