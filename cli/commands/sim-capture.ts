/** `grapevine sim capture`: describes the running mesh in a file that the simulator takes. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import type { PolicyObject } from "../../core/policy.ts";
import { plural } from "../../observe/format.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import { valueAt } from "../../policies/documents/fields.ts";
import { capture, replay } from "../../rehearsal/capture/capture.ts";
import { durationMs } from "../../rehearsal/files/amounts.ts";
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { type Definition, pathFlag, usageError, valueFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import { openRunner } from "../rehearsal/input.ts";
import { printable } from "../text-table.ts";

const LAST = "5m";
const KEY_BYTES = 16;

/** Records name a rule by its place, which a new version of the route may give to another rule. */
function changedRoutes({ profiles }: MeshProfile, policies: readonly PolicyObject[]): string[] {
  const coveredMs = Math.max(0, ...profiles.map(({ firstMs }) => firstMs));
  return policies.flatMap((object) => {
    const ageMs = Date.now() - Date.parse(String(valueAt(object, "status.signature.acceptedAt")));
    if (!String(object["kind"]).endsWith("Route") || !(ageMs < coveredMs)) return [];
    const route = `${object["kind"]} ${valueAt(object, "metadata.name")}`;
    const seconds = Math.floor(ageMs / 1_000);
    return `${route} changed ${seconds} s ago, so earlier calls may count for the wrong rule; capture again with a shorter --last`;
  });
}

export const command: Definition = {
  summary: "describe the running mesh in a file for `sim try`",
  details:
    "Each agent sums up the requests that it remembers; paths and header values stay on its host, " +
    "and those in policies are replaced by pseudonyms. What traffic cannot show, such as a timeout " +
    "that has never fired, is marked as a guess.",
  flags: [
    pathFlag("output", "FILE", "where to write it (default: standard output)", { short: "o" }),
    valueFlag("last", "DURATION", "how far to look back at most", { fallback: LAST }),
  ],
  examples: ["grapevine sim capture -o mesh.yaml", "grapevine sim capture --last 30s"],
  async run(call) {
    const { values, terminal } = call;
    const lastMs = Math.round(durationMs(values.one("last") ?? LAST) ?? 0);
    if (lastMs < 1_000) throw usageError("--last takes a duration from 1s on, such as 30s or 5m");
    const name = values.one("output");
    const path = name === undefined ? undefined : outputFile("mesh file", name, terminal.folder);
    const agent = call.agent();
    const profile = await agent.get(`/v1/mesh/profile?lastMs=${lastMs}`);
    const policies = await agent.get("/v1/policies");
    const captured = capture(profile, policies, `k${randomBytes(KEY_BYTES).toString("hex")}`);
    await using runner = openRunner(call);
    // The traffic cannot be captured again later, so a replay that fails must not cost the file.
    const replayed = await replay(captured, runner).catch((error: Error) => [
      `the file cannot be replayed as it is: ${error.message.replace(/\s+/g, " ")}`,
    ]);
    const misfits = [...changedRoutes(profile, policies), ...replayed];
    // Whoever gets the file must see them, too.
    const text = misfits.map((misfit) => `# Warning: ${misfit}.\n`).join("") + captured.text;
    if (path !== undefined) writing("mesh file", path, () => writeFileSync(path, text));
    else if (!call.json) terminal.out(text);
    const file = readMeshText(text, name ?? "the captured file");
    const warnings = [...captured.notes, ...misfits];
    for (const warning of warnings) warn(call, printable(warning));
    const { hosts, services, guesses } = new Mesh(file);
    const counts = `${plural(hosts.length, "host")}, ${plural(services.size, "service")}`;
    const summary = `wrote ${name}: ${counts}, guesses: ${guesses.length}\n`;
    const result = { mesh: file.spec, policies: file.policies, guesses, warnings };
    return print(call, result, () => (name === undefined ? "" : summary));
  },
};
