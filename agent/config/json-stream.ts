/** Finds the structure of JSON text without parsing it. The parser finds what is wrong inside. */
import { NESTING_MAX } from "./input-limits.ts";

interface Outline {
  /** The offset of each object or array; `jq` and JSON Lines write several after one another. */
  readonly starts: readonly number[];
  /** The offset of the first bracket that nests too deeply. */
  readonly tooDeepAt?: number;
}

/** Undefined unless the text consists of objects or arrays with only white space between them. */
export function outlineJson(text: string): Outline | undefined {
  const starts: number[] = [];
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at += 1) {
    const character = text.charAt(at);
    if (isInString) {
      if (character === "\\") at += 1;
      else isInString = character !== '"';
    } else if (character === "{" || character === "[") {
      if (depth === 0) starts.push(at);
      depth += 1;
      if (depth > NESTING_MAX) return { starts, tooDeepAt: at };
    } else if (depth === 0) {
      if (character.trim() !== "") return undefined;
    } else if (character === "}" || character === "]") depth -= 1;
    else isInString = character === '"';
  }
  return { starts };
}
