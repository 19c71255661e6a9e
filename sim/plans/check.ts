/**
 * Validates plan files. Unknown fields are refused as well: they are usually misspelt, and a run
 * without the intended fault would prove something else.
 */
import { SERVICE_PROTOCOLS } from "../../core/types.ts";
import { MEMBERSHIP_PRESETS } from "../../membership/detector/config.ts";
import { LATENCY_MODELS } from "../network/latency.ts";
import type { PlanEvent } from "./event.ts";
import { DRIFT_PPM_MAX, validateEvents } from "./event-check.ts";
import * as values from "./values.ts";
import { AMOUNT, COUNT, optional, type Rule, type Rules, SHARE } from "./values.ts";

export const PLAN_VERSION = 1;
const NODES_MAX = 20_000;
const INSTANCES_MAX = 1_000;
/**
 * Owners renew their documents within a third of the lease; with a shorter one, a mesh would do
 * little else.
 */
const LEASE_MS_MIN = 10_000;

/** Checked in detail where it is parsed. */
const OBJECT: Rule = { what: "an object", isMet: values.isObject };
const LIST: Rule = { what: "a list", isMet: Array.isArray };
const ANY_STRING: Rule = { what: "a string", isMet: (value) => typeof value === "string" };

const PLAN: Rules = {
  version: values.whole(PLAN_VERSION, PLAN_VERSION),
  seed: COUNT,
  profile: ANY_STRING,
  nodes: values.whole(1, NODES_MAX),
  zones: values.whole(1),
  joinMs: COUNT,
  isFormed: optional(values.FLAG),
  virtualMs: COUNT,
  convergeMs: COUNT,
  preset: values.oneOf(...Object.keys(MEMBERSHIP_PRESETS)),
  membership: OBJECT,
  push: values.FLAG,
  leaseMs: values.whole(LEASE_MS_MIN),
  network: OBJECT,
  clockOffsetMs: COUNT,
  clockDriftPpm: values.whole(0, DRIFT_PPM_MAX),
  workload: OBJECT,
  wire: optional(OBJECT),
  events: LIST,
  broken: optional(LIST),
};

const PATH: Rules = {
  baseUs: AMOUNT,
  jitterUs: AMOUNT,
  loss: SHARE,
  bytesPerSecond: AMOUNT,
  jitter: optional(values.oneOf(...LATENCY_MODELS)),
};

const WORKLOAD: Rules = {
  services: COUNT,
  instancesPerNode: values.whole(0, INSTANCES_MAX),
  requestsPerSecond: AMOUNT,
  keyed: SHARE,
  unsafe: SHARE,
  callers: optional(values.whole(1)),
  burstsPerSecond: optional(AMOUNT),
  requestsPerBurst: optional(values.whole(1)),
  callsPerSecond: optional(AMOUNT),
  limitPerSecond: optional(AMOUNT),
  requestsPerCrowd: optional(values.whole(1)),
  guardedPerSecond: optional(AMOUNT),
};

const WIRE: Rules = {
  protocols: values.listOf(values.oneOf(...SERVICE_PROTOCOLS), 1),
  http2: SHARE,
  quirks: SHARE,
  bufferBytes: values.whole(1_024),
};

/** The reason why a value is not a valid plan; undefined if it is. */
export function validatePlan(value: unknown): string | undefined {
  if (!values.isObject(value)) return "it is not an object";
  if (value["version"] !== PLAN_VERSION) return `"version" is not ${PLAN_VERSION}`;
  const fault = values.validateFields(value, PLAN);
  if (fault !== undefined) return fault;
  const bounds = { nodes: value["nodes"] as number, zones: value["zones"] as number };
  return (
    values.validateFields(value["membership"], membershipRules(), "membership.") ??
    validateNetwork(value["network"], bounds.zones) ??
    values.validateFields(value["workload"], WORKLOAD, "workload.") ??
    validateEvents(value["events"], bounds) ??
    validateWire(value["wire"], value["events"] as readonly PlanEvent[]) ??
    validateBroken(value["broken"] ?? [], bounds.nodes)
  );
}

function membershipRules(): Rules {
  const names = Object.keys(MEMBERSHIP_PRESETS.lan);
  return Object.fromEntries(names.map((name) => [name, optional(AMOUNT)]));
}

function validateNetwork(value: unknown, zones: number): string | undefined {
  const isTable = (table: unknown) =>
    Array.isArray(table) &&
    table.length >= zones &&
    table.every((row) => values.listOf(AMOUNT, zones).isMet(row));
  const zoneDelayUs = { what: `a table of ${zones} × ${zones} numbers from 0`, isMet: isTable };
  const rules: Rules = {
    sameZone: OBJECT,
    otherZone: OBJECT,
    zoneDelayUs: optional(zoneDelayUs),
    giveUpMs: AMOUNT,
    gossipLoss: SHARE,
    gossipDuplicates: SHARE,
    gossipLateMs: AMOUNT,
  };
  const fault = values.validateFields(value, rules, "network.");
  if (fault !== undefined) return fault;
  const { sameZone, otherZone } = value as Record<string, unknown>;
  return (
    values.validateFields(sameZone, PATH, "network.sameZone.") ??
    values.validateFields(otherZone, PATH, "network.otherZone.")
  );
}

function validateWire(wire: unknown, events: readonly PlanEvent[]): string | undefined {
  if (wire !== undefined) return values.validateFields(wire, WIRE, "wire.");
  const at = events.findIndex(({ kind }) => kind === "sockets");
  return at < 0 ? undefined : `"events[${at}]" affects sockets, but "wire" is missing`;
}

function validateBroken(value: unknown, nodes: number): string | undefined {
  const list = value as readonly unknown[];
  const rules: Rules = {
    node: values.whole(0, nodes - 1),
    how: values.oneOf("power", "pause", "cut", "deaf"),
  };
  for (const [at, each] of list.entries()) {
    const fault = values.validateFields(each, rules, `broken[${at}].`);
    if (fault !== undefined) return fault;
  }
  return list.length > 0 && list.length * 2 >= nodes ? `"broken" leaves no majority` : undefined;
}
