/**
 * The requests that applications send, derived from the plan alone with counter-based draws.
 * Removing a fault from a plan thus leaves every request unchanged, and a simulated and a real mesh
 * receive the same ones.
 */
import { drawBelow, drawFloat, streamKey } from "../engine/draws.ts";
import { type Plan, zoneOf } from "../plans/plan.ts";
import { drawBytes, drawWireBytes, type Payload } from "./payload.ts";

/** Number of draws reserved for each request. */
const STRIDE = 8;
const KEYS = 1_000;
/** Share of the repeatable requests that have a body nevertheless. */
const PUT_SHARE = 0.2;

/** On sockets, a node sends this many requests almost at once, so that they meet on connections. */
const CLUMP_REQUESTS = 10;
const CLUMP_PAUSE_US = 300;

export interface DrawnRequest {
  /** Pause after the previous request. */
  readonly pauseUs: number;
  readonly node: number;
  /** In the namespace "default". */
  readonly service: string;
  readonly key: string | undefined;
  readonly isIdempotent: boolean;
  readonly payload: Payload;
}

/** `number` starts at 1. The plan must send requests to at least one service. */
export function drawRequest({ seed, nodes, workload, wire }: Plan, number: number): DrawnRequest {
  const stream = streamKey(seed, 0x30ad);
  const at = number * STRIDE;
  const clump = wire === undefined ? 1 : CLUMP_REQUESTS;
  const place = number % clump;
  const meanUs = place === 0 ? (clump * 1_000_000) / workload.requestsPerSecond : CLUMP_PAUSE_US;
  const drawLength = wire === undefined ? drawBytes : drawWireBytes;
  const isKeyed = drawFloat(stream, at + 3) < workload.keyed;
  const kind = drawFloat(stream, at + 5);
  return {
    pauseUs: Math.ceil(2 * meanUs * drawFloat(stream, at)),
    node: drawBelow(stream, at - place * STRIDE + 1, Math.min(nodes, workload.callers ?? nodes)),
    service: `s${drawBelow(stream, at + 2, workload.services)}`,
    key: isKeyed ? `k${drawBelow(stream, at + 4, KEYS)}` : undefined,
    isIdempotent: kind >= workload.unsafe,
    payload: {
      id: number,
      requestBytes: kind < workload.unsafe + PUT_SHARE ? drawLength(stream, at + 6) : 0,
      responseBytes: drawLength(stream, at + 7),
    },
  };
}

/**
 * The instances that a node registers initially. Services are assigned in turn, one zone after
 * another, so that the instances of a service are spread over as many zones as possible, and the
 * failure of one zone does not take down a service unnecessarily.
 */
export function furnished(plan: Plan, node: number): { service: string; id: string }[] {
  const { nodes, zones, workload } = plan;
  const { services, instancesPerNode } = workload;
  if (services === 0) return [];
  const zone = zoneOf(plan, node);
  // Nodes in earlier zones, plus earlier nodes in the same zone.
  const before = zone * Math.floor(nodes / zones) + Math.min(zone, nodes % zones);
  const first = (before + Math.floor(node / zones)) * instancesPerNode;
  return Array.from({ length: instancesPerNode }, (_, at) => ({
    service: `s${(first + at) % services}`,
    id: `n${node}-${at}`,
  }));
}
