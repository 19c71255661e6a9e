/** `grapevine policy check`: validates policy files without an agent. */
import type { ReplayedRequest } from "../../agent/policies/preview.ts";
import type { PolicyObject } from "../../core/policy.ts";
import {
  type Call,
  type Definition,
  pathFlag,
  switchFlag,
  usageError,
  valueFlag,
} from "../command.ts";
import { print, warn } from "../output.ts";
import { FILE_FLAGS, readPolicyFiles } from "../policy-files.ts";
import { formatTable } from "../text-table.ts";

/** A replay compares the routing of HTTP requests, and nothing else. */
const REPLAYED_KINDS: readonly string[] = ["HTTPRoute", "GRPCRoute"];

export const command: Definition = {
  summary: "check policy files without applying them",
  details:
    "Needs no agent. Reports each error with file, line and column. --replay asks the agent " +
    "which of its recent requests would be routed differently or find no backend. It judges " +
    "only HTTPRoutes and GRPCRoutes, and names the other kinds in the files; for an AccessPolicy, " +
    "use `grapevine access check`. --require checks your " +
    "organization's rules against the files, or without --file against the running mesh, and " +
    "exits with 1 if one is violated.",
  flags: [
    ...FILE_FLAGS,
    switchFlag("replay", "compare with the agent's recent requests"),
    pathFlag("require", "FILE", "file of requirements to check"),
    valueFlag("namespace", "NAMESPACE", "namespace of objects that do not specify one"),
  ],
  examples: [
    "grapevine policy check -f routes.yaml",
    "grapevine policy check -f routes.yaml --replay",
    "grapevine policy check -f policies/ --require requirements.yaml",
  ],
  async run(call) {
    const required = call.values.one("require");
    if (required !== undefined) return await checkRequired(call, required);
    const { objects, warnings, notices, unenforced } = await readPolicyFiles(call);
    warn(call, warnings);
    if (call.values.has("replay")) return await showReplay(call, objects);
    const count = objects.length === 1 ? "1 object" : `${objects.length} objects`;
    const result = {
      objects: objects.length,
      warnings: [...notices, ...warnings],
      unenforced,
      notReplayed: kindsNotReplayed(objects),
    };
    return print(call, result, () => `${count}, no mistakes\n`);
  },
};

async function checkRequired(call: Call, file: string): Promise<number> {
  const { values } = call;
  if (values.has("replay")) throw usageError("give either --require or --replay");
  if (values.has("namespace") && !values.has("file")) {
    throw usageError("--namespace applies to files; to narrow a requirement, give it `services`");
  }
  const files = values.has("file") ? await readPolicyFiles(call) : undefined;
  warn(call, files?.warnings ?? []);
  const { showRequirements } = await import("../requirements.ts");
  return await showRequirements(call, file, files?.objects);
}

async function showReplay(call: Call, objects: readonly PolicyObject[]): Promise<number> {
  const namespace = call.values.one("namespace");
  const query = namespace === undefined ? "" : (`?${new URLSearchParams({ namespace })}` as const);
  const changed = await call
    .agent()
    .request("POST", `/v1/policies/replay${query}`, { body: { objects } });
  const recent = await call.agent().get("/v1/requests?last=1");
  if (recent.length === 0) warn(call, "this agent has no recent requests, so nothing was compared");
  const notReplayed = kindsNotReplayed(objects);
  // The JSON is an array of requests, which has no place for a remark on the whole.
  if (call.json && notReplayed.length > 0) warn(call, describeNotReplayed(notReplayed));
  return print(call, changed, () => {
    const table = changed.length === 0 ? "" : formatTable(changed, COLUMNS, call.terminal.style);
    if (notReplayed.length === 0) return table || "no recent request would change\n";
    const hasRoutes = objects.some(({ kind }) => REPLAYED_KINDS.includes(String(kind)));
    const ofRoutes = hasRoutes ? "no recent request would be routed differently\n" : "";
    return `${table || ofRoutes}${describeNotReplayed(notReplayed)}\n`;
  });
}

function kindsNotReplayed(objects: readonly PolicyObject[]): readonly string[] {
  const kinds = new Set(objects.map(({ kind }) => String(kind)));
  return [...kinds].filter((kind) => !REPLAYED_KINDS.includes(kind)).sort();
}

function describeNotReplayed(kinds: readonly string[]): string {
  const notice = `not replayed: ${kinds.join(", ")}. Requests may still be refused or fail: --replay judges only ${REPLAYED_KINDS.join(" and ")}.`;
  if (!kinds.includes("AccessPolicy")) return notice;
  return `${notice}\nTo test a caller: grapevine access check -f FILE --from CALLER --to SERVICE GET /`;
}

const COLUMNS = [
  { title: "REQUEST", cell: ({ id }: ReplayedRequest) => id },
  { title: "", cell: ({ method, url }: ReplayedRequest) => `${method} ${url}` },
  { title: "NOW", cell: ({ before }: ReplayedRequest) => before },
  { title: "THEN", cell: ({ after }: ReplayedRequest) => after },
];
