/** `grapevine debug bundle`: one file with what a maintainer needs to understand a problem. */

import { writeFileSync } from "node:fs";
import { arch, cpus, platform, release, totalmem } from "node:os";
import { gzipSync } from "node:zlib";
import type { PathOf } from "../../agent/api/contract.ts";
import { VERSION } from "../../agent/version.ts";
import { type Call, type Definition, pathFlag } from "../command.ts";
import { print } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import { Redaction } from "../redact.ts";

const PATHS: readonly PathOf<"GET">[] = [
  "/v1/status",
  "/v1/members",
  "/v1/services",
  "/v1/actors",
  "/v1/forwards",
  "/v1/mesh/overview",
  "/v1/mesh/nodes",
  "/v1/mesh/events",
  "/v1/mesh/timeline",
  "/v1/requests?last=200",
];
const LINES_MAX = 1_000;
/** The agent sends its recent lines without a pause, so the first pause marks their end. */
const PAUSE_MS = 500;

export const command: Definition = {
  summary: "collect what a maintainer needs to understand a problem",
  details:
    "Writes the state of the mesh and recent events, requests and log lines to a compressed JSON " +
    "file. IP addresses are replaced by names, and paths, keys and secrets in requests are left " +
    "out; names of nodes and services remain. Review it before you publish it: zcat FILE.",
  flags: [pathFlag("out", "FILE", "file to write", { example: "grapevine-debug.json.gz" })],
  examples: ["grapevine debug bundle", "grapevine debug bundle --out /tmp/mesh.json.gz"],
  async run(call) {
    const stamp = new Date().toISOString().slice(0, 19).replaceAll(":", "");
    const name = call.values.one("out") ?? `grapevine-debug-${stamp}.json.gz`;
    const file = outputFile("bundle", name, call.terminal.folder);
    const redaction = new Redaction();
    const bundle = {
      createdAt: new Date().toISOString(),
      version: VERSION,
      system: { platform: platform(), release: release(), arch: arch(), node: process.version },
      host: { processors: cpus().length, memoryBytes: totalmem() },
      ...(redaction.of(await collect(call)) as object),
    };
    const bytes = gzipSync(JSON.stringify(bundle, null, 1));
    writing("bundle", name, () => writeFileSync(file, bytes, { mode: 0o600 }));
    return print(call, { file, bytes: bytes.length }, () => `${file}\n`);
  },
};

async function collect(call: Call): Promise<Record<string, unknown>> {
  const agent = call.agent();
  // Without an agent there is nothing to collect: this request fails with the reason.
  await agent.get("/v1/status");
  const answers = await Promise.all(
    PATHS.map(async (path) => {
      const answer = agent.get(path).catch((error: unknown) => ({ error: String(error) }));
      return [path, await answer] as const;
    }),
  );
  return { ...Object.fromEntries(answers), log: await recentLines(call) };
}

async function recentLines(call: Call): Promise<string[]> {
  const stop = new AbortController();
  const lines: string[] = [];
  let timer = setTimeout(() => stop.abort(), PAUSE_MS);
  const path = `/v1/logs?level=info&replay=${LINES_MAX}` as const;
  for await (const line of call.agent().subscribe(path, { signal: stop.signal })) {
    clearTimeout(timer);
    timer = setTimeout(() => stop.abort(), PAUSE_MS);
    if (!line.includes('"component":"access"')) lines.push(line.trimEnd());
    if (lines.length >= LINES_MAX) stop.abort();
  }
  return lines;
}
