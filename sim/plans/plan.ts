/**
 * A plan contains everything that a run depends on, as JSON: the number of nodes, the network, the
 * load, and each fault with its time, targets and duration. Everything random in a run is derived
 * from the plan and its seed, so a plan can be saved, shared, shrunk and run again.
 */

import { GrapevineError } from "../../core/errors.ts";
import type { RegisteredProtocol } from "../../core/types.ts";
import type { NetworkShape } from "../network/paths.ts";
import { validatePlan } from "./check.ts";
import type { PlanEvent } from "./event.ts";
import { upgradePlan } from "./former-names.ts";

export { PLAN_VERSION } from "./check.ts";

export type { ByzantineBehaviour, PlanEvent, PlanEventKind } from "./event.ts";

export interface WorkloadPlan {
  /** Services are named s0, s1, …; each node registers this many instances when it starts. */
  readonly services: number;
  readonly instancesPerNode: number;
  /** For the whole mesh. */
  readonly requestsPerSecond: number;
  /** Share of the requests that carry a key. */
  readonly keyed: number;
  /** Share of the requests that must not run twice. */
  readonly unsafe: number;
  /** Only the first nodes, up to this number, send requests; all nodes by default. */
  readonly callers?: number;
  /**
   * In addition, a busy node sends several requests with one key at once, this many times a second.
   */
  readonly burstsPerSecond?: number;
  /** Number of requests per burst; 8 by default. */
  readonly requestsPerBurst?: number;
  /** Actor calls in the whole mesh; 0 by default. */
  readonly callsPerSecond?: number;
  /**
   * The rate limit of a service that some nodes offer, in requests per second for the whole mesh.
   * Applications send three times as many. No such service by default.
   */
  readonly limitPerSecond?: number;
  /** Its requests arrive this many at a time, more than one instance admits; 1 by default. */
  readonly requestsPerCrowd?: number;
  /** Requests per second for a service that admits only half of the nodes; 0 by default. */
  readonly guardedPerSecond?: number;
}

/** Applications exchange bytes with their agents over simulated sockets. */
export interface WirePlan {
  /** What the services s0, s1, … speak, in turn. */
  readonly protocols: readonly RegisteredProtocol[];
  /** Share of the requests that callers send in HTTP/2, unless their service speaks "tcp". */
  readonly http2: number;
  /** Share of the requests with each of the quirks in sim/wire/applications.ts. */
  readonly quirks: number;
  /** What the kernel buffers for each direction of a connection. */
  readonly bufferBytes: number;
}

export interface Plan {
  readonly version: number;
  readonly seed: number;
  readonly profile: string;
  readonly nodes: number;
  readonly zones: number;
  /** Nodes start one after another over this time; 0 starts all at once. */
  readonly joinMs: number;
  /**
   * If true, all nodes know each other from the start, and `joinMs` is the time to connect. False
   * by default.
   */
  readonly isFormed?: boolean;
  /** How long faults are injected. */
  readonly virtualMs: number;
  /** How long the mesh may take to converge afterwards. */
  readonly convergeMs: number;
  readonly preset: "lan" | "wan" | "local";
  /** Parameters of the failure detector that differ from the preset. */
  readonly membership: Readonly<Record<string, number>>;
  /** If false, documents spread by anti-entropy alone. */
  readonly push: boolean;
  readonly leaseMs: number;
  readonly network: NetworkShape;
  /** Maximum initial error of the wall clocks and drift of the monotonic clocks. */
  readonly clockOffsetMs: number;
  readonly clockDriftPpm: number;
  readonly workload: WorkloadPlan;
  /** Without it, applications use memory ends, above HTTP. */
  readonly wire?: WirePlan;
  readonly events: readonly PlanEvent[];
  /**
   * Machines that stay broken when all other faults are healed; the other nodes must still
   * converge.
   */
  readonly broken?: readonly Broken[];
}

/**
 * "power": off. "pause": does not run. "cut": no path to other nodes. "deaf": receives packets, but
 * its own are lost.
 */
export interface Broken {
  readonly node: number;
  readonly how: "power" | "pause" | "cut" | "deaf";
}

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
    const why = error instanceof Error ? error.message : String(error);
    throw invalid(source, `it is not JSON: ${why}`);
  }
  const fault = validatePlan(value);
  if (fault !== undefined) throw invalid(source, fault);
  return value as Plan;
}

function invalid(source: string, fault: string): GrapevineError {
  return new GrapevineError("invalid_argument", `${source} is not a plan: ${fault}`);
}
