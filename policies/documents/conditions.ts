/** Conditions on headers and query parameters, in routes and other policies. */
import { validatePattern } from "./pattern.ts";
import { HEADER_NAME, headerValue } from "./references.ts";
import { type Blame, choice, list, object, type Schema } from "./schema.ts";

export function blamePattern(source: unknown, blame: Blame, field: string): void {
  const fault = validatePattern(source as string);
  if (fault !== undefined) blame(fault, field);
}

export function conditions(valueLengthMax: number): Schema {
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
