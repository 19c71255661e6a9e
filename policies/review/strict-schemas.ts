/** Checks the parts of an object that `faultsOf` takes as they are. */
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { schemaOfKind } from "../documents/kinds.ts";
import { type Fault, faultsIn, isAbsent, type Path, type Schema } from "../documents/schema.ts";

export function strictFaultsOf(object: PolicyObject): readonly Fault[] {
  const { kind } = object;
  return faultsBelow(typeof kind === "string" ? schemaOfKind(kind) : undefined, object, []);
}

function faultsBelow(schema: Schema | undefined, value: unknown, path: Path): readonly Fault[] {
  if (schema === undefined || isAbsent(value)) return [];
  const { strict, fields = {}, item } = schema;
  if (strict !== undefined) {
    return [...faultsIn(strict, value, path), ...faultsBelow(strict, value, path)];
  }
  if (Array.isArray(value))
    return value.flatMap((each, at) => faultsBelow(item, each, [...path, at]));
  if (!isRecord(value)) return [];
  return Object.entries(fields).flatMap(([name, field]) =>
    faultsBelow(field, value[name], [...path, name]),
  );
}
