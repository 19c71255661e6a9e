/**
 * Reads files of Kubernetes objects, YAML or JSON. All errors are reported at once, each with file, line
 * and column.
 */

import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseAllDocuments,
} from "yaml";
import type { PolicyObject } from "../../core/policy.ts";
import type { Path, Problem } from "../../core/schema/problem.ts";
import { describeProblem, pathText } from "../../core/schema/problem.ts";
import {
  classifyForeign,
  type ForeignObject,
  findForeignAnnotations,
} from "../../policies/documents/foreign-kinds.ts";
import { slipsOf } from "../../policies/documents/slips.ts";
import { API_VERSIONS, problemsOf, reviewOf } from "../../policies/kinds.ts";
import {
  explainYamlErrors,
  explainYamlWarnings,
  problemOfEncoding,
} from "../config/yaml-errors.ts";
import { splitJsonStream } from "./json-stream.ts";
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

type Document = ReturnType<typeof parseAllDocuments>[number];

interface Item {
  readonly value: unknown;
  readonly path: Path;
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
  const file = new PolicyFileReader(text, name, isDeletion, readOther, skipKinds);
  const problem = problemOfEncoding(text);
  if (problem !== "") file.problems.push(`${name}: ${problem}`);
  else {
    const starts = splitJsonStream(text) ?? [0];
    for (const [at, start] of starts.entries()) file.read(text.slice(start, starts[at + 1]), start);
  }
  const { objects, places, problems, warnings, notices, skipped, unenforced } = file;
  return { objects, places, problems, warnings, notices, skipped, unenforced };
}

class PolicyFileReader implements PolicyFile {
  readonly objects: PolicyObject[] = [];
  readonly places: string[] = [];
  readonly problems: string[] = [];
  readonly warnings: string[] = [];
  readonly notices: string[] = [];
  readonly skipped: string[] = [];
  readonly unenforced: string[] = [];
  readonly #skipKinds: readonly string[] | undefined;
  readonly #lines = new LineCounter();
  readonly #name: string;
  readonly #isDeletion: boolean;
  readonly #readOther: ReadOther | undefined;
  /** Of the part that is being read. */
  #start = 0;

  constructor(
    text: string,
    name: string,
    isDeletion: boolean,
    readOther: ReadOther | undefined,
    skipKinds: readonly string[] | undefined,
  ) {
    this.#skipKinds = skipKinds;
    this.#readOther = readOther;
    this.#name = name;
    this.#isDeletion = isDeletion;
    this.#lines.addNewLine(0);
    for (const { index } of text.matchAll(/\n/g)) this.#lines.addNewLine(index + 1);
  }

  /** Reads the part of the text that begins at `start`. */
  read(part: string, start: number): void {
    this.#start = start;
    const documents: readonly Document[] = parseAllDocuments(part, {
      prettyErrors: false,
      merge: true,
    });
    for (const document of documents) {
      for (const { message, offset } of explainYamlErrors(part, document.errors)) {
        this.problems.push(`${this.#placeAt(offset)}: ${message}`);
      }
      if (document.errors.length > 0) continue;
      for (const { message, offset } of explainYamlWarnings(document.warnings)) {
        this.notices.push(`${this.#placeAt(offset)}: ${message}`);
      }
      for (const item of this.#itemsIn(document)) this.#readItem(document, item);
    }
  }

  #itemsIn(document: Document): readonly Item[] {
    try {
      return itemsOf({ value: document.toJS(), path: [] });
    } catch (cause) {
      // An alias without its anchor, a merge of something else than a map, or too many aliases.
      this.problems.push(`${this.#placeAt(document.range?.[0] ?? 0)}: ${(cause as Error).message}`);
      return [];
    }
  }

  #readItem(document: Document, { value: input, path }: Item): void {
    const placeOf = (inner: Path, isName = false) =>
      this.#placeAt(nodeAt(document, [...path, ...inner], isName)?.range?.[0] ?? 0);
    const describe = (fault: Problem) => {
      const where = fault.path.length === 0 ? "" : `${pathText(fault.path)}: `;
      return `${placeOf(fault.path, fault.isName)}: ${where}${describeProblem(fault)}`;
    };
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
    this.problems.push(...mistakes.map(describe));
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

  #placeAt(offset: number): string {
    const { line, col } = this.#lines.linePos(this.#start + offset);
    return `${this.#name}:${line}:${col}`;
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
function itemsOf({ value, path }: Item): readonly Item[] {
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

/** The deepest node on the path that is there; for a wrong name, that name. */
function nodeAt(document: Document, path: Path, isName: boolean): Node | null | undefined {
  let node: Node | null | undefined = document.contents;
  for (const [at, step] of path.entries()) {
    if (isAlias(node)) node = node.resolve(document);
    if (isMap<Node, Node | null>(node)) {
      const pair: Pair<Node, Node | null> | undefined = node.items.find(
        ({ key }) => isScalar(key) && String(key.value) === step,
      );
      if (pair === undefined) return node;
      node = isName && at === path.length - 1 ? pair.key : (pair.value ?? pair.key);
    } else if (isSeq<Node>(node)) node = node.items[Number(step)];
    else return node;
  }
  return node;
}
