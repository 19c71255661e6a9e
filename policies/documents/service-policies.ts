/**
 * ServicePolicy: settings of a service for callers and receivers. All fields except the targets are
 * optional.
 */

import {
  choice,
  type Infer,
  integer,
  isAbsent,
  object,
  type Rule,
} from "../../core/schema/schema.ts";
import { conditions } from "./conditions.ts";
import { ownKind } from "./kind-schema.ts";
import { DURATION, HEADER_NAME } from "./references.ts";
import { TARGET_REFS } from "./targets.ts";

const HASH_KEYS = ["header", "cookie", "query", "source"];

const oneKey: Rule = (given, blame) => {
  const fields = HASH_KEYS.filter((field) => !isAbsent(given[field]));
  if (fields.length === 1) return;
  blame(`needs one of ${HASH_KEYS.join(", ")}${fields.length === 0 ? "" : ", not several"}`);
};

const HASH_KEY = object(
  {
    header: HEADER_NAME,
    cookie: HEADER_NAME,
    query: HEADER_NAME,
    source: choice("Address"),
  },
  [],
  oneKey,
);

const hashNeedsKey: Rule = ({ balancing, hashKey }, blame) => {
  if (balancing === "Hash" && isAbsent(hashKey)) {
    blame("hashKey is missing; balancing by Hash needs one, such as { header: x-user }");
  } else if (balancing !== "Hash" && !isAbsent(hashKey)) {
    blame("is only used with balancing: Hash", "hashKey");
  }
};

const SERVICE_POLICY = object(
  {
    targetRefs: TARGET_REFS,
    balancing: choice("Latency", "Hash"),
    hashKey: HASH_KEY,
    locality: object({ prefer: choice("Zone", "None"), confine: choice("Region", "None") }),
    ejection: choice("Auto", "Off"),
    hedging: choice("Auto", "Off"),
    onUnhealthy: choice("KeepConnections", "CloseConnections"),
    slowStart: DURATION,
    retryBudget: object({ percent: integer(0, 100), minPerSecond: integer(0, 10_000) }),
    admission: object({
      mode: choice("Auto", "Observe", "Off"),
      maxConcurrent: integer(1, 8_000),
      sheddable: conditions(4_096),
    }),
  },
  ["targetRefs"],
  hashNeedsKey,
);

export type ServicePolicySpec = Infer<typeof SERVICE_POLICY>;

export const SERVICE_POLICY_SCHEMA = ownKind("ServicePolicy", SERVICE_POLICY);
