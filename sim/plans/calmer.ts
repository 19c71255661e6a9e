/**
 * The parts of a plan other than faults that can be left out: load, packet loss, clock errors. Each
 * step is named after what it removes; if there is nothing to remove, it returns the plan
 * unchanged.
 */
import { SERVICE_PROTOCOLS } from "../../core/types.ts";
import type { PathShape } from "../network/paths.ts";
import { type Plan, type WirePlan, type WorkloadPlan, withoutWire } from "./plan.ts";

type Calmer = readonly [what: string, step: (plan: Plan) => Plan];

export const CALMER: readonly Calmer[] = [
  ["no actor calls", (plan) => without(plan, "callsPerSecond")],
  ["no bursts of requests", (plan) => without(plan, "burstsPerSecond")],
  ["no requests", (plan) => without(plan, "requestsPerSecond")],
  ["no sockets", withoutWire],
  ["applications without quirks", (plan) => rewired(plan, { quirks: 0 })],
  ["callers that speak only HTTP/1", (plan) => rewired(plan, { http2: 0 })],
  ...SERVICE_PROTOCOLS.map(
    (protocol): Calmer => [
      `services that speak only ${protocol}`,
      (plan) =>
        plan.wire?.protocols.length === 1 ? plan : rewired(plan, { protocols: [protocol] }),
    ],
  ),
  ["correct clocks", (plan) => ({ ...plan, clockDriftPpm: 0, clockOffsetMs: 0 })],
  [
    "a lossless broadcast",
    (plan) => {
      const calm = { gossipLoss: 0, gossipDuplicates: 0, gossipLateMs: 0 };
      return { ...plan, network: { ...plan.network, ...calm } };
    },
  ],
  [
    "network paths without loss",
    (plan) => {
      const { sameZone, otherZone } = plan.network;
      const whole = (path: PathShape): PathShape => ({ ...path, loss: 0 });
      const network = { ...plan.network, sameZone: whole(sameZone), otherZone: whole(otherZone) };
      return { ...plan, network };
    },
  ],
  ["the preset's own parameters", (plan) => ({ ...plan, membership: {} })],
];

function rewired(plan: Plan, change: Partial<WirePlan>): Plan {
  return plan.wire === undefined ? plan : { ...plan, wire: { ...plan.wire, ...change } };
}

function without(plan: Plan, rate: keyof WorkloadPlan): Plan {
  const { workload } = plan;
  return (workload[rate] ?? 0) > 0 ? { ...plan, workload: { ...workload, [rate]: 0 } } : plan;
}
