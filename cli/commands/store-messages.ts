/** `grapevine store messages`: lists the messages and reminders that have not run yet. */
import { type Definition, switchFlag } from "../command.ts";
import { print } from "../output.ts";
import {
  LIMIT_FLAG,
  messageShape,
  NAMESPACE_FLAG,
  readRows,
  STORE_FLAG,
  selectionOf,
  storeOf,
} from "../store.ts";
import { formatTable } from "../text-table.ts";

export const command: Definition = {
  summary: "list waiting messages and reminders",
  details:
    "Oldest first. A message is parked after 30 failed tries, or 5 that ended its process; `store retry` runs it again.",
  positionals: [{ name: "TYPE[/KEY]", required: false }],
  flags: [
    STORE_FLAG,
    NAMESPACE_FLAG,
    LIMIT_FLAG,
    switchFlag("parked", "show only parked messages"),
  ],
  examples: ["grapevine store messages --parked", "grapevine store messages cart/ada --json"],
  async run(call) {
    const selection = selectionOf(call, call.positionals[0]);
    const query = { table: "messages", ...selection, isParked: call.values.has("parked") } as const;
    await using store = await storeOf(call);
    const messages = await readRows(call, store, query, messageShape);
    return print(call, messages, () =>
      messages.length === 0
        ? "no messages\n"
        : formatTable(
            messages,
            [
              { title: "ID", right: true, cell: ({ id }) => id },
              { title: "ACTOR", cell: ({ type, key }) => `${type}/${key}` },
              { title: "METHOD", cell: ({ method }) => method },
              { title: "REMINDER", cell: ({ reminder }) => reminder ?? "" },
              { title: "DUE", cell: ({ dueAt }) => dueAt ?? { text: "parked", style: "red" } },
              { title: "TRIES", right: true, cell: ({ tries }) => tries || "" },
              { title: "ERROR", cut: true, cell: ({ error }) => error ?? "" },
            ],
            call.terminal.style,
            call.terminal.columns,
          ),
    );
  },
};
