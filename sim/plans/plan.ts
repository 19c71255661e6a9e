/**
 * A plan contains everything that a run depends on, as JSON: the number of nodes, the network, the
 * load, and each fault with its time, targets and duration. Everything random in a run is derived
 * from the plan and its seed, so a plan can be saved, shared, shrunk and run again.
 */

import { GrapevineError, messageOf } from "../../core/errors.ts";
import type { RegisteredProtocol } from "../../core/types.ts";
import { type Plan, validatePlan } from "./check.ts";
import { upgradePlan } from "./former-names.ts";

export { PLAN_VERSION } from "./check.ts";

export type { ByzantineBehaviour, PlanEvent, PlanEventKind } from "./event.ts";

export type { Plan };
export type WorkloadPlan = Plan["workload"];
export type WirePlan = NonNullable<Plan["wire"]>;
export type Broken = NonNullable<Plan["broken"]>[number];

/** Machines are assigned to the zones in turn. */
export function zoneOf({ zones }: Plan, node: number): number {
  return node % zones;
}

/** `service` is in the namespace "default". */
export function protocolOf({ wire }: Plan, service: string): RegisteredProtocol {
  return wire?.protocols[Number(service.slice(1)) % wire.protocols.length] ?? "http";
}

/** The same plan with memory ends. */
export function withoutWire({ wire: _, ...plan }: Plan): Plan {
  return { ...plan, events: plan.events.filter(({ kind }) => kind !== "sockets") };
}

/** Parses a plan; throws `invalid_argument` with the fault and its position. */
export function parsePlan(text: string, source: string, parseJson = JSON.parse): Plan {
  let value: unknown;
  try {
    value = upgradePlan(parseJson(text));
  } catch (error) {
    if (error instanceof GrapevineError) throw error;
    throw invalid(source, `it is not JSON: ${messageOf(error)}`);
  }
  const fault = validatePlan(value);
  if (fault !== undefined) throw invalid(source, fault);
  return value as Plan;
}

function invalid(source: string, fault: string): GrapevineError {
  return new GrapevineError("invalid_argument", `${source} is not a plan: ${fault}`);
}
