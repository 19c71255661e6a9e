/** `grapevine actors`: actor types, their hosts, and how many actors are active on this host. */
import type { ActorTypeShape } from "../../agent/api/shapes.ts";
import type { Definition } from "../command.ts";
import { formatAge, stateCell } from "../format.ts";
import { print } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { formatTable } from "../text-table.ts";

export const command: Definition = {
  summary: "list actor types and the processes that host them",
  details:
    "ACTIVE is the number of active actors; it is known only for processes attached to this agent.",
  examples: ["grapevine actors", "grapevine actors --json"],
  async run(call) {
    const types = await call.agent().get("/v1/actors");
    return print(call, types, () => list(types, call.terminal.style));
  },
};

function list(types: readonly ActorTypeShape[], style: Terminal["style"]): string {
  if (types.length === 0) {
    return "no actors; host some with connect({ actors: [...] }), see docs/guides/actors.md\n";
  }
  const rows = types.flatMap(({ type, hosts }) => hosts.map((host) => ({ type, ...host })));
  return formatTable(
    rows,
    [
      { title: "TYPE", cell: ({ type }) => type },
      { title: "HOST", cell: ({ instance }) => instance },
      { title: "AGENT", cell: ({ agent }) => agent },
      { title: "WHERE", cell: ({ address }) => address },
      {
        title: "ACTIVE",
        right: true,
        cell: ({ activations }) => (activations === null ? "-" : activations),
      },
      {
        title: "BREAKER",
        cell: ({ breaker, conflict }) => stateCell(conflict ? "conflict" : breaker),
      },
      { title: "AGE", right: true, cell: ({ ageMs }) => formatAge(ageMs) },
    ],
    style,
  );
}
