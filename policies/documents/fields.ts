/** Selects fields of an object, whatever their types: stored objects may have any shape. */

import type { Path } from "../../core/schema/problem.ts";
import { isAbsent } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";

export interface Field {
  readonly path: Path;
  readonly value: unknown;
}

/** `pattern`: names separated by dots, with `*` for every item of a list. Skips absent fields. */
export function fieldsAt(value: unknown, pattern: string, path: Path = []): readonly Field[] {
  let fields: readonly Field[] = [{ path, value }];
  for (const step of pattern.split(".")) fields = fields.flatMap((each) => childrenOf(each, step));
  return fields;
}

export function below({ value, path }: Field, pattern: string): readonly Field[] {
  return fieldsAt(value, pattern, path);
}

/** Returns the first field that `pattern` selects. */
export function valueAt(value: unknown, pattern: string): unknown {
  return fieldsAt(value, pattern)[0]?.value;
}

function childrenOf({ path, value }: Field, step: string): readonly Field[] {
  if (step === "*") {
    const items: readonly unknown[] = Array.isArray(value) ? value : [];
    return items.flatMap((item, at) =>
      isAbsent(item) ? [] : { path: [...path, at], value: item },
    );
  }
  const child = isRecord(value) ? value[step] : undefined;
  return isAbsent(child) ? [] : [{ path: [...path, step], value: child }];
}
