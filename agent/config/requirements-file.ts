/** Reads a file of requirements, YAML or JSON. All mistakes are reported at once, each with its place. */
import { readFileSync } from "node:fs";
import { type Document, isNode, LineCounter, parseAllDocuments } from "yaml";
import { decodeFileText } from "../../core/file-text.ts";
import { closest } from "../../core/schema/closest.ts";
import type { Problem } from "../../core/schema/problem.ts";
import { problemsOfRequirements, type Requirements } from "../../policies/requirements/schema.ts";
import { explainYamlErrors, explainYamlWarnings, problemOfEncoding } from "./yaml-errors.ts";

/** Either the requirements, or at least one problem. */
export interface RequirementsFile {
  readonly requirements?: Requirements;
  readonly problems: readonly string[];
  readonly warnings?: readonly string[];
}

/** `name`: the file, for messages. */
export function readRequirementsFile(path: string, name = path): RequirementsFile {
  try {
    return readRequirementsText(decodeFileText(readFileSync(path)), name);
  } catch (cause) {
    // Also an alias without its anchor, or too many aliases.
    return { problems: [`${name} cannot be read: ${(cause as Error).message}`] };
  }
}

function readRequirementsText(text: string, name: string): RequirementsFile {
  const encoding = problemOfEncoding(text);
  if (encoding !== "") return { problems: [`${name}: ${encoding}`] };
  const lineCounter = new LineCounter();
  const at = (offset: number, message: string) => {
    const { line, col } = lineCounter.linePos(offset);
    return `${name}:${line}:${col}: ${message}`;
  };
  const all = [...parseAllDocuments(text, { lineCounter, prettyErrors: false, merge: true })];
  const errors = all.flatMap((each) => explainYamlErrors(text, each.errors));
  if (errors.length > 0) return { problems: errors.map((each) => at(each.offset, each.message)) };
  const [document, second] = all.filter((each) => each.toJS() !== null);
  if (document === undefined) return { problems: [`${name} is empty; it needs version and rules`] };
  if (second !== undefined) {
    return { problems: [at(second.range[0], "a second document; list all rules in the first")] };
  }
  const value: unknown = document.toJS();
  const problems = problemsOfRequirements(value).map((problem) =>
    at(offsetOf(document, problem.path), describe(problem)),
  );
  if (problems.length > 0) return { problems };
  const warnings = explainYamlWarnings(document.warnings).map((each) =>
    at(each.offset, each.message),
  );
  return {
    requirements: value as Requirements,
    problems,
    ...(warnings.length > 0 && { warnings }),
  };
}

/** Of the deepest node on the path that exists. */
function offsetOf(document: Document, path: Problem["path"]): number {
  const node = document.getIn(path, true);
  if (isNode(node) && node.range) return node.range[0];
  return path.length === 0 ? 0 : offsetOf(document, path.slice(0, -1));
}

function describe({ path, message, word, known }: Problem): string {
  const field = path.findLast((step) => typeof step === "string");
  const meant = word === undefined || known === undefined ? undefined : closest(word, known);
  return `${field === undefined ? "" : `${field}: `}${message}${meant === undefined ? "" : `; did you mean "${meant}"?`}`;
}
