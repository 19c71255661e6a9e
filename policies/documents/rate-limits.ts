/** RateLimit: limits the traffic to a service, in total or per caller. */

import {
  boolean,
  choice,
  type Infer,
  integer,
  isAbsent,
  object,
  satisfying,
} from "../../core/schema/schema.ts";
import { ownKind } from "./kind-schema.ts";
import { DURATION, HEADER_NAME } from "./references.ts";
import { TARGET_REFS_WITH_ACTORS } from "./targets.ts";

const COUNT_MAX = 1_000_000_000;
const QUANTITY = /^([0-9]{1,12})(k|M|G|Ki|Mi|Gi)?$/;
const UNITS: Readonly<Record<string, number>> = {
  k: 1e3,
  M: 1e6,
  G: 1e9,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
};

/** Parses a number of bytes in Kubernetes notation; NaN if it is invalid. */
export function quantity(input: unknown): number {
  const [, digits, unit = ""] = QUANTITY.exec(String(input)) ?? [];
  return Number(digits) * (UNITS[unit] ?? 1);
}

const BYTES = satisfying<number | string>(
  { type: ["integer", "string"] },
  "must be a number of bytes such as 65536, 512Ki or 10Mi",
  (value) => quantity(value) >= 1,
);

const KEYS = ["header", "caller", "source"] as const;

const LIMIT = object(
  {
    requests: integer(1, COUNT_MAX),
    bytes: BYTES,
    interval: DURATION,
    concurrent: integer(1, COUNT_MAX),
  },
  [],
  ({ requests, bytes, concurrent }, blame) => {
    if (isAbsent(requests) && isAbsent(bytes) && isAbsent(concurrent)) {
      blame("needs requests, bytes or concurrent, such as { requests: 100, interval: 1s }");
    }
  },
  ({ interval }, blame) => {
    if (/^(?:0+(?:h|m|s|ms))+$/.test(String(interval))) blame("must not be 0", "interval");
  },
);

const PER = object(
  { header: HEADER_NAME, caller: choice("Identity"), source: choice("Address") },
  [],
  (given, blame) => {
    const fields = KEYS.filter((field) => !isAbsent(given[field]));
    if (fields.length !== 1) blame(`needs exactly one of ${KEYS.join(", ")}`);
  },
);

const RATE_LIMIT = object(
  { targetRefs: TARGET_REFS_WITH_ACTORS, limit: LIMIT, per: PER, dryRun: boolean },
  ["targetRefs", "limit"],
  ({ limit, per }, blame) => {
    const { requests, bytes, concurrent } = limit;
    if (isAbsent(per)) return;
    if (isAbsent(requests))
      blame("needs limit.requests, the only limit that can be divided", "per");
    if (!isAbsent(bytes))
      blame("cannot be combined with per; use another RateLimit", "limit", "bytes");
    if (!isAbsent(concurrent)) {
      blame("cannot be combined with per; use another RateLimit", "limit", "concurrent");
    }
  },
);

export type RateLimitSpec = Infer<typeof RATE_LIMIT>;

export const RATE_LIMIT_SCHEMA = ownKind("RateLimit", RATE_LIMIT);
