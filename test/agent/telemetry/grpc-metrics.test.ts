import { describe, expect, it } from "vitest";
import { METHODS_PER_SERVICE_MAX } from "../../../agent/telemetry/grpc-metrics.ts";
import { MetricsRegistry } from "../../../agent/telemetry/metrics.ts";
import {
  createCallMetrics,
  createRequestMetrics,
} from "../../../agent/telemetry/request-metrics.ts";
import { GRPC_NAMES } from "../../../core/grpc-codes.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import { classifyTrailers } from "../../../policies/evidence.ts";
import { decisionRecord } from "./record.ts";

/** The series of a metric after these requests. */
function seriesAfter(metric: string, requests: readonly Partial<DecisionRecord>[]): string[] {
  const registry = new MetricsRegistry();
  const [metrics, countCall] = [createRequestMetrics(registry), createCallMetrics(registry)];
  for (const changes of requests) {
    const record = decisionRecord({ path: "/shop.Orders/Get", ...changes });
    metrics.onRecord(record);
    countCall({ record, from: "clients", isNotable: false });
  }
  const lines = registry.expose().split("\n");
  return lines.flatMap((line) => (line.startsWith(metric) ? line.slice(metric.length) : []));
}

describe("metrics of gRPC calls", () => {
  it("count every code by method, and leave the class of the HTTP status as it is", () => {
    const requests = [0, 13, 13, 5, 12, null].map((grpcStatus) => ({ grpcStatus }));
    expect(seriesAfter("grapevine_grpc_requests_total", requests)).toEqual([
      '{service="default/web",method="shop.Orders/Get",grpc_code="OK"} 1',
      '{service="default/web",method="shop.Orders/Get",grpc_code="INTERNAL"} 2',
      '{service="default/web",method="shop.Orders/Get",grpc_code="NOT_FOUND"} 1',
      '{service="default/web",method="unknown",grpc_code="UNIMPLEMENTED"} 1',
    ]);
    expect(seriesAfter("grapevine_requests_total", requests)).toEqual([
      '{service="default/web",code_class="2xx",outcome="answered",error=""} 6',
    ]);
  });

  it.each([...GRPC_NAMES.entries()])("agree with breakers on code %i, %s", (grpcStatus) => {
    const isFailure = classifyTrailers(["grpc-status", `${grpcStatus}`]) !== undefined;
    expect(seriesAfter("grapevine_grpc_failures_total", [{ grpcStatus }])).toEqual([
      `{source="clients",service="default/web"} ${Number(isFailure)}`,
    ]);
  });

  it("leave a failure to the class 5xx if it is counted there", () => {
    const requests = [{ status: 503, grpcStatus: 14 }];
    expect(seriesAfter("grapevine_grpc_failures_total", requests)).toEqual([
      '{source="clients",service="default/web"} 0',
    ]);
  });

  it("keep service and code for methods beyond the bound", () => {
    const requests = Array.from({ length: METHODS_PER_SERVICE_MAX + 30 }, (_, at) => ({
      path: `/shop.Orders/Get${at}`,
      grpcStatus: 13,
    }));
    const series = seriesAfter("grapevine_grpc_requests_total", requests);
    expect(series).toHaveLength(METHODS_PER_SERVICE_MAX + 1);
    expect(series.at(-1)).toBe(
      '{service="default/web",method="_overflow",grpc_code="INTERNAL"} 30',
    );
  });
});
