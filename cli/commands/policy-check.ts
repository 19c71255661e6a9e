/** `grapevine policy check`: validates policy files without an agent. */
import type { ReplayedRequest } from "../../agent/policies/preview.ts";
import type { PolicyObject } from "../../core/policy.ts";
import type { Call, Command } from "../command.ts";
import { print } from "../output.ts";
import { FILE_FLAGS, readPolicyFiles, warn } from "../policy-files.ts";
import { formatTable } from "../text-table.ts";

export const command: Command = {
  path: ["policy", "check"],
  summary: "check policy files without applying them",
  details:
    "Needs no agent. Reports each error with file, line and column. --replay asks the agent " +
    "which of its recent requests would be routed differently or fail.",
  positionals: [],
  flags: [
    ...FILE_FLAGS,
    { name: "replay", kind: "switch", summary: "compare with the agent's recent requests" },
  ],
  examples: [
    "grapevine policy check -f routes.yaml",
    "grapevine policy check -f routes.yaml --replay",
  ],
  async run(call) {
    const { objects, warnings } = await readPolicyFiles(call);
    for (const warning of warnings) warn(call, warning);
    if (call.values.has("replay")) return await showReplay(call, objects);
    const count = objects.length === 1 ? "1 object" : `${objects.length} objects`;
    return print(call, { objects: objects.length, warnings }, () => `${count}, no mistakes\n`);
  },
};

async function showReplay(call: Call, objects: readonly PolicyObject[]): Promise<number> {
  const answer = await call.agent().request("POST", "/v1/policies/replay", { body: { objects } });
  const changed = answer as readonly ReplayedRequest[];
  return print(call, changed, () => {
    if (changed.length === 0) return "no recent request would change\n";
    return formatTable(changed, COLUMNS, call.terminal.style);
  });
}

const COLUMNS = [
  { title: "REQUEST", cell: ({ id }: ReplayedRequest) => id },
  { title: "", cell: ({ method, url }: ReplayedRequest) => `${method} ${url}` },
  { title: "NOW", cell: ({ before }: ReplayedRequest) => before },
  { title: "THEN", cell: ({ after }: ReplayedRequest) => after },
];
