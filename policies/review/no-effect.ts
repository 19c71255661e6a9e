/** Warns about fields that are accepted, but change nothing. */
import { below, type Field } from "../documents/fields.ts";
import { type Finding, warning } from "./finding.ts";

/**
 * `remedy` follows "has no effect". `harmless`: the values that describe what the mesh does anyway.
 * Tools print them, like empty lists and maps, so they get no warning.
 */
export function noEffect(
  owner: Field,
  pattern: string,
  remedy: string,
  ...harmless: readonly unknown[]
): readonly Finding[] {
  return below(owner, pattern)
    .filter((field) => !isEmpty(field.value) && !harmless.includes(field.value))
    .map((field) => warning(field.path, `has no effect${remedy}`));
}

function isEmpty(value: unknown): boolean {
  return value === "" || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
}
