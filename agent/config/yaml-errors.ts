/**
 * Names the cause of a YAML syntax error where the parser only sees its consequences: characters that look
 * like spaces, but are none, and the syntax of other languages.
 */
import { explainForeignSyntax } from "../../core/file-text.ts";

export interface YamlError {
  readonly offset: number;
  readonly message: string;
}

const TAB_INDENT = /^ *\t/m;
/** All other spaces of Unicode, and those without a width. */
const FALSE_SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000]/;

/** "" if the text of a file can be what its author wrote. */
export function problemOfEncoding(text: string): string {
  return text.includes("\0") ? "is not encoded in UTF-8 or UTF-16; save it again as UTF-8" : "";
}

/**
 * The errors that the parser has found in one document of `text`. If the lines of one show its cause,
 * only causes are returned, since they upset the parser for the rest of the document.
 */
export function explainYamlErrors(
  text: string,
  errors: readonly { readonly message: string; readonly pos: readonly [number, number] }[],
): readonly YamlError[] {
  const found = new Map<string, YamlError>();
  const causes = new Map<string, YamlError>();
  for (const { message, pos } of errors) {
    const start = pos[0] === 0 ? 0 : text.lastIndexOf("\n", pos[0] - 1) + 1;
    const end = text.indexOf("\n", pos[1]);
    const lines = text.slice(start, end < 0 ? text.length : end);
    const foreign = foreignSyntaxIn(lines, start);
    if (foreign !== undefined) return [foreign];
    const cause = causeIn(lines, start);
    const error = cause ?? { offset: pos[0], message };
    (cause === undefined ? found : causes).set(`${error.offset} ${error.message}`, error);
  }
  return [...(causes.size > 0 ? causes : found).values()];
}

function foreignSyntaxIn(lines: string, start: number): YamlError | undefined {
  for (const { 0: line, index } of lines.matchAll(/\S.*/g)) {
    const message = explainForeignSyntax(line);
    if (message !== undefined) return { offset: start + index, message };
  }
  return undefined;
}

function causeIn(lines: string, start: number): YamlError | undefined {
  const tab = TAB_INDENT.exec(lines);
  if (tab !== null) {
    const message = "the line is indented with a tab; YAML permits only spaces there";
    return { offset: start + tab.index, message };
  }
  const space = FALSE_SPACE.exec(lines);
  if (space === null) return undefined;
  const code = (space[0].codePointAt(0) as number).toString(16).toUpperCase().padStart(4, "0");
  const message = `the character U+${code} only looks like a space; replace it with one`;
  return { offset: start + space.index, message };
}

/** What the parser accepts, but reads otherwise than its author meant: above all, tags that it drops. */
export function explainYamlWarnings(
  warnings: readonly {
    readonly code: string;
    readonly message: string;
    readonly pos: readonly [number, number];
  }[],
): readonly YamlError[] {
  return warnings.map(({ code, message, pos: [offset] }) => {
    const tag =
      code === "TAG_RESOLVE_FAILED" ? /^Unresolved tag: (.*)/.exec(message)?.[1] : undefined;
    if (tag === undefined) return { offset, message };
    return {
      offset,
      message: `the tag ${tag} is unknown and has no effect, so what follows it is taken literally; remove it, or put the value in its place`,
    };
  });
}
