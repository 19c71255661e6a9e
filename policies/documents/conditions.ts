/** Conditions on headers and query parameters, in routes and other policies. */
import { type Blame, choice, type Infer, list, object } from "../../core/schema/schema.ts";
import { validatePattern } from "./pattern.ts";
import { HEADER_NAME, headerValue } from "./references.ts";

export function blamePattern(source: string, blame: Blame, field: string): void {
  const fault = validatePattern(source);
  if (fault !== undefined) blame(fault, field);
}

export function conditions(valueLengthMax: number) {
  const condition = object(
    {
      type: choice("Exact", "RegularExpression"),
      name: HEADER_NAME,
      value: headerValue(valueLengthMax),
    },
    ["name", "value"],
    ({ type, value }, blame) => {
      if (type === "RegularExpression") blamePattern(value, blame, "value");
    },
  );
  return list(condition, { max: 16, unique: "name" });
}

export type ConditionSpec = Infer<ReturnType<typeof conditions>>[number];
