/** Reads docs/guides/applications.md: the snippet of each client, and the ways in which it works. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const DOCUMENT = fileURLToPath(new URL("../../docs/guides/applications.md", import.meta.url));

export const WAYS = ["name", "proxy variable", "grapevine run", "forward"] as const;
export type Way = (typeof WAYS)[number];

export interface Client {
  readonly name: string;
  readonly language: string;
  readonly code: string;
  /** "yes" or "no", as in the table. */
  readonly promised: Readonly<Record<Way, string>>;
}

export function readClients(text = readFileSync(DOCUMENT, "utf8")): readonly Client[] {
  const rows = [...text.matchAll(/^\| \[([^\]]+)\]\(#[^)]+\) \| (.+) \|$/gm)];
  return rows.map(([, name = "", cells = ""]) => {
    const section = text.split(`\n### ${name}\n`)[1]?.split("\n#")[0] ?? "";
    const [, language = "", code = ""] = /^```(\w+)\n(.+?)^```$/ms.exec(section) ?? [];
    if (code === "") throw new Error(`${DOCUMENT} has no snippet for ${name}`);
    const said = cells.split(" | ");
    const promised = Object.fromEntries(WAYS.map((way, at) => [way, said[at]]));
    return { name, language, code, promised: promised as Record<Way, string> };
  });
}
