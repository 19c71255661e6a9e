/** The statuses of gRPC calls, which HTTP statuses do not show: a call that fails still gets 200. */
import { grpcStatusName } from "../../core/grpc-codes.ts";
import { grpcMethodOf } from "../../core/outcome.ts";
import type { DecisionRecord } from "../../core/record.ts";
import {
  type Counter,
  type MetricsRegistry,
  OVERFLOW_LABEL,
  SERIES_PER_FAMILY_MAX,
} from "./metrics.ts";

/** Clients choose the method, so one service must not be able to take all series. */
export const METHODS_PER_SERVICE_MAX = 100;
/** The label of a method that the service does not implement, or whose name is malformed. */
const UNKNOWN_METHOD = "unknown";

export type CountGrpcCall = (service: string, record: DecisionRecord, code: number) => void;

export function createGrpcMetrics(registry: MetricsRegistry): CountGrpcCall {
  const calls = registry.counter(
    "grapevine_grpc_requests_total",
    "Completed gRPC calls, by service, method and the status that their caller got.",
    "service",
    "method",
    "grpc_code",
  );
  /** By service, method and code; cleared when full. */
  const services = new Map<string, Map<string, Counter[]>>();
  return (service, record, code) => {
    let methods = services.get(service);
    if (methods === undefined) {
      if (services.size >= SERIES_PER_FAMILY_MAX) services.clear();
      methods = new Map();
      services.set(service, methods);
    }
    const called = grpcMethodOf(record) || UNKNOWN_METHOD;
    const hasRoom = methods.size < METHODS_PER_SERVICE_MAX || methods.has(called);
    const method = hasRoom ? called : OVERFLOW_LABEL;
    let byCode = methods.get(method);
    if (byCode === undefined) {
      byCode = [];
      methods.set(method, byCode);
    }
    byCode[code] ??= calls.with(service, method, grpcStatusName(code));
    byCode[code].increment();
  };
}
