/** The entries of the troubleshooting guide. The build puts them into the page, which loads nothing from elsewhere. */

/** Plain text, with code between backticks. */
export interface Entry {
  readonly meaning: string;
  readonly confirm: string;
  readonly fix: string;
}

const ENTRY = /^### `(\w+)`\n\n([^#].*?)\n\n- \*\*Confirm:\*\* (.*?)\n- \*\*Fix:\*\* (.*)/s;

/** By rule. An entry that lacks one of its three parts is left out. */
export function readEntries(guide: string): Readonly<Record<string, Entry>> {
  const entries: Record<string, Entry> = {};
  for (const section of guide.split(/^(?=#+ )/m)) {
    const [, rule, meaning = "", confirm = "", fix = ""] = ENTRY.exec(section) ?? [];
    if (rule === undefined) continue;
    entries[rule] = { meaning: plain(meaning), confirm: plain(confirm), fix: plain(fix) };
  }
  return entries;
}

/** Agents do not serve the rest of the manual, so a link becomes the name of its page. */
function plain(markdown: string): string {
  return markdown
    .replace(/\[([^\]]+)\]\(([^)]+)\)/g, "$1 (docs/guides/$2)")
    .replace(/\s+/g, " ")
    .trim();
}
