/** Conditions on headers and query parameters, all of which must match. */
import { decodedText, fieldText } from "../../core/http/syntax.ts";
import type { ConditionSpec } from "../documents/conditions.ts";
import { compilePattern, type Pattern } from "../documents/pattern.ts";
import type { RequestFacts } from "./request-facts.ts";

export interface Condition {
  readonly name: string;
  readonly value: string;
  /** Set if the value is a regular expression. */
  readonly pattern: Pattern | undefined;
}

/** Header names are case-insensitive. If a stored object has a name twice, both entries apply. */
export function headerConditions(specs: readonly ConditionSpec[] = []): readonly Condition[] {
  return specs.map((spec) => {
    const name = spec.name.toLowerCase();
    const { value, pattern } = conditionOf(name, spec);
    // Values arrive as bytes, and patterns match characters.
    if (pattern === undefined) return { name, value: fieldText(value), pattern };
    return { name, value, pattern: { fits: (bytes) => pattern.fits(decodedText(bytes)) } };
  });
}

export function queryConditions(specs: readonly ConditionSpec[] = []): readonly Condition[] {
  return specs.map((spec) => conditionOf(spec.name, spec));
}

function conditionOf(name: string, { type, value }: ConditionSpec): Condition {
  return { name, value, pattern: type === "RegularExpression" ? compilePattern(value) : undefined };
}

export function headersFit(
  conditions: readonly Condition[],
  facts: Pick<RequestFacts, "header">,
): boolean {
  for (const condition of conditions)
    if (!fits(condition, facts.header(condition.name))) return false;
  return true;
}

export function queryFits(conditions: readonly Condition[], facts: RequestFacts): boolean {
  for (const condition of conditions)
    if (!fits(condition, facts.query(condition.name))) return false;
  return true;
}

/** Describes the first condition that does not match; `what` is "header", for example. */
export function mismatchIn(
  conditions: readonly Condition[],
  what: string,
  read: (name: string) => string | undefined,
): string | undefined {
  const unmet = conditions.find((condition) => !fits(condition, read(condition.name)));
  if (unmet === undefined) return undefined;
  const { name, value, pattern } = unmet;
  const expected = pattern === undefined ? `"${decodedText(value)}"` : `/${value}/`;
  const found = read(name);
  return found === undefined
    ? `${what} ${name} is missing; expects ${expected}`
    : `${what} ${name} is "${decodedText(found)}", not ${expected}`;
}

function fits({ value, pattern }: Condition, found: string | undefined): boolean {
  if (pattern === undefined) return found === value;
  return found !== undefined && pattern.fits(found);
}
