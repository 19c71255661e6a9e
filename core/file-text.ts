/** Decodes text files as editors and shells save them. */

/**
 * Returns the text of a file in UTF-8 or UTF-16, without its byte order mark and with "\n" as the
 * only line ending. Bytes that are invalid in the encoding become U+FFFD.
 */
export function decodeFileText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, "\n");
}

/** Without a byte order mark, UTF-16 shows in the zero byte of a first character from ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}
