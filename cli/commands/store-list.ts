/** `grapevine store list`: lists the actors that have saved state. */
import type { ActorRow } from "../../core/actors/store/contract.ts";
import { type Definition, usageError, valueFlag } from "../command.ts";
import { print } from "../output.ts";
import {
  LIMIT_FLAG,
  NAMESPACE_FLAG,
  readRows,
  STORE_FLAG,
  selectionOf,
  storeOf,
} from "../store.ts";
import { formatTable } from "../text-table.ts";

export const command: Definition = {
  summary: "list the actors in a store",
  details: "Lists the actors that have saved state, by type and key.",
  positionals: [{ name: "TYPE", required: false }],
  flags: [
    STORE_FLAG,
    NAMESPACE_FLAG,
    LIMIT_FLAG,
    valueFlag("after", "KEY", "continue after this key of TYPE"),
  ],
  examples: ["grapevine store list", "grapevine store list cart --after ada --limit 1000"],
  async run(call) {
    const selection = selectionOf(call, call.positionals[0]);
    const [type, key] = [selection.type, call.values.one("after")];
    if (key !== undefined && type === undefined) throw usageError("--after needs an actor type");
    const after = type === undefined || key === undefined ? undefined : { type, key };
    await using store = await storeOf(call);
    const actors = await readRows(call, store, { table: "actors", ...selection, after }, (row) => {
      const { type, key, version, state } = row as ActorRow;
      return state === null ? undefined : { type, key, version, bytes: state.length };
    });
    return print(call, actors, () =>
      actors.length === 0
        ? "no actors\n"
        : formatTable(
            actors,
            [
              { title: "TYPE", cell: ({ type }) => type },
              { title: "KEY", cell: ({ key }) => key },
              { title: "VERSION", right: true, cell: ({ version }) => version },
              { title: "BYTES", right: true, cell: ({ bytes }) => bytes },
            ],
            call.terminal.style,
          ),
    );
  },
};
