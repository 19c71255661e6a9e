/**
 * Finds what the schemas permit, but would admit more than its author meant, or has no effect.
 * `problemsOf` reports none of it, because a stored object that fails there goes out of force.
 */
import type { PolicyObject } from "../../core/policy.ts";
import type { Field } from "../documents/fields.ts";
import { reviewAccess } from "./access.ts";
import { reviewConfigMap, reviewData, reviewService } from "./core-kinds.ts";
import type { Finding } from "./finding.ts";
import { reviewGateway, reviewGatewayClass, reviewGrant, reviewListeners } from "./gateways.ts";
import { reviewRequestRoute, reviewStreamRoute } from "./routes.ts";
import { strictProblemsOf } from "./strict-schemas.ts";
import {
  reviewBackendTls,
  reviewExternalHost,
  reviewFault,
  reviewRateLimit,
  reviewServicePolicy,
} from "./traffic.ts";

export type { Finding } from "./finding.ts";

type Review = (object: Field) => readonly Finding[];

const REVIEWS: ReadonlyMap<unknown, Review> = new Map([
  ["HTTPRoute", reviewRequestRoute],
  ["GRPCRoute", reviewRequestRoute],
  ["TCPRoute", reviewStreamRoute],
  ["TLSRoute", reviewStreamRoute],
  ["ReferenceGrant", reviewGrant],
  ["Gateway", reviewGateway],
  ["ListenerSet", reviewListeners],
  ["GatewayClass", reviewGatewayClass],
  ["BackendTLSPolicy", reviewBackendTls],
  ["XBackend", reviewExternalHost],
  ["ServicePolicy", reviewServicePolicy],
  ["AccessPolicy", reviewAccess],
  ["RateLimit", reviewRateLimit],
  ["Fault", reviewFault],
  ["Service", reviewService],
  ["Secret", reviewData],
  ["ConfigMap", reviewConfigMap],
]);

/** Takes a new object that has passed `problemsOf`, or a stored object of any shape. */
export function reviewOf(object: PolicyObject): readonly Finding[] {
  // Core kinds protect nothing, and Kubernetes keeps adding fields to them.
  const severity = object["apiVersion"] === "v1" ? "warning" : "error";
  return [
    ...strictProblemsOf(object).map((fault): Finding => ({ ...fault, severity })),
    ...(REVIEWS.get(object["kind"])?.({ path: [], value: object }) ?? []),
  ];
}
