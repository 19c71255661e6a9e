import type { Path, Problem } from "../../core/schema/problem.ts";
import { isAbsent, problemsIn, type Schema } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";

export function strictProblemsIn(
  schema: Schema | undefined,
  value: unknown,
  path: Path,
): readonly Problem[] {
  if (schema === undefined || isAbsent(value)) return [];
  const { strict, fields = {}, item } = schema;
  if (strict !== undefined) {
    return [...problemsIn(strict, value, path), ...strictProblemsIn(strict, value, path)];
  }
  if (Array.isArray(value))
    return value.flatMap((each, at) => strictProblemsIn(item, each, [...path, at]));
  if (!isRecord(value)) return [];
  return Object.entries(fields).flatMap(([name, field]) =>
    strictProblemsIn(field, value[name], [...path, name]),
  );
}
