/** Recognizes an invite among paths. It loads no cryptography, because every command reads settings. */

/** What editors, terminals and the quoting of variables add. A line break may be written as "\n". */
const NOISE = /\\[rn]|[\s"'`\u200b\u2018\u2019\u201c\u201d]/g;

export function withoutNoise(text: string): string {
  return text.replace(NOISE, "");
}

/** Also true for a damaged invite, which must not appear in a message as if it were a path. */
export function isInviteText(text: string): boolean {
  const word = withoutNoise(text);
  return /^grapevine-invite-\d+\.[\w-]{16}/.test(word) || /[\w-]{256}/.test(word);
}
