/** Schemas of the fields that registrations and other bodies of the local API share. */

import { DEFAULT_NAMESPACE, isLabel, parseServiceName, serviceKey } from "../../core/names.ts";
import { describeProblem, pathText } from "../../core/schema/problem.ts";
import {
  blameAt,
  problemsIn,
  type Rule,
  refine,
  type Schema,
  shaped,
  string,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { parseHostPort } from "../../transport/addresses.ts";

/** A problem as the local API reports it. */
export interface Problem {
  /** The field, such as "ports[0].port" or "check.path"; "" for the whole value. */
  readonly path: string;
  readonly message: string;
}

export function fieldProblems(schema: Schema, value: unknown): Problem[] {
  return problemsIn(schema, value).map((problem) => {
    const { path, missing } = problem;
    if (missing === undefined) return { path: pathText(path), message: describeProblem(problem) };
    const parent = path.reduce<Schema | undefined>(
      (outer, step) => outer?.item ?? outer?.fields?.[step],
      schema,
    );
    const { choices, json } = parent?.fields?.[missing] ?? {};
    const hint = choices === undefined ? json?.["description"] : `one of ${choices.join(", ")}`;
    const message = hint === undefined ? "is missing" : `is missing: ${hint}`;
    return { path: pathText([...path, missing]), message };
  });
}

/** Adds a check that returns the reason for a refusal. */
export function checked<Value>(
  schema: Schema<Value>,
  refusalOf: (value: Value) => string | undefined,
): Schema<Value> {
  return refine(schema, (value, blame) => {
    const refusal = refusalOf(value);
    if (refusal !== undefined) blame(refusal);
  });
}

/** Adds a rule that runs even if fields are wrong, so that one response lists every problem. */
export function crossChecked<Value>(schema: Schema<Value>, rule: Rule): Schema<Value> {
  return shaped(schema, (value, path, problems) => {
    schema(value, path, problems);
    if (isRecord(value)) rule(value, blameAt(path, problems));
  });
}

/** Names and their strings, such as tags. `earlier`: the names that were accepted before this one. */
export function pairs(
  countMax: number,
  valueLengthMax: number,
  refusalOf: (name: string, value: unknown, earlier: readonly string[]) => string | undefined,
): Schema<Readonly<Record<string, string>>> {
  const additionalProperties = { type: "string", maxLength: valueLengthMax };
  const json = { type: "object", maxProperties: countMax, additionalProperties };
  return shaped({ json }, (given, path, problems) => {
    const blame = blameAt(path, problems);
    if (!isRecord(given) || Object.keys(given).length > countMax) {
      blame(`must be an object with at most ${countMax} string values`);
      return;
    }
    const earlier: string[] = [];
    for (const [name, value] of Object.entries(given)) {
      const refusal = refusalOf(name, value, earlier);
      if (refusal === undefined) earlier.push(name);
      else blame(refusal, name.slice(0, 64));
    }
  });
}

/** A string without control characters. */
export function plainText(lengthMax: number, { mayBeEmpty = false } = {}): Schema<string> {
  return checked(
    shaped<string>({ json: { type: "string", maxLength: lengthMax } }, string),
    (text) => {
      if (text === "" && !mayBeEmpty) return "must not be empty";
      if (text.length > lengthMax)
        return `is ${text.length} characters long; the limit is ${lengthMax}`;
      if (hasControl(text)) return "must not contain control characters";
      return text.isWellFormed() ? undefined : "is not well-formed Unicode";
    },
  );
}

export const DNS_LABEL = checked(plainText(63), (text) =>
  isLabel(text) ? undefined : notALabel(text),
);

/** NAME or NAMESPACE/NAME. */
export const SERVICE_NAME = checked(plainText(127), (text) =>
  parseServiceName(text) === undefined ? notALabel(text) : undefined,
);

/** Takes a `SERVICE_NAME`. */
export function keyOfService(text: string): ServiceKey {
  return (text.includes("/") ? text : serviceKey(DEFAULT_NAMESPACE, text)) as ServiceKey;
}

export function hostPort(lengthMax: number, portMin: number): Schema<string> {
  return checked(plainText(lengthMax), (text) => {
    const isValid = (parseHostPort(text)?.port ?? -1) >= portMin;
    return isValid ? undefined : `"${text}" is not HOST:PORT or [IPV6]:PORT`;
  });
}

/** Explains that a string is not a DNS label. */
export function notALabel(text: string): string {
  const shown = JSON.stringify(text.slice(0, 64));
  return `${shown} is not a DNS label: 1 to 63 of a-z, 0-9 and "-", with no "-" at either end`;
}

export function hasControl(text: string): boolean {
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code < 0x20 || code === 0x7f) return true;
  }
  return false;
}
