/** Decodes text files as editors and shells save them, and recognizes what was pasted with them. */

/**
 * Returns the text of a file in UTF-8 or UTF-16, without its byte order mark and with "\n" as the
 * only line ending. Bytes that are invalid in the encoding become U+FFFD.
 */
export function decodeFileText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, "\n");
}

/** Takes the text at a syntax error in YAML or JSON. Undefined if it begins with nothing well known. */
export function explainForeignSyntax(text: string): string | undefined {
  if (/^(?:```|~~~)/.test(text)) {
    return "the line is a Markdown fence; keep only the text between the fences";
  }
  // "/*" alone is a pattern for paths.
  if (/^(?:\/\/|\/\*\*? +\w)/.test(text)) {
    return "comments with // or /* are not valid here; remove them";
  }
  return undefined;
}

/** Without a byte order mark, UTF-16 shows in the zero byte of a first character from ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}
