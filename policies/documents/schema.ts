/**
 * Combinators for the schemas of objects. A check reports all errors in a value with their paths,
 * so that a file can be fixed in one pass.
 */
import { isRecord } from "../../core/trust/fields.ts";

export type Path = readonly (string | number)[];

export interface Problem {
  readonly path: Path;
  readonly message: string;
  /** The name of the last field of the path is wrong, not its value. */
  readonly isName?: boolean;
  /** The given word, and the valid ones, to suggest a correction. */
  readonly word?: string;
  readonly known?: readonly string[];
}

type Check = (value: unknown, path: Path, problems: Problem[]) => void;

/** The parts of a schema, for those who walk it. */
interface Shape {
  readonly scalar?: "string" | "integer" | "boolean";
  readonly fields?: Readonly<Record<string, Schema>>;
  readonly item?: Schema;
  readonly choices?: readonly (string | number)[];
  /** What new objects are held to, if that is more than stored ones need to stay in force. */
  readonly strict?: Schema;
}

export type Schema = Check & Shape;

/** Reports an error in a field of an object. */
export type Blame = (message: string, ...field: Path) => void;

/** A check of a whole object, whose fields may have any type. */
export type Rule = (object: Readonly<Record<string, unknown>>, blame: Blame) => void;

const QUOTED_CHARS_MAX = 80;

export const anything: Schema = () => {};

export function shaped(shape: Shape, check: Check): Schema {
  return Object.assign(check, shape);
}

/** Only checks `required`. The review of an object reports what else `strict` finds. */
export function lenient(strict: Schema, required: Check = anything): Schema {
  return shaped({ strict }, (value, path, problems) => required(value, path, problems));
}

export function problemsIn(schema: Schema, value: unknown, path: Path = []): readonly Problem[] {
  const problems: Problem[] = [];
  schema(value, path, problems);
  return problems;
}

/** `what` completes "must be ...". */
export function text(what: string, form: RegExp, lengthMax: number): Schema {
  return shaped({ scalar: "string" }, (value, path, problems) => {
    if (typeof value !== "string") {
      problems.push({ path, message: `must be a string, not ${typeName(value)}` });
    } else if (value.length > lengthMax) {
      problems.push({ path, message: `has ${value.length} characters; the limit is ${lengthMax}` });
    } else if (!form.test(value)) {
      problems.push({ path, message: `must be ${what}, not ${quoted(value)}` });
    }
  });
}

export function integer(min: number, max: number): Schema {
  return shaped({ scalar: "integer" }, (value, path, problems) => {
    if (typeof value !== "number" || !Number.isInteger(value)) {
      problems.push({ path, message: `must be a whole number, not ${typeName(value)}` });
    } else if (value < min || value > max) {
      problems.push({ path, message: `must be from ${min} to ${max}, not ${value}` });
    }
  });
}

export const boolean: Schema = shaped({ scalar: "boolean" }, (value, path, problems) => {
  if (typeof value === "boolean") return;
  problems.push({ path, message: `must be true or false, not ${typeName(value)}` });
});

export function choice(...known: readonly (string | number)[]): Schema {
  return shaped({ choices: known }, (value, path, problems) => {
    if (known.includes(value as string)) return;
    const words = known.map(String);
    const message = `must be ${listed(words)}, not ${quoted(value)}`;
    const word = typeof value === "object" ? typeName(value) : String(value);
    problems.push({ path, message, word, known: words });
  });
}

export interface ListBounds {
  readonly min?: number;
  readonly max: number;
  /** A field that must be unique among the items. */
  readonly unique?: string;
}

export function list(item: Schema, { min = 0, max, unique }: ListBounds): Schema {
  return shaped({ item }, (value, path, problems) => {
    if (!Array.isArray(value)) {
      problems.push({ path, message: `must be a list, not ${typeName(value)}` });
      return;
    }
    if (value.length < min || value.length > max) {
      problems.push({ path, message: `must have ${min} to ${max} items, not ${value.length}` });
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
export const labels: Schema = (value, path, problems) => {
  if (!isRecord(value)) {
    problems.push({ path, message: `must be an object, not ${typeName(value)}` });
    return;
  }
  for (const [key, entry] of Object.entries(value)) {
    if (typeof entry === "string") continue;
    const message = `must be a string, not ${typeName(entry)}; put it in quotes`;
    problems.push({ path: [...path, key], message });
  }
};

/** An object with these fields and no others; null counts as absent, as in Kubernetes. */
export function object(
  fields: Readonly<Record<string, Schema>>,
  required: readonly string[] = [],
  ...rules: readonly Rule[]
): Schema {
  const known = Object.keys(fields);
  return shaped({ fields }, (value, path, problems) => {
    if (!isRecord(value)) {
      problems.push({ path, message: `must be an object, not ${typeName(value)}` });
      return;
    }
    const count = problems.length;
    for (const [key, entry] of Object.entries(value)) {
      const check = Object.hasOwn(fields, key) ? fields[key] : undefined;
      if (check === undefined) {
        const message = `unknown field; known: ${known.join(", ")}`;
        problems.push({ path: [...path, key], message, isName: true, word: key, known });
      } else if (entry !== null) check(entry, [...path, key], problems);
    }
    for (const key of required) {
      if (isAbsent(value[key])) problems.push({ path, message: `${key} is missing` });
    }
    // Rules only run if all fields have valid types.
    if (problems.length > count) return;
    const blame: Blame = (message, ...field) =>
      problems.push({ path: [...path, ...field], message });
    for (const rule of rules) rule(value, blame);
  });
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

function typeName(value: unknown): string {
  if (value === null || value === undefined) return "nothing";
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object") return "an object";
  return typeof value === "string" ? "a string" : String(value);
}
