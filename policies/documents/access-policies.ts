/** AccessPolicy: who may call the services of a namespace, and what. */

import {
  boolean,
  integer,
  isAbsent,
  list,
  object,
  type Rule,
  text,
} from "../../core/schema/schema.ts";
import { ownKind } from "./kind-schema.ts";
import { TARGET_REFS_WITH_ACTORS } from "./targets.ts";

const RULES_MAX = 64;
/** Callers, methods, paths or ports in one rule. */
export const ACCESS_ITEMS_MAX = 64;

const CALLERS = text(
  'a workload such as "shop/orders" or "shop/*", an agent such as "node:web-*", or "*"',
  /^(?:\*|node:[a-z0-9*-]{1,63}|[a-z0-9*-]{1,63}\/[a-z0-9*-]{1,63})$/,
  127,
);
const METHOD = text("a method such as GET; * stands for any characters", /^[\w.$*-]+$/, 128);
const PATH = text(
  "a decoded path such as /v1/orders or /v1/*, without a query",
  /^(?:\/|\*)[^?#\s\\]*$/,
  1_024,
);

const PORTS = list(integer(1, 65_535), { max: ACCESS_ITEMS_MAX });

/** Rejects conditions that can never match, because they must be mistakes. */
const isNotEmpty: Rule = (rule, blame) => {
  for (const [field, items] of Object.entries(rule)) {
    if (isAbsent(items) || (items as unknown[]).length > 0) continue;
    blame("is empty, so that the rule matches nothing; leave it out to match everything", field);
  }
};

/** All given conditions must match; omitted ones match everything. */
export const ACCESS_RULE = object(
  {
    from: list(CALLERS, { max: ACCESS_ITEMS_MAX }),
    methods: list(METHOD, { max: ACCESS_ITEMS_MAX }),
    paths: list(PATH, { max: ACCESS_ITEMS_MAX }),
    ports: PORTS,
  },
  [],
  isNotEmpty,
);

const FIELDS = {
  targetRefs: TARGET_REFS_WITH_ACTORS,
  dryRun: boolean,
  deny: list(ACCESS_RULE, { max: RULES_MAX }),
  allow: list(ACCESS_RULE, { max: RULES_MAX }),
  plaintextPorts: PORTS,
};

const ACCESS_POLICY = object(FIELDS);
export const ACCESS_POLICY_FIELDS: readonly string[] = Object.keys(FIELDS);

export const ACCESS_POLICY_SCHEMA = ownKind("AccessPolicy", ACCESS_POLICY);
