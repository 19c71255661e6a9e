/**
 * Finds what the schemas permit, but would admit more than its author meant, or has no effect.
 * `faultsOf` reports none of it, because a stored object that fails there goes out of force.
 */
import type { PolicyObject } from "../../core/policy.ts";
import type { Finding } from "./finding.ts";
import { reviewRoute } from "./routes.ts";

export type { Finding } from "./finding.ts";

type Review = (object: PolicyObject) => readonly Finding[];

const REVIEWS: ReadonlyMap<unknown, Review> = new Map([
  ["HTTPRoute", reviewRoute],
  ["GRPCRoute", reviewRoute],
  ["TCPRoute", reviewRoute],
  ["TLSRoute", reviewRoute],
]);

/** Takes a new object that has passed `faultsOf`, or a stored object of any shape. */
export function reviewOf(object: PolicyObject): readonly Finding[] {
  return REVIEWS.get(object["kind"])?.(object) ?? [];
}
