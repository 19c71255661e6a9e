/** Checks the parts of an object that `problemsOf` takes as they are. */
import type { PolicyObject } from "../../core/policy.ts";
import type { Path, Problem } from "../../core/schema/problem.ts";
import { isAbsent, problemsIn, type Schema } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { schemaOfKind } from "../documents/kinds.ts";

export function strictProblemsOf(object: PolicyObject): readonly Problem[] {
  const { kind } = object;
  return faultsBelow(typeof kind === "string" ? schemaOfKind(kind) : undefined, object, []);
}

function faultsBelow(schema: Schema | undefined, value: unknown, path: Path): readonly Problem[] {
  if (schema === undefined || isAbsent(value)) return [];
  const { strict, fields = {}, item } = schema;
  if (strict !== undefined) {
    return [...problemsIn(strict, value, path), ...faultsBelow(strict, value, path)];
  }
  if (Array.isArray(value))
    return value.flatMap((each, at) => faultsBelow(item, each, [...path, at]));
  if (!isRecord(value)) return [];
  return Object.entries(fields).flatMap(([name, field]) =>
    faultsBelow(field, value[name], [...path, name]),
  );
}
