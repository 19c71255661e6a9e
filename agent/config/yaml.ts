/**
 * The one reader of the YAML and JSON files that people write. It enforces the limits on nesting and
 * aliases, and gives each problem its place as "FILE:LINE:COLUMN".
 */
import {
  Composer,
  type CST,
  type Document,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  Parser,
  visit,
  YAMLParseError,
} from "yaml";
import { describeProblem, type Path, type Problem, pathText } from "../../core/schema/problem.ts";
import { NESTING_MAX, TOO_DEEP } from "./input-limits.ts";
import { outlineJson } from "./json-stream.ts";
import { AliasExpansion, YamlRefusal } from "./yaml-aliases.ts";
import { explainYamlErrors, explainYamlWarnings, problemOfEncoding } from "./yaml-errors.ts";

/** A file with more is hardly YAML at all. */
const ERRORS_MAX = 100;

export interface Yaml {
  /** Those that are well-formed and not empty. */
  readonly documents: readonly YamlDocument[];
  readonly problems: readonly string[];
  /** What is read otherwise than its author meant, such as an unknown tag. */
  readonly warnings: readonly string[];
}

export class YamlDocument {
  /** It has no aliases: each has been replaced by the node that it names. */
  readonly root: Node;
  readonly value: unknown;
  readonly #placeAt: (offset: number) => string;

  constructor(root: Node, value: unknown, placeAt: (offset: number) => string) {
    this.root = root;
    this.value = value;
    this.#placeAt = placeAt;
  }

  placeOfNode(node: Node | null): string {
    return this.#placeAt(node?.range?.[0] ?? 0);
  }

  /** The place of the deepest node on the path that exists; with `isName`, that of its key. */
  placeOf(path: Path, isName = false): string {
    let node = this.root;
    for (const [at, step] of path.entries()) {
      const next = childOf(node, step, isName && at === path.length - 1);
      if (next === undefined) break;
      node = next;
    }
    return this.placeOfNode(node);
  }

  /** `base`: the path of the value that was checked. */
  describe(problem: Problem, base: Path = []): string {
    const { path, isName } = problem;
    const field = path.length === 0 ? "" : `${pathText(path)}: `;
    return `${this.placeOf([...base, ...path], isName)}: ${field}${describeProblem(problem)}`;
  }
}

function childOf(node: Node, step: string | number, isName: boolean): Node | undefined {
  if (isSeq<Node>(node)) return node.items[Number(step)];
  if (!isMap<Node, Node | null>(node)) return undefined;
  const pair = node.items.find(({ key }) => isScalar(key) && String(key.value) === step);
  return isName ? pair?.key : (pair?.value ?? pair?.key);
}

/** `name`: the file, for messages. */
export function readYaml(text: string, name: string): Yaml {
  const encoding = problemOfEncoding(text);
  if (encoding !== "") return { documents: [], problems: [`${name}: ${encoding}`], warnings: [] };
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
  const documents: YamlDocument[] = [];
  const problems: string[] = [];
  const warnings: string[] = [];
  const aliases = new AliasExpansion();
  const starts = [0, ...(outlineJson(text)?.starts.slice(1) ?? [])];
  for (const [at, start] of starts.entries()) {
    const part = text.slice(start, starts[at + 1]);
    const placeAt = (offset: number) => {
      const { line, col } = lines.linePos(start + offset);
      return `${name}:${line}:${col}`;
    };
    const locate = (each: { offset: number; message: string }) =>
      `${placeAt(each.offset)}: ${each.message}`;
    try {
      for (const document of new Composer({ merge: true, uniqueKeys: false }).compose(
        tokensOf(part),
        true,
      )) {
        const errors = [...document.errors, ...repeatedKeys(document)].slice(0, ERRORS_MAX);
        problems.push(...explainYamlErrors(part, errors).map(locate));
        if (problems.length >= ERRORS_MAX) return { documents, problems, warnings };
        if (errors.length > 0 || document.contents === null) continue;
        for (const each of explainYamlWarnings(document.warnings)) warnings.push(locate(each));
        aliases.expand(document.contents);
        const value = valueOfDocument(document);
        if (value !== null) documents.push(new YamlDocument(document.contents, value, placeAt));
      }
    } catch (cause) {
      if (!(cause instanceof YamlRefusal)) throw cause;
      return { documents, problems: [...problems, locate(cause)], warnings };
    }
  }
  return { documents, problems, warnings };
}

/** For a file that may have one document at most. */
export function readSingleYaml(text: string, name: string): Yaml {
  const yaml = readYaml(text, name);
  const second = yaml.documents[1];
  if (second === undefined) return yaml;
  const problem = `${second.placeOf([])}: a second document; move its content into the first`;
  return { ...yaml, problems: [...yaml.problems, problem] };
}

/** Stops at the limit of nesting, before the library's recursion can exhaust the stack. */
function* tokensOf(text: string): Generator<CST.Token> {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    // The stack also holds the document and a scalar.
    if (parser.stack.length > NESTING_MAX + 2) {
      throw new YamlRefusal(parser.stack[NESTING_MAX + 1]?.offset ?? 0, TOO_DEEP);
    }
  }
  yield* parser.end();
}

/** The library's own check takes quadratic time. */
function repeatedKeys(document: Document): YAMLParseError[] {
  const errors: YAMLParseError[] = [];
  visit(document, {
    Map(_key, { items }) {
      const seen = new Set<unknown>();
      for (const key of items.map((pair) => pair.key).filter(isScalar)) {
        const [offset = 0] = key.range ?? [];
        if (seen.has(key.value) && errors.length < ERRORS_MAX) {
          const message = "Map keys must be unique; remove one of the two";
          errors.push(new YAMLParseError([offset, offset + 1], "DUPLICATE_KEY", message));
        }
        seen.add(key.value);
      }
    },
  });
  return errors;
}

function valueOfDocument(document: Document): unknown {
  try {
    return document.toJS();
  } catch (cause) {
    throw new YamlRefusal(document.range?.[0] ?? 0, (cause as Error).message);
  }
}
