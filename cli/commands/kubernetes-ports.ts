/** `grapevine kubernetes ports`: lists the ports of pods that refuse plaintext. */
import { parseJson } from "../../agent/api/json-body.ts";
import { GENERATED_BYTES_MAX, readStreamText } from "../../agent/config/input-limits.ts";
import { keyOf } from "../../agent/kubernetes/objects.ts";
import {
  invalidPolicies,
  type PortRow,
  portMistakes,
  surveyPorts,
} from "../../agent/kubernetes/port-survey.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { type Definition, switchFlag, usageError } from "../command.ts";
import { print, warn } from "../output.ts";
import { formatTable, type TableColumn } from "../text-table.ts";

const SOURCE = "kubectl get namespaces,pods,services,accesspolicies -A -o json";
const COLUMNS: readonly TableColumn<PortRow>[] = [
  { title: "POD", cell: ({ pod }) => pod },
  { title: "PORT", cell: ({ port }) => port ?? "others" },
  { title: "PLAINTEXT", cell: ({ plaintext }) => plaintext },
  { title: "FROM THE MESH", cell: ({ isReachable }) => (isReachable ? "reachable" : "closed") },
  { title: "SERVICES", cell: ({ services }) => services.join(", ") || "-" },
];

export const command: Definition = {
  summary: "list the ports of pods, and whether AccessPolicies close them to plaintext",
  details:
    "It reads the cluster's objects from standard input, and needs no agent, so it also tells what " +
    "an upgrade will close. It does not see policies that were applied with `grapevine policy apply`, " +
    "or ports on which a pod listens without declaring them; these count as `others`.",
  flags: [switchFlag("unlisted", "show only refused ports that no Service lists")],
  examples: ["grapevine kubernetes ports --unlisted < objects.json"],
  async run(call) {
    const isUnlisted = (row: PortRow) => row.plaintext === "refused" && row.services.length === 0;
    const objects = await readObjects(call.terminal.interactive);
    const leftOut = (key: string) =>
      `AccessPolicy ${key} is invalid and left out; its status says why, and whether a former version is in force`;
    warn(call, [...invalidPolicies(objects).map(keyOf).map(leftOut), ...portMistakes(objects)]);
    const all = surveyPorts(objects);
    const rows = call.values.has("unlisted") ? all.filter(isUnlisted) : all;
    return print(call, rows, () =>
      rows.length === 0 ? "no such ports\n" : formatTable(rows, COLUMNS, call.terminal.style),
    );
  },
};

async function readObjects(isTerminal: boolean): Promise<Parameters<typeof surveyPorts>[0]> {
  const refuse = (why: string) => usageError(`${why}; pipe in the output of: ${SOURCE}`);
  if (isTerminal) throw refuse("standard input is a terminal");
  const list = await readStreamText(process.stdin, GENERATED_BYTES_MAX)
    .then((text) => parseJson(text, "it"))
    .catch((error: Error) => {
      throw refuse(`standard input cannot be read: ${error.message}`);
    });
  const items = isRecord(list) ? list["items"] : undefined;
  const isObject = (item: unknown) => isRecord(item) && isRecord(item["metadata"]);
  if (!Array.isArray(items) || !items.every(isObject)) {
    throw refuse("standard input is not a list of objects");
  }
  for (const kind of ["Namespace", "Pod", "Service"]) {
    if (!items.some((item) => item.kind === kind)) throw refuse(`the list has no ${kind}`);
  }
  return items;
}
