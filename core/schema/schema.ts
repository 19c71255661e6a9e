/**
 * Schemas for everything that people write. A schema checks a value, gives its type (`Infer`) and
 * describes it as JSON Schema (`json`). A check reports all problems with their paths, so that a
 * file can be fixed in one pass.
 */
import { isRecord } from "../trust/fields.ts";
import type { Path, Problem } from "./problem.ts";

/** Draft 7. It cannot express rules, so it admits more than the check does. */
export type JsonSchema = Readonly<Record<string, unknown>>;

type Check = (value: unknown, path: Path, problems: Problem[]) => void;
type Fields = Readonly<Record<string, Schema>>;

/** The parts of a schema, for those who walk it. */
interface Shape {
  readonly json: JsonSchema;
  readonly fields?: Fields;
  readonly item?: Schema;
  readonly choices?: readonly (string | number)[];
  /** What new objects are held to, if that is more than stored ones need to stay in force. */
  readonly strict?: Schema;
}

/** `valid` exists only for the compiler. */
export type Schema<Value = unknown> = Check & Shape & { readonly valid?: [Value] };

/** The type of the values that pass, once their null fields are removed. */
export type Infer<Of extends Schema> = NonNullable<Of["valid"]>[0];

export type ObjectOf<Of extends Fields, Required extends keyof Of = never> = {
  readonly [Name in Required]: Infer<Of[Name]>;
} & { readonly [Name in Exclude<keyof Of, Required>]?: Infer<Of[Name]> };

/** Reports a problem with the value that a rule checks, or with one of its fields. */
export type Blame = (message: string, ...field: Path) => void;

/** A check of a value that has the right type. */
export type Rule<Value = Readonly<Record<string, unknown>>> = (value: Value, blame: Blame) => void;

const QUOTED_CHARS_MAX = 80;

export function problemsIn(schema: Schema, value: unknown, path: Path = []): readonly Problem[] {
  const problems: Problem[] = [];
  schema(value, path, problems);
  return problems;
}

export function conforms<Value>(schema: Schema<Value>, value: unknown): value is Value {
  return problemsIn(schema, value).length === 0;
}

/** A schema with a check of its own. `shape` may be another schema, whose parts it takes over. */
export function shaped<Value>(shape: Shape, check: Check): Schema<Value> {
  return Object.assign((...given: Parameters<Check>) => check(...given), shape);
}

/** The values that pass `test`; all others get the same message. */
export function satisfying<Value>(
  json: JsonSchema,
  message: string,
  test: (value: unknown) => boolean,
): Schema<Value> {
  return shaped({ json }, (value, path, problems) => {
    if (!test(value)) problems.push({ path, message });
  });
}

/** Adds rules, which run only if the schema finds no problem. */
export function refine<Value>(
  schema: Schema<Value>,
  ...rules: readonly Rule<NoInfer<Value>>[]
): Schema<Value> {
  return shaped(schema, (value, path, problems) => {
    const count = problems.length;
    schema(value, path, problems);
    if (problems.length > count) return;
    for (const rule of rules) rule(value as Value, blameAt(path, problems));
  });
}

export function blameAt(path: Path, problems: Problem[]): Blame {
  return (message, ...field) => problems.push({ path: [...path, ...field], message });
}

/** Documents a schema for editors and references. `keywords`: such as `default` and `examples`. */
export function about<Value>(
  description: string,
  schema: Schema<Value>,
  keywords: JsonSchema = {},
): Schema<Value> {
  return shaped({ ...schema, json: { ...schema.json, description, ...keywords } }, schema);
}

export const anything: Schema = shaped({ json: {} }, () => {});

/** Only checks `required`. The review of an object reports what else `strict` finds. */
export function lenient(strict: Schema, required: Check = anything): Schema {
  return shaped({ json: strict.json, strict }, required);
}

/** `what` completes "must be ...". */
export function text(what: string, form: RegExp, lengthMax: number): Schema<string> {
  const json = { type: "string", title: what, pattern: form.source, maxLength: lengthMax };
  return shaped({ json }, (value, path, problems) => {
    if (typeof value !== "string") {
      problems.push(wrongType("a string", value, path));
    } else if (value.length > lengthMax) {
      problems.push({ path, message: `has ${value.length} characters; the limit is ${lengthMax}` });
    } else if (!form.test(value)) {
      problems.push({ path, message: `must be ${what}, not ${quoted(value)}` });
    }
  });
}

export const string: Schema<string> = shaped(
  { json: { type: "string" } },
  (value, path, problems) => {
    if (typeof value !== "string") problems.push(wrongType("a string", value, path));
  },
);

export function integer(min: number, max = Number.MAX_SAFE_INTEGER): Schema<number> {
  const json = { type: "integer", minimum: min, maximum: max };
  return shaped({ json }, (value, path, problems) => {
    if (typeof value !== "number" || !Number.isInteger(value)) {
      problems.push(wrongType("a whole number", value, path));
    } else if (value < min || value > max) {
      const isUnbounded = value < min && max === Number.MAX_SAFE_INTEGER;
      const range = isUnbounded ? `at least ${min}` : `from ${min} to ${max}`;
      problems.push({ path, message: `must be ${range}, not ${value}` });
    }
  });
}

export function number(min: number, max = Number.MAX_VALUE): Schema<number> {
  const message = `must be a number from ${min}${max === Number.MAX_VALUE ? "" : ` to ${max}`}`;
  const isInRange = (value: unknown) => typeof value === "number" && value >= min && value <= max;
  return satisfying({ type: "number", minimum: min, maximum: max }, message, isInRange);
}

export const boolean: Schema<boolean> = shaped(
  { json: { type: "boolean" } },
  (value, path, problems) => {
    if (typeof value !== "boolean") problems.push(wrongType("true or false", value, path));
  },
);

export function choice<const Known extends string | number>(
  ...known: readonly Known[]
): Schema<Known> {
  return shaped({ json: { enum: known }, choices: known }, (value, path, problems) => {
    if (known.includes(value as Known)) return;
    const words = known.map(String);
    const message = `must be ${listed(words)}, not ${quoted(value)}`;
    const word = typeof value === "object" ? typeName(value) : String(value);
    problems.push({ path, message, word, known: words });
  });
}

/** `isFirst` picks the schema by which a value is judged. */
export function either<First, Second>(
  isFirst: (value: unknown) => boolean,
  first: Schema<First>,
  second: Schema<Second>,
): Schema<First | Second> {
  return shaped({ json: { anyOf: [first.json, second.json] } }, (value, path, problems) =>
    (isFirst(value) ? first : second)(value, path, problems),
  );
}

export interface ListBounds {
  readonly min?: number;
  readonly max?: number;
  /** A field that must be unique among the items. */
  readonly unique?: string;
}

export function list<Item>(
  item: Schema<Item>,
  { min = 0, max, unique }: ListBounds = {},
): Schema<readonly Item[]> {
  const json = { type: "array", minItems: min, maxItems: max, items: item.json };
  return shaped({ json, item }, (value, path, problems) => {
    if (!Array.isArray(value)) {
      problems.push(wrongType("a list", value, path));
      return;
    }
    if (value.length < min || value.length > (max ?? value.length)) {
      const range = max === undefined ? `${min} or more` : `${min} to ${max}`;
      problems.push({ path, message: `must have ${range} items, not ${value.length}` });
      return;
    }
    for (const [at, entry] of value.entries()) item(entry, [...path, at], problems);
    if (unique !== undefined) checkUnique(value, unique, path, problems);
  });
}

function checkUnique(
  items: readonly unknown[],
  field: string,
  path: Path,
  problems: Problem[],
): void {
  const seen = new Set<unknown>();
  for (const [at, item] of items.entries()) {
    const value = isRecord(item) ? item[field] : undefined;
    if (value === undefined) continue;
    if (seen.has(value)) {
      const message = `${quoted(value)} is a duplicate; each ${field} may appear once`;
      problems.push({ path: [...path, at, field], message });
    }
    seen.add(value);
  }
}

/** A map from any names to strings. */
export const labels: Schema<Readonly<Record<string, string>>> = shaped(
  { json: { type: "object", additionalProperties: string.json } },
  (value, path, problems) => {
    if (!isRecord(value)) {
      problems.push(wrongType("an object", value, path));
      return;
    }
    for (const [key, entry] of Object.entries(value)) {
      if (typeof entry === "string") continue;
      const message = `must be a string, not ${typeName(entry)}; put it in quotes`;
      problems.push({ path: [...path, key], message });
    }
  },
);

/** An object whose keys are chosen by its author. */
export function map<Item>(
  key: Schema<string>,
  item: Schema<Item>,
  { min = 0, max }: { readonly min?: number; readonly max: number },
): Schema<Readonly<Record<string, Item>>> {
  const json = { type: "object", propertyNames: key.json, additionalProperties: item.json };
  return shaped({ json }, (value, path, problems) => {
    const entries = isRecord(value) ? Object.entries(value) : undefined;
    if (entries === undefined || entries.length < min || entries.length > max) {
      problems.push({ path, message: `must be an object with ${min} to ${max} entries` });
      return;
    }
    for (const [name, entry] of entries) {
      const wrong = problemsIn(key, name, [...path, name]);
      problems.push(...wrong.map((problem) => ({ ...problem, isName: true })));
      item(entry, [...path, name], problems);
    }
  });
}

/** An object with these fields and no others; null counts as absent, as in Kubernetes. */
export function object<Of extends Fields, Required extends keyof Of & string = never>(
  fields: Of,
  required: readonly Required[] = [],
  ...rules: readonly Rule<NoInfer<ObjectOf<Of, Required>>>[]
): Schema<ObjectOf<Of, NoInfer<Required>>> {
  const form = shaped<ObjectOf<Of, Required>>(
    shapeOf(fields, required),
    (value, path, problems) => {
      if (!isRecord(value)) {
        problems.push(wrongType("an object", value, path));
        return;
      }
      for (const [key, entry] of Object.entries(value)) {
        const check = Object.hasOwn(fields, key) ? fields[key] : undefined;
        if (check === undefined) problems.push(unknownField(key, fields, path));
        else if (!isAbsent(entry)) check(entry, [...path, key], problems);
      }
      for (const key of required) {
        if (isAbsent(value[key]))
          problems.push({ path, message: `${key} is missing`, missing: key });
      }
    },
  );
  return rules.length === 0 ? form : refine(form, ...rules);
}

/** The JSON Schema of each field. */
export function propertiesOf<Of extends Fields>(fields: Of): Record<keyof Of, JsonSchema> {
  const entries = Object.entries(fields).map(([name, { json }]) => [name, json]);
  return Object.fromEntries(entries);
}

function shapeOf(fields: Fields, required: readonly string[]): Shape {
  const properties = propertiesOf(fields);
  return { fields, json: { type: "object", properties, required, additionalProperties: false } };
}

function unknownField(name: string, fields: Fields, path: Path): Problem {
  const known = Object.keys(fields);
  const message = `unknown field; known: ${known.join(", ")}`;
  return { path: [...path, name], message, isName: true, word: name, known };
}

function wrongType(expected: string, value: unknown, path: Path): Problem {
  return { path, message: `must be ${expected}, not ${typeName(value)}` };
}

export function isAbsent(value: unknown): value is null | undefined {
  return value === undefined || value === null;
}

function listed(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
}

function quoted(value: unknown): string {
  if (typeof value !== "string") return typeName(value);
  const cut = value.length > QUOTED_CHARS_MAX ? `${value.slice(0, QUOTED_CHARS_MAX)}...` : value;
  return JSON.stringify(cut);
}

export function typeName(value: unknown): string {
  if (value === null || value === undefined) return "nothing";
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object") return "an object";
  return typeof value === "string" ? "a string" : String(value);
}
