/** The fields that each kind of event in a plan must have, and the validation of events. */

import { LABEL as LABEL_FORM } from "../../core/names.ts";
import {
  anything,
  boolean,
  choice,
  integer,
  list,
  number,
  object,
  type Schema,
  shaped,
  text,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { BYZANTINE_BEHAVIOURS, type PlanEventKind } from "./event.ts";

/**
 * The greatest clock drift; beyond it a machine is broken in other ways, and at -1,000,000 the
 * clock stops.
 */
export const DRIFT_PPM_MAX = 100_000;
const STEP_MS_MAX = 1e12;

export const COUNT = integer(0);
export const AMOUNT = number(0);
export const SHARE = number(0, 1);
const LABEL = text('a name of a-z, 0-9 and "-", as services and instances have', LABEL_FORM, 63);
const VERSION = text("a version", /./s, Number.MAX_SAFE_INTEGER);

type Fields = Readonly<Record<string, Schema>>;

/** A plan is run as it is written, so null cannot stand for an absent field. */
export function record(required: Fields, optional: Fields = {}): Schema {
  return object<Fields, string>(
    { ...required, ...optional },
    Object.keys(required),
    (value, blame) => {
      for (const name of Object.keys(optional)) {
        if (value[name] === null) blame("has no value; give it one, or remove it", name);
      }
    },
  );
}

interface Bounds {
  readonly nodes: number;
  readonly zones: number;
}

function fieldsOf({ nodes, zones }: Bounds): Readonly<Record<PlanEventKind, Fields>> {
  const node = integer(0, nodes - 1);
  const some = list(node, { min: 1 });
  const aWhile = { node, forMs: COUNT };
  const pair = { node, other: node };
  const instance = { node, service: LABEL, id: LABEL };
  const resume = choice("timers", "io", "shuffled");
  const stepMs = integer(-STEP_MS_MAX, STEP_MS_MAX);
  return {
    crash: { ...aWhile, how: choice("kill", "power"), disk: choice("kept", "lost", "rolled back") },
    zone: { zone: integer(0, zones - 1), forMs: COUNT, how: choice("power", "cut") },
    join: { nodes: some },
    leave: { ...aWhile, version: VERSION },
    pause: { ...aWhile, resume },
    slow: { ...aWhile, costUs: COUNT },
    // A slice of zero length would never end.
    starve: { ...aWhile, blockMs: COUNT, runMs: integer(1), costUs: COUNT, resume },
    overload: { ...aWhile, requestsPerSecond: AMOUNT },
    partition: { left: some, forMs: COUNT, oneWay: boolean },
    path: {
      from: some,
      to: some,
      forMs: COUNT,
      clog: boolean,
      loss: SHARE,
      delayMs: AMOUNT,
      jitterMs: AMOUNT,
      bytesPerSecond: COUNT,
    },
    swizzle: { nodes: some, forMs: COUNT },
    reset: pair,
    "half-open": pair,
    swap: { ...pair, forMs: COUNT },
    clock: { node, stepMs },
    disk: aWhile,
    application: { ...aWhile, mode: choice("errors", "slow", "hangs") },
    sockets: { ...aWhile, mode: choice("drops", "refuses") },
    byzantine: { ...aWhile, behaviour: choice(...BYZANTINE_BEHAVIOURS) },
    clone: aWhile,
    register: instance,
    deregister: instance,
    apply: { node, policy: LABEL, isDeletion: boolean },
    revoke: { node },
  };
}

const OPTIONAL: Readonly<Record<string, Fields>> = {
  path: { duplicates: SHARE },
  clock: { driftPpm: integer(-DRIFT_PPM_MAX, DRIFT_PPM_MAX) },
  disk: { mode: choice("full", "slow", "torn") },
};

export function eventSchema(bounds: Bounds): Schema {
  const kinds = new Map<unknown, Schema>();
  for (const [kind, fields] of Object.entries(fieldsOf(bounds))) {
    kinds.set(kind, record({ kind: anything, atMs: COUNT, ...fields }, OPTIONAL[kind]));
  }
  const known = choice(...(kinds.keys() as Iterable<string>));
  return shaped({ json: { type: "object" } }, (event, path, problems) => {
    const kind = isRecord(event) ? event["kind"] : undefined;
    known(kind, [...path, "kind"], problems);
    kinds.get(kind)?.(event, path, problems);
  });
}
