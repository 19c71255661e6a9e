/** The fields that each kind of event in a plan must have, and the validation of events. */

import { LABEL as LABEL_FORM } from "../../core/names.ts";
import {
  anything,
  boolean,
  choice,
  integer,
  list,
  number,
  type ObjectOf,
  object,
  type Schema,
  shaped,
  text,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { BYZANTINE_BEHAVIOURS } from "./event.ts";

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
export function record<Required extends Fields, Optional extends Fields = Record<never, Schema>>(
  required: Required,
  optional?: Optional,
): Schema<ObjectOf<Required, keyof Required> & ObjectOf<Optional>> {
  const fields: Fields = { ...required, ...optional };
  const schema = object(fields, Object.keys(required), (value, blame) => {
    for (const name of Object.keys(optional ?? {})) {
      if (value[name] === null) blame("has no value; give it one, or remove it", name);
    }
  });
  return shaped(schema, schema);
}

interface Bounds {
  readonly nodes: number;
  readonly zones: number;
}

function fieldsOf({ nodes, zones }: Bounds) {
  const node = integer(0, nodes - 1);
  const some = list(node, { min: 1 });
  const aWhile = { node, forMs: COUNT };
  const pair = { node, other: node };
  const instance = { node, service: LABEL, id: LABEL };
  const resume = choice("timers", "io", "shuffled");
  const stepMs = integer(-STEP_MS_MAX, STEP_MS_MAX);
  return {
    /**
     * The process dies, and starts again after `forMs` (0: only when everything is healed). After
     * "kill" its machine resets connections; after "power" it is silent. A "lost" disk keeps only
     * the key, and one that is "rolled back" has the state of the last start.
     */
    crash: { ...aWhile, how: choice("kill", "power"), disk: choice("kept", "lost", "rolled back") },
    /** A whole zone loses power, or its connection to the other zones. */
    zone: { zone: integer(0, zones - 1), forMs: COUNT, how: choice("power", "cut") },
    /** These nodes start only now, all at once. */
    join: { nodes: some },
    /** Leaves gracefully and starts again after `forMs`. */
    leave: { ...aWhile, version: VERSION },
    pause: { ...aWhile, resume },
    /** Every event of the process takes this long. */
    slow: { ...aWhile, costUs: COUNT },
    /**
     * The process alternately gets the CPU for `runMs`, in which each event costs `costUs`, and does
     * not get it for `blockMs` on average. A slice of zero length would never end.
     */
    starve: { ...aWhile, blockMs: COUNT, runMs: integer(1), costUs: COUNT, resume },
    /** Applications on the node send this many more requests. */
    overload: { ...aWhile, requestsPerSecond: AMOUNT },
    /** Cuts `left` off from all others; with `oneWay`, only its outgoing packets are lost. */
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
    /** The paths of one node after another are clogged, then opened in a different order. */
    swizzle: { nodes: some, forMs: COUNT },
    reset: pair,
    /** A middlebox between the two loses their connections; neither end is notified. */
    "half-open": pair,
    /** Both machines restart with each other's addresses. */
    swap: { ...pair, forMs: COUNT },
    /** An operator sets the wall clock, and the clock runs at a different rate from now on. */
    clock: { node, stepMs },
    disk: aWhile,
    /** The application on the node fails, is slow, or never responds. */
    application: { ...aWhile, mode: choice("errors", "slow", "hangs") },
    /** The instances on the node drop their connections, or refuse new ones. Only with `wire`. */
    sockets: { ...aWhile, mode: choice("drops", "refuses") },
    byzantine: { ...aWhile, behaviour: choice(...BYZANTINE_BEHAVIOURS) },
    /** A second process with the node's key on another machine. */
    clone: aWhile,
    register: instance,
    deregister: instance,
    /** An operator changes or deletes a policy through the node's agent. */
    apply: { node, policy: LABEL, isDeletion: boolean },
    /** An operator gives the node's agent a list that revokes one more retired machine. */
    revoke: { node },
  };
}

const OPTIONAL = {
  /** Share of the broadcast's messages that are duplicated. */
  path: { duplicates: SHARE },
  clock: { driftPpm: integer(-DRIFT_PPM_MAX, DRIFT_PPM_MAX) },
  /**
   * "full" (the default): writes fail, and whatever depends on them is not acknowledged. "slow": a
   * sync takes a second. "torn": a power failure leaves partial writes of data that was not synced.
   */
  disk: { mode: choice("full", "slow", "torn") },
};

type Needed = ReturnType<typeof fieldsOf>;
type Optional = typeof OPTIONAL;

type EventOf<Kind extends keyof Needed> = { readonly kind: Kind; readonly atMs: number } & ObjectOf<
  Needed[Kind],
  keyof Needed[Kind]
> &
  (Kind extends keyof Optional ? ObjectOf<Optional[Kind]> : unknown);

/** `atMs` counts from the time at which the last node started to join. */
export type PlanEvent = { [Kind in keyof Needed]: EventOf<Kind> }[keyof Needed];

export function eventSchema(bounds: Bounds): Schema<PlanEvent> {
  const optional: Readonly<Record<string, Fields>> = OPTIONAL;
  const kinds = new Map<unknown, Schema>();
  for (const [kind, fields] of Object.entries(fieldsOf(bounds))) {
    kinds.set(kind, record({ kind: anything, atMs: COUNT, ...fields }, optional[kind]));
  }
  const known = choice(...(kinds.keys() as Iterable<string>));
  return shaped({ json: { type: "object" } }, (event, path, problems) => {
    const kind = isRecord(event) ? event["kind"] : undefined;
    known(kind, [...path, "kind"], problems);
    kinds.get(kind)?.(event, path, problems);
  });
}
