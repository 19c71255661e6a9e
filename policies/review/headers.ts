/** Finds lists that name one header twice, in different case. */

import type { Path } from "../../core/schema/problem.ts";
import { below, type Field } from "../documents/fields.ts";
import { error, type Finding } from "./finding.ts";

/** `list`: the pattern of a list below `owner`. Returns the paths of all but the first mention. */
export function repeatedNames(owner: Field, list: string): readonly Path[] {
  const fields = below(owner, `${list}.*.name`);
  const names = fields.map(({ value }) =>
    typeof value === "string" ? value.toLowerCase() : value,
  );
  return fields.filter((_, at) => names.indexOf(names[at]) < at).map(({ path }) => path);
}

export function reviewHeaderConditions(owner: Field, list: string): readonly Finding[] {
  const message =
    "is a duplicate, because names of headers ignore case; " +
    "keep one entry, and use a RegularExpression for several values";
  return repeatedNames(owner, list).map((path) => error(path, message));
}
