/**
 * Reads files of Kubernetes objects, YAML or JSON. All errors are reported at once, each with file, line
 * and column.
 */

import type { PolicyObject } from "../../core/policy.ts";
import type { Path, Problem } from "../../core/schema/problem.ts";
import type { Field } from "../../policies/documents/fields.ts";
import {
  classifyForeign,
  type ForeignObject,
  findForeignAnnotations,
} from "../../policies/documents/foreign-kinds.ts";
import { slipsOf } from "../../policies/documents/slips.ts";
import { API_VERSIONS, problemsOf, reviewOf } from "../../policies/kinds.ts";
import { readYaml, type Yaml, type YamlDocument } from "../config/yaml.ts";
import { withReadKeys } from "./read-keys.ts";

export interface PolicyFile {
  readonly objects: readonly PolicyObject[];
  /** "FILE:LINE:COLUMN" of each object. */
  readonly places: readonly string[];
  /** "FILE:LINE:COLUMN: ..." */
  readonly problems: readonly string[];
  /** In the same form, what is accepted but has no effect. */
  readonly warnings: readonly string[];
  /** Warnings that only the text shows, so that an agent cannot repeat them. */
  readonly notices: readonly string[];
  /** The kind of each object that is no business of a mesh. */
  readonly skipped: readonly string[];
  /** The kind of each object or annotation that would be refused without `skipKinds`. */
  readonly unenforced: readonly string[];
}

/** Takes a document that has neither `kind` nor `apiVersion`, and returns its mistakes. */
export type ReadOther = (value: unknown) => readonly Problem[];

/**
 * `name`: the file, for messages. Empty documents are skipped, and lists are taken apart. `skipKinds`: the
 * values of `--skip-kind`, if the command has that flag.
 */
export function readPolicyText(
  text: string,
  name: string,
  isDeletion = false,
  readOther?: ReadOther,
  skipKinds?: readonly string[],
): PolicyFile {
  const yaml = readYaml(text, name);
  const file = new PolicyFileReader(yaml, isDeletion, readOther, skipKinds);
  for (const document of yaml.documents) {
    for (const item of itemsOf({ value: document.value, path: [] })) file.read(document, item);
  }
  const { objects, places, problems, warnings, notices, skipped, unenforced } = file;
  return { objects, places, problems, warnings, notices, skipped, unenforced };
}

class PolicyFileReader implements PolicyFile {
  readonly objects: PolicyObject[] = [];
  readonly places: string[] = [];
  readonly problems: string[];
  readonly warnings: string[] = [];
  readonly notices: string[];
  readonly skipped: string[] = [];
  readonly unenforced: string[] = [];
  readonly #skipKinds: readonly string[] | undefined;
  readonly #isDeletion: boolean;
  readonly #readOther: ReadOther | undefined;

  constructor(
    yaml: Yaml,
    isDeletion: boolean,
    readOther: ReadOther | undefined,
    skipKinds: readonly string[] | undefined,
  ) {
    this.#skipKinds = skipKinds;
    this.#readOther = readOther;
    this.#isDeletion = isDeletion;
    this.problems = [...yaml.problems];
    this.notices = [...yaml.warnings];
  }

  read(document: YamlDocument, { value: input, path }: Field): void {
    const placeOf = (inner: Path, isName = false) => document.placeOf([...path, ...inner], isName);
    const describe = (fault: Problem) => document.describe(fault, path);
    const { kind, apiVersion } = input as Partial<Record<string, unknown>>;
    if (this.#readOther !== undefined && kind === undefined && apiVersion === undefined) {
      this.problems.push(...this.#readOther(withoutNulls(input)).map(describe));
      return;
    }
    const foreign = classifyForeign(input, API_VERSIONS);
    if (foreign !== undefined) {
      this.#readForeign(foreign, placeOf(["kind"]));
      return;
    }
    for (const { name, attaches } of this.#isDeletion ? [] : findForeignAnnotations(input)) {
      const place = placeOf(["metadata", "annotations", name], true);
      const message = `the annotation ${name} is not enforced here, so requests pass without what it configures; remove it, and instead use an AccessPolicy or a RateLimit`;
      if (attaches === undefined) this.notices.push(`${place}: ${message}`);
      else this.#readForeign({ action: "refuse", message, kind: attaches }, place);
    }
    const { object, mistakes, warnings } = checkObject(input, this.#isDeletion);
    for (const mistake of mistakes) this.problems.push(describe(mistake));
    if (mistakes.length > 0) return;
    this.warnings.push(...warnings.map(describe));
    this.objects.push(object);
    this.places.push(placeOf([]));
  }

  #readForeign(foreign: ForeignObject, place: string): void {
    const { kind } = foreign;
    if (foreign.action === "skip") this.skipped.push(foreign.kind);
    else if (kind === undefined || this.#skipKinds === undefined)
      this.problems.push(`${place}: ${foreign.message}`);
    // Deleting the other objects drops no protection that was in force.
    else if (this.#isDeletion) this.skipped.push(kind);
    else if (this.#skipKinds.some((each) => each.toLowerCase() === kind.toLowerCase()))
      this.unenforced.push(kind);
    else
      this.problems.push(`${place}: ${foreign.message}. To go on without it: --skip-kind ${kind}`);
  }
}

/** An object that is only deleted needs no more than to be valid. */
export function checkObject(input: unknown, isDeletion = false) {
  const object = withoutNulls(input) as PolicyObject;
  const faults = problemsOf(object);
  const findings = isDeletion || faults.length > 0 ? [] : reviewOf(withReadKeys(object).object);
  const errors = findings.filter(({ severity }) => severity === "error");
  const mistakes: readonly Problem[] = [
    ...(isDeletion ? [] : slipsOf(input)),
    ...faults,
    ...errors,
  ];
  return { object, mistakes, warnings: findings.filter(({ severity }) => severity === "warning") };
}

/** Takes apart arrays and lists, such as the `List` of kubectl and the `HTTPRouteList` of an API server. */
function itemsOf({ value, path }: Field): readonly Field[] {
  if (value === null || value === undefined) return [];
  const { kind, items } = value as { readonly kind?: unknown; readonly items?: unknown };
  if (
    typeof kind === "string" &&
    kind.endsWith("List") &&
    (Array.isArray(items) || items === null)
  ) {
    return itemsOf({ value: items, path: [...path, "items"] });
  }
  if (!Array.isArray(value)) return [{ value, path }];
  return value.flatMap((item: unknown, at) => itemsOf({ value: item, path: [...path, at] }));
}

/** Kubernetes treats null fields as absent. */
export function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== null);
  return Object.fromEntries(fields.map(([key, field]) => [key, withoutNulls(field)]));
}
