/** `grapevine capture list`: lists the containers or pods whose calls are captured. */
import type { CaptureReport, NamespaceState } from "../../agent/capture/wanted.ts";
import type { Call, Definition } from "../command.ts";
import { print } from "../output.ts";
import { formatTable, printable, type TableColumn } from "../text-table.ts";

const COLUMNS: readonly TableColumn<NamespaceState>[] = [
  { title: "NAME", cell: ({ name }) => name },
  { title: "WORKLOAD", cell: ({ workload }) => workload || "-" },
  { title: "STATE", cell: ({ state }) => state },
  { title: "PROBLEM", cell: ({ problem }) => problem },
];

export const command: Definition = {
  summary: "list the containers or pods whose calls this agent captures",
  details:
    "The calls of one that is `waiting` are held until its problem is solved. Those of one that has " +
    "`failed` bypass the mesh. One that is `excluded` has opted out, and is only guarded.",
  examples: ["grapevine capture list", "grapevine capture list --json"],
  async run(call) {
    const report = await call.agent().get("/v1/capture");
    return print(call, report, () => describe(report, call));
  },
};

function describe({ source, problem, namespaces }: CaptureReport, { terminal }: Call): string {
  if (source === "off") return "this agent captures nothing; start it with --capture\n";
  const warning = problem === "" ? "" : `${printable(problem)}\n`;
  if (namespaces.length === 0) {
    const label =
      source === "kubernetes"
        ? "a namespace with grapevine.dev/mesh"
        : "a container with grapevine.dev/workload";
    return warning || `nothing is captured; label ${label}\n`;
  }
  const sorted = namespaces.toSorted((one, other) => (one.name < other.name ? -1 : 1));
  return warning + formatTable(sorted, COLUMNS, terminal.style);
}
