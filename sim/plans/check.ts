/**
 * Validates plan files. Unknown fields are refused as well: they are usually misspelt, and a run
 * without the intended fault would prove something else.
 */

import { describeProblem, pathText } from "../../core/schema/problem.ts";
import {
  anything,
  boolean,
  choice,
  conforms,
  integer,
  list,
  problemsIn,
  type Schema,
  string,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { SERVICE_PROTOCOLS } from "../../core/types.ts";
import { MEMBERSHIP_PRESETS } from "../../membership/detector/config.ts";
import { LATENCY_MODELS } from "../network/latency.ts";
import type { PlanEvent } from "./event.ts";
import { AMOUNT, COUNT, DRIFT_PPM_MAX, eventSchema, record, SHARE } from "./event-check.ts";

export const PLAN_VERSION = 1;
const NODES_MAX = 20_000;
const INSTANCES_MAX = 1_000;
/**
 * Owners renew their documents within a third of the lease; with a shorter one, a mesh would do
 * little else.
 */
const LEASE_MS_MIN = 10_000;

const NODES = integer(1, NODES_MAX);
const ZONES = integer(1);
const MEMBERSHIP = record(
  {},
  Object.fromEntries(Object.keys(MEMBERSHIP_PRESETS.lan).map((name) => [name, AMOUNT])),
);

const PATH = record(
  { baseUs: AMOUNT, jitterUs: AMOUNT, loss: SHARE, bytesPerSecond: AMOUNT },
  { jitter: choice(...LATENCY_MODELS) },
);

const NETWORK = {
  sameZone: PATH,
  otherZone: PATH,
  giveUpMs: AMOUNT,
  gossipLoss: SHARE,
  gossipDuplicates: SHARE,
  gossipLateMs: AMOUNT,
};

const WORKLOAD = record(
  {
    services: COUNT,
    instancesPerNode: integer(0, INSTANCES_MAX),
    requestsPerSecond: AMOUNT,
    keyed: SHARE,
    unsafe: SHARE,
  },
  {
    callers: integer(1),
    burstsPerSecond: AMOUNT,
    requestsPerBurst: integer(1),
    callsPerSecond: AMOUNT,
    limitPerSecond: AMOUNT,
    requestsPerCrowd: integer(1),
    guardedPerSecond: AMOUNT,
  },
);

const WIRE = record({
  protocols: list(choice(...SERVICE_PROTOCOLS), { min: 1 }),
  http2: SHARE,
  quirks: SHARE,
  bufferBytes: integer(1_024),
});

function planSchema(nodes: number, zones: number): Schema {
  const zoneDelayUs = list(list(AMOUNT, { min: zones }), { min: zones });
  const how = choice("power", "pause", "cut", "deaf");
  const required = {
    version: anything,
    seed: COUNT,
    profile: string,
    nodes: NODES,
    zones: ZONES,
    joinMs: COUNT,
    virtualMs: COUNT,
    convergeMs: COUNT,
    preset: choice(...Object.keys(MEMBERSHIP_PRESETS)),
    membership: MEMBERSHIP,
    push: boolean,
    leaseMs: integer(LEASE_MS_MIN),
    network: record(NETWORK, { zoneDelayUs }),
    clockOffsetMs: COUNT,
    clockDriftPpm: integer(0, DRIFT_PPM_MAX),
    workload: WORKLOAD,
    events: list(eventSchema({ nodes, zones })),
  };
  const broken = list(record({ node: integer(0, nodes - 1), how }));
  return record(required, { isFormed: boolean, wire: WIRE, broken });
}

/** The reason why a value is not a valid plan; undefined if it is. */
export function validatePlan(value: unknown): string | undefined {
  if (!isRecord(value)) return "it is not an object";
  if (value["version"] === `${PLAN_VERSION}`) return '"version" is a string; remove the quotes';
  if (value["version"] !== PLAN_VERSION) return `"version" is not ${PLAN_VERSION}`;
  const nodes = conforms(NODES, value["nodes"]) ? value["nodes"] : NODES_MAX;
  const zones = value["zones"];
  const problems = conforms(ZONES, zones)
    ? problemsIn(planSchema(nodes, zones), value)
    : problemsIn(ZONES, zones, ["zones"]);
  // A misspelt field often explains the other problems.
  const problem = problems.find(({ isName }) => isName) ?? problems[0];
  if (problem !== undefined) {
    const { path } = problem;
    return `${path.length === 0 ? "" : `${pathText(path)}: `}${describeProblem(problem)}`;
  }
  const at = (value["events"] as readonly PlanEvent[]).findIndex(({ kind }) => kind === "sockets");
  if (at >= 0 && value["wire"] === undefined)
    return `"events[${at}]" affects sockets, but "wire" is missing`;
  const broken = (value["broken"] ?? []) as readonly unknown[];
  return broken.length * 2 >= nodes ? `"broken" leaves no majority` : undefined;
}
