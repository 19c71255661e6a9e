/** A file of requirements: an organization's rules for its mesh, chosen from a fixed list. */

import type { Problem } from "../../core/schema/problem.ts";
import {
  anything,
  choice,
  type Infer,
  list,
  type ObjectOf,
  object,
  problemsIn,
  type Schema,
  shaped,
  text,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";

const FORMAT_VERSION = 1;
const RULES_MAX = 64;
const PATTERNS_MAX = 256;
const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 } as const;

const patterns = (item: Schema<string>) => list(item, { min: 1, max: PATTERNS_MAX });
const SERVICES = patterns(
  text(
    'a service such as "shop/orders", "shop/*" or "*/*"',
    /^[a-z0-9*-]{1,63}\/[a-z0-9*-]{1,63}$/,
    127,
  ),
);
const AGENTS = patterns(text('an agent such as "web-1" or "web-*"', /^[a-z0-9*-]+$/, 63));
const DURATION = text("a duration such as 30d, 24h or 90m", /^[1-9]\d{0,5}[dhm]$/, 16);

const OF_SERVICES = { services: SERVICES, except: SERVICES };
const OF_AGENTS = { agents: AGENTS, except: AGENTS };

/** The parameters of each rule. */
const PARAMETERS = {
  "access-enforced": OF_SERVICES,
  "callers-named": OF_SERVICES,
  "rate-limited": OF_SERVICES,
  "no-faults": OF_SERVICES,
  "certificate-lifetime": { ...OF_AGENTS, max: DURATION },
  "egress-denied": OF_AGENTS,
  "no-revoked-signers": {},
} as const;

export type RequirementRule = keyof typeof PARAMETERS;
const REQUIREMENT_RULES = Object.keys(PARAMETERS) as readonly RequirementRule[];

/** Without `services` or `agents`, it holds for all. */
export type Requirement = { readonly rule: RequirementRule } & ObjectOf<
  typeof OF_SERVICES & (typeof PARAMETERS)["certificate-lifetime"]
>;
export type Requirements = Infer<typeof REQUIREMENTS>;

const REQUIREMENT = shaped<Requirement>({ json: { type: "object" } }, (value, path, problems) => {
  if (!isRecord(value)) {
    problems.push({ path, message: "must be an object such as { rule: egress-denied }" });
    return;
  }
  const rule = REQUIREMENT_RULES.find((known) => known === value["rule"]);
  if (rule === undefined) {
    const message = `rule is missing: one of ${REQUIREMENT_RULES.join(", ")}`;
    if (value["rule"] === undefined) problems.push({ path, message });
    else choice(...REQUIREMENT_RULES)(value["rule"], [...path, "rule"], problems);
    return;
  }
  const fields: Readonly<Record<string, Schema>> = PARAMETERS[rule];
  const empty = Object.keys(fields).filter((field) => value[field] === null);
  for (const field of empty) problems.push({ path: [...path, field], message: "has no value" });
  if (empty.length > 0) return;
  object<typeof fields, string>({ rule: anything, ...fields }, "max" in fields ? ["max"] : [])(
    value,
    path,
    problems,
  );
});

/** Templates and editors often quote it. */
const VERSION = shaped<number | string>(choice(FORMAT_VERSION), (value, path, problems) => {
  if (value !== String(FORMAT_VERSION)) choice(FORMAT_VERSION)(value, path, problems);
});

const REQUIREMENTS = object(
  { version: VERSION, rules: list(REQUIREMENT, { min: 1, max: RULES_MAX }) },
  ["version", "rules"],
);

/** None if the input has the type Requirements. */
export function problemsOfRequirements(input: unknown): readonly Problem[] {
  return problemsIn(REQUIREMENTS, input);
}

/** Of a valid `max`. */
export function lifetimeMs(max: string): number {
  return Number.parseInt(max, 10) * UNIT_MS[max.at(-1) as keyof typeof UNIT_MS];
}
