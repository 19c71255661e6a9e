/** `grapevine sim replay`: turns a trace into an HTML page. */
import { writeFileSync } from "node:fs";
import { TOO_DEEP } from "../../agent/config/input-limits.ts";
import { outlineJson } from "../../agent/config/json-stream.ts";
import { GrapevineError } from "../../core/errors.ts";
import { assemblePage } from "../../lab/replay/replay-page.ts";
import { replayData } from "../../sim/replay.ts";
import { type Definition, pathFlag } from "../command.ts";
import { outputFile, writing } from "../output-file.ts";
import { readSimFile } from "../plan-flags.ts";

export const command: Definition = {
  summary: "create an HTML page that replays a trace",
  details:
    "The page is a single self-contained file. It has a timeline of the whole run and shows " +
    "nodes, links and faults, each node's view of the others, the owner of each key, and " +
    "messages as a Lamport diagram.",
  positionals: [{ name: "TRACE", required: true, complete: "file" }],
  flags: [pathFlag("out", "FILE.html", "file to write", { short: "o", required: true })],
  examples: ["grapevine sim run --seed 7 --trace t && grapevine sim replay t -o t.html"],
  async run({ terminal, json, positionals, values }) {
    const source = positionals[0] as string;
    const file = values.one("out") as string;
    const path = outputFile("page", file, terminal.folder);
    const data = replayData(readTrace(source, terminal.folder));
    if (data === undefined) {
      throw new GrapevineError(
        "invalid_argument",
        `${source} is not a trace; create one with "grapevine sim run --trace ${source}"`,
      );
    }
    writing("page", file, () => writeFileSync(path, assemblePage(data)));
    terminal.out(json ? `${JSON.stringify({ page: file })}\n` : `wrote ${file}\n`);
    return 0;
  },
};

function readTrace(source: string, folder: string): readonly string[] {
  const lines = readSimFile("trace", source, folder).split("\n");
  for (const [at, line] of lines.entries()) {
    const offset = outlineJson(line)?.tooDeepAt;
    if (offset === undefined) continue;
    throw new GrapevineError("invalid_argument", `${source}:${at + 1}:${offset + 1}: ${TOO_DEEP}`);
  }
  return lines;
}
