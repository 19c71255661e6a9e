/** Takes apart JSON values that follow each other, as `jq` and JSON Lines write them. */

/**
 * Returns the offset of each value. Undefined unless the text consists of several objects or arrays
 * with only white space between them. The parser finds what is wrong inside them.
 */
export function splitJsonStream(text: string): readonly number[] | undefined {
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
    } else if (depth === 0) {
      if (character.trim() !== "") return undefined;
    } else if (character === "}" || character === "]") depth -= 1;
    else isInString = character === '"';
  }
  return starts.length > 1 ? starts : undefined;
}
