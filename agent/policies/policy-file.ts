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
import { faultsOf } from "../../policies/documents/kinds.ts";
import type { Path } from "../../policies/documents/schema.ts";
import { slipsOf } from "../../policies/documents/slips.ts";
import { explainYamlErrors, problemOfEncoding } from "../config/yaml-errors.ts";
import { describeFault, pathText } from "./faults.ts";

export interface PolicyFile {
  readonly objects: readonly PolicyObject[];
  /** "FILE:LINE:COLUMN" of each object. */
  readonly places: readonly string[];
  /** "FILE:LINE:COLUMN: ..." */
  readonly problems: readonly string[];
}

type Document = ReturnType<typeof parseAllDocuments>[number];

/** `name`: the file, for messages. Empty documents are skipped, and lists are taken apart. */
export function readPolicyText(text: string, name: string, isDeletion = false): PolicyFile {
  const problem = problemOfEncoding(text);
  if (problem !== "") return { objects: [], places: [], problems: [`${name}: ${problem}`] };
  const lines = new LineCounter();
  const documents: readonly Document[] = parseAllDocuments(text, {
    lineCounter: lines,
    prettyErrors: false,
    merge: true,
  });
  const problems: string[] = [];
  const objects: PolicyObject[] = [];
  const places: string[] = [];
  const place = (offset: number) => {
    const { line, col } = lines.linePos(offset);
    return `${name}:${line}:${col}`;
  };
  for (const document of documents) {
    for (const { message, offset } of explainYamlErrors(text, document.errors)) {
      problems.push(`${place(offset)}: ${message}`);
    }
    if (document.errors.length > 0) continue;
    for (const { value: input, path } of itemsOf(document.toJS() as unknown)) {
      const value = withoutNulls(input);
      const faults = [...(isDeletion ? [] : slipsOf(input)), ...faultsOf(value)];
      for (const fault of faults) {
        const node = nodeAt(document, [...path, ...fault.path], fault.isName === true);
        const where = fault.path.length === 0 ? "" : `${pathText(fault.path)}: `;
        problems.push(`${place(node?.range?.[0] ?? 0)}: ${where}${describeFault(fault)}`);
      }
      if (faults.length > 0) continue;
      objects.push(value as PolicyObject);
      places.push(place(nodeAt(document, path, false)?.range?.[0] ?? 0));
    }
  }
  return { objects, places, problems };
}

function itemsOf(input: unknown): readonly { readonly value: unknown; readonly path: Path }[] {
  if (input === null || input === undefined) return [];
  if (Array.isArray(input)) return input.map((value: unknown, at) => ({ value, path: [at] }));
  const value = input as { readonly kind?: unknown; readonly items?: unknown };
  if (value.kind !== "List" || !Array.isArray(value.items)) return [{ value, path: [] }];
  return value.items.map((item: unknown, at) => ({ value: item, path: ["items", at] }));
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
