/** Fault: injects faults into a share of a service's attempts for a limited time. */

import type { PolicyObject } from "../../core/policy.ts";
import {
  choice,
  type Infer,
  integer,
  isAbsent,
  list,
  object,
  satisfying,
  shaped,
} from "../../core/schema/schema.ts";
import type { WallMillis } from "../../core/types.ts";
import { conditions } from "./conditions.ts";
import { durationMs } from "./duration.ts";
import { ownKind } from "./kind-schema.ts";
import { DURATION, OBJECT_NAME } from "./references.ts";
import { TARGET_REFS } from "./targets.ts";

export const FAULT_KIND = "Fault";
/** A forgotten fault must end within a day. */
const EXPIRES_MS_MAX = 24 * 3_600_000;

const ENDS = ["abort", "reset", "blackhole"] as const;

const PERCENT = satisfying<number>(
  { type: "number", exclusiveMinimum: 0, maximum: 100 },
  "must be a number above 0, and at most 100",
  (value) => typeof value === "number" && value > 0 && value <= 100,
);

const TRUE = shaped<true>({ json: { const: true } }, (value, path, problems) => {
  if (value !== true) choice("true")(value, path, problems);
});

const INJECTED_FAULT = object(
  {
    targetRefs: TARGET_REFS,
    expires: DURATION,
    percent: PERCENT,
    instances: list(OBJECT_NAME, { min: 1, max: 64 }),
    headers: conditions(4_096),
    delay: DURATION,
    abort: integer(400, 599),
    reset: TRUE,
    blackhole: TRUE,
  },
  ["targetRefs", "expires"],
  (spec, blame) => {
    const ends = ENDS.filter((field) => !isAbsent(spec[field]));
    const [, second] = ends;
    if (second !== undefined) blame(`cannot be combined with ${ends[0]}`, second);
    if (ends.length > 0 || !isAbsent(spec.delay)) return;
    blame("needs delay, abort, reset or blackhole, such as delay: 300ms");
  },
  ({ expires, headers }, blame) => {
    if (Array.isArray(headers) && headers.length === 0) {
      blame(
        "is empty, so the fault would affect all requests; remove it if that is meant",
        "headers",
      );
    }
    const ms = durationMs(expires);
    if (ms > EXPIRES_MS_MAX) blame("must be 24h at most, so that no fault is forgotten", "expires");
    if (ms === 0) blame("must not be 0; delete the fault instead", "expires");
  },
);

export type InjectedFaultSpec = Infer<typeof INJECTED_FAULT>;

interface Version {
  readonly kind: string;
  readonly createdAt: number;
  /** Uses the agent's clock, because the operator's may be ahead. */
  readonly acceptedAt?: number;
  readonly object: PolicyObject | null;
}

/** Returns when a fault ends, counted from its first `apply`; undefined for all other kinds. */
export function endOf({ kind, createdAt, acceptedAt, object }: Version): WallMillis | undefined {
  if (kind !== FAULT_KIND || object === null) return undefined;
  const { expires } = (object["spec"] ?? {}) as Partial<InjectedFaultSpec>;
  const ms = typeof expires === "string" ? durationMs(expires) : 0;
  const begin = Math.min(createdAt, acceptedAt ?? createdAt);
  return (begin + Math.min(ms, EXPIRES_MS_MAX)) as WallMillis;
}

export function hasEnded(version: Version, wall: WallMillis): boolean {
  const end = endOf(version);
  return end !== undefined && end <= wall;
}

/** An expired fault counts as deleted, so applying it again starts a new one. */
export function withoutEnded<Any extends Version>(
  versions: readonly Any[],
  wall: WallMillis,
): readonly Any[] {
  return versions.map((each) => (hasEnded(each, wall) ? { ...each, object: null } : each));
}

export const INJECTED_FAULT_SCHEMA = ownKind(FAULT_KIND, INJECTED_FAULT);
