/** Compares two versions of an object field by field, so that order and formatting do not matter. */

import { type Path, pathText } from "../core/schema/problem.ts";
import { isRecord } from "../core/trust/fields.ts";
import type { Terminal } from "./terminal.ts";
import { printable } from "./text-table.ts";

/** A side is absent if the field does not exist there. */
export interface Difference {
  readonly path: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

/** Null stands for an object that does not exist. */
export function differencesOf(before: unknown, after: unknown): readonly Difference[] {
  return compare(contentOf(before), contentOf(after), []);
}

/** Without what names the object. */
function contentOf(object: unknown): unknown {
  if (!isRecord(object)) return {};
  const { kind: _kind, metadata, ...rest } = object;
  const { name: _name, namespace: _namespace, ...more } = isRecord(metadata) ? metadata : {};
  return Object.keys(more).length === 0 ? rest : { metadata: more, ...rest };
}

function compare(before: unknown, after: unknown, path: Path): readonly Difference[] {
  if (before === after) return [];
  if (Array.isArray(before) && Array.isArray(after)) return compareLists(before, after, path);
  if (isRecord(before) && isRecord(after)) {
    const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
    const field = (of: Record<string, unknown>, key: string) =>
      Object.hasOwn(of, key) ? of[key] : undefined;
    return [...keys].flatMap((key) =>
      compare(field(before, key), field(after, key), [...path, key]),
    );
  }
  return [
    {
      path: pathText(path),
      ...(before === undefined ? {} : { before }),
      ...(after === undefined ? {} : { after }),
    },
  ];
}

/** The common end is left out, so that one inserted item does not change all that follow it. */
function compareLists(before: unknown[], after: unknown[], path: Path): readonly Difference[] {
  const shorter = Math.min(before.length, after.length);
  let same = 0;
  while (same < shorter && compare(before.at(-1 - same), after.at(-1 - same), []).length === 0) {
    same += 1;
  }
  const [one, other] = [before.slice(0, before.length - same), after.slice(0, after.length - same)];
  return Array.from({ length: Math.max(one.length, other.length) }, (_, at) =>
    compare(one[at], other[at], [...path, at]),
  ).flat();
}

export function formatDifferences(
  differences: readonly Difference[],
  style: Terminal["style"],
): string {
  const line = (sign: "-" | "+", path: string, value: unknown) => {
    if (value === undefined) return "";
    const text = printable(`${sign} ${path}: ${JSON.stringify(value)}`);
    return `  ${style(sign === "-" ? "red" : "green", text)}\n`;
  };
  return differences
    .map(({ path, before, after }) => line("-", path, before) + line("+", path, after))
    .join("");
}
