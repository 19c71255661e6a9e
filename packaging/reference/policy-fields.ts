/** Renders docs/reference/policy-fields.md from the schemas that check policies. */
import { KINDS } from "../../policies/kinds.ts";
import { code, escaped, generatedNote, table } from "./markdown.ts";
import { FIELD_MEANINGS, KIND_NOTES } from "./policy-notes.ts";

/** The keywords of JSON Schema that the page shows. */
interface Described {
  readonly type?: string | readonly string[];
  readonly title?: string;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
  readonly exclusiveMinimum?: number;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly items?: Described;
  readonly properties?: Readonly<Record<string, Described>>;
  readonly additionalProperties?: Described | boolean;
  readonly required?: readonly string[];
}

interface Row {
  readonly path: string;
  readonly value: string;
  readonly isRequired: boolean;
  readonly meaning: string;
}

const COMMON_FIELDS = ["apiVersion", "kind", "metadata", "status"];

const INTRODUCTION = `# Policy fields

These are the fields that \`grapevine policy apply\` accepts. Each object also has \`apiVersion\`, \`kind\`, and \`metadata\` with a
\`name\` and optionally a \`namespace\`. \`[]\` marks the items of a list. A required field is needed only where its parent is given.

[Policies](../guides/policy.md) has examples. The standard kinds mean what [Gateway API](https://gateway-api.sigs.k8s.io) and
Kubernetes say, with [few differences](gateway-api.md), such as fields without effect. Some rules span several fields;
\`grapevine policy check -f FILE\` checks these, too.
`;

export function policyFieldsDocument(): string {
  const kinds = KINDS.map(({ schema: { kind, apiVersions, json } }) => {
    const fields = Object.entries((json as Described).properties ?? {});
    const properties = Object.fromEntries(fields.filter(([name]) => !COMMON_FIELDS.includes(name)));
    return { kind, apiVersions, rows: rowsOf(kind, "", { ...json, properties }, new Map()) };
  });
  const paths = kinds.flatMap(({ kind, rows }) => rows.map(({ path }) => `${kind} ${path}`));
  const unknown = Object.keys(FIELD_MEANINGS).filter((path) => !paths.includes(path));
  if (unknown.length > 0) throw new Error(`policy-notes.ts names no field: ${unknown.join(", ")}`);
  const index = kinds.map(({ kind, apiVersions }) => [
    `[${kind}](#${kind.toLowerCase()})`,
    apiVersions.map(code).join(", "),
    KIND_NOTES[kind] ?? "",
  ]);
  return [
    generatedNote("policies/documents/, or packaging/reference/policy-notes.ts,"),
    INTRODUCTION,
    table(["kind", "`apiVersion`", "purpose"], index),
    ...kinds.flatMap(({ kind, rows }) => [`## ${kind}\n`, fieldTable(rows)]),
  ].join("\n");
}

function fieldTable(rows: readonly Row[]): string {
  const columns = rows.some(({ meaning }) => meaning !== "") ? 4 : 3;
  const cells = rows.map(({ path, value, isRequired, meaning }) =>
    [code(path), value, isRequired ? "yes" : "", meaning].slice(0, columns),
  );
  return table(["field", "value", "required", "meaning"].slice(0, columns), cells);
}

/** `listed` has the paths of the large objects so far, whose fields are not repeated. */
function rowsOf(
  kind: string,
  prefix: string,
  { properties = {}, required = [] }: Described,
  listed: Map<string, string>,
): readonly Row[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const path = `${prefix}${name}`;
    const meaning = field.description ?? FIELD_MEANINGS[`${kind} ${path}`] ?? "";
    const row = { path, value: describeValue(field), isRequired: required.includes(name), meaning };
    const inner = field.items ?? field;
    const shape = JSON.stringify(inner);
    const first = listed.get(shape);
    if (first !== undefined) return [{ ...row, value: `${row.value}, as in ${code(first)}` }];
    if (Object.keys(inner.properties ?? {}).length > 3) listed.set(shape, path);
    return [row, ...rowsOf(kind, `${path}${field.items ? "[]" : ""}.`, inner, listed)];
  });
}

function describeValue(field: Described): string {
  const { type, title, items, maxItems, additionalProperties } = field;
  if (field.enum !== undefined) return field.enum.map(code).join(", ");
  if (field.const !== undefined) return code(field.const);
  if (items !== undefined) {
    const list = maxItems === undefined ? "list" : `list of up to ${maxItems}`;
    return items.properties === undefined ? `${list}: ${describeValue(items)}` : list;
  }
  if (typeof additionalProperties === "object")
    return `map to ${describeValue(additionalProperties)}`;
  if (title !== undefined) return escaped(title);
  return type === undefined ? "any" : `${[type].flat().join(" or ")}${rangeOf(field)}`;
}

function rangeOf({ minimum, exclusiveMinimum, maximum }: Described): string {
  if (maximum === undefined) return "";
  const from = exclusiveMinimum === undefined ? `from ${minimum}` : `above ${exclusiveMinimum}, up`;
  return ` ${from} to ${maximum.toLocaleString("en-US")}`;
}
