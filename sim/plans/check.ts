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
  type Infer,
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
) as Schema<Readonly<Record<string, number>>>;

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
    /** Services are named s0, s1, …; each node registers this many instances when it starts. */
    services: COUNT,
    instancesPerNode: integer(0, INSTANCES_MAX),
    /** For the whole mesh. */
    requestsPerSecond: AMOUNT,
    /** Share of the requests that carry a key. */
    keyed: SHARE,
    /** Share of the requests that must not run twice. */
    unsafe: SHARE,
  },
  {
    /** Only the first nodes, up to this number, send requests; all nodes by default. */
    callers: integer(1),
    /**
     * In addition, a busy node sends several requests with one key at once, this many times a second.
     */
    burstsPerSecond: AMOUNT,
    /** Number of requests per burst; 8 by default. */
    requestsPerBurst: integer(1),
    /** Actor calls in the whole mesh; 0 by default. */
    callsPerSecond: AMOUNT,
    /**
     * The rate limit of a service that some nodes offer, in requests per second for the whole mesh.
     * Applications send three times as many. No such service by default.
     */
    limitPerSecond: AMOUNT,
    /** Its requests arrive this many at a time, more than one instance admits; 1 by default. */
    requestsPerCrowd: integer(1),
    /** Requests per second for a service that admits only half of the nodes; 0 by default. */
    guardedPerSecond: AMOUNT,
  },
);

/** Applications exchange bytes with their agents over simulated sockets. */
const WIRE = record({
  /** What the services s0, s1, … speak, in turn. */
  protocols: list(choice(...SERVICE_PROTOCOLS), { min: 1 }),
  /** Share of the requests that callers send in HTTP/2, unless their service speaks "tcp". */
  http2: SHARE,
  /** Share of the requests with each of the quirks in sim/wire/applications.ts. */
  quirks: SHARE,
  /** What the kernel buffers for each direction of a connection. */
  bufferBytes: integer(1_024),
});

function planSchema(nodes: number, zones: number) {
  const zoneDelayUs = list(list(AMOUNT, { min: zones }), { min: zones });
  /**
   * "power": off. "pause": does not run. "cut": no path to other nodes. "deaf": receives packets, but
   * its own are lost.
   */
  const how = choice("power", "pause", "cut", "deaf");
  const required = {
    version: anything as Schema<number>,
    seed: COUNT,
    profile: string,
    nodes: NODES,
    zones: ZONES,
    /** Nodes start one after another over this time; 0 starts all at once. */
    joinMs: COUNT,
    /** How long faults are injected. */
    virtualMs: COUNT,
    /** How long the mesh may take to converge afterwards. */
    convergeMs: COUNT,
    preset: choice(...(Object.keys(MEMBERSHIP_PRESETS) as (keyof typeof MEMBERSHIP_PRESETS)[])),
    /** Parameters of the failure detector that differ from the preset. */
    membership: MEMBERSHIP,
    /** If false, documents spread by anti-entropy alone. */
    push: boolean,
    leaseMs: integer(LEASE_MS_MIN),
    network: record(NETWORK, { zoneDelayUs }),
    /** Maximum initial error of the wall clocks and drift of the monotonic clocks. */
    clockOffsetMs: COUNT,
    clockDriftPpm: integer(0, DRIFT_PPM_MAX),
    workload: WORKLOAD,
    events: list(eventSchema({ nodes, zones })),
  };
  return record(required, {
    /**
     * If true, all nodes know each other from the start, and `joinMs` is the time to connect. False
     * by default.
     */
    isFormed: boolean,
    /** Without it, applications use memory ends, above HTTP. */
    wire: WIRE,
    /**
     * Machines that stay broken when all other faults are healed; the other nodes must still
     * converge.
     */
    broken: list(record({ node: integer(0, nodes - 1), how })),
  });
}

export type Plan = Infer<ReturnType<typeof planSchema>>;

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
