/** `grapevine store init`: creates a store for durable actors. */
import { newStore, openStore } from "../../transport/actor-store/open.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { locationOf, STORE_FLAG } from "../store.ts";

export const command: Definition = {
  summary: "create a store for durable actors",
  details:
    "Creates an SQLite file, or the schema grapevine in an existing PostgreSQL database. A store " +
    "that exists is left as it is. Run it once, not at each start: a lost volume would otherwise " +
    "go unnoticed, and actors would start empty.",
  flags: [STORE_FLAG],
  examples: ["grapevine store init", "grapevine store init --store postgres://db.mesh/shop"],
  async run(call) {
    const fresh = newStore();
    await using store = await openStore(locationOf(call), fresh);
    for (const { message } of await store.checkServing())
      call.terminal.err(`warning: ${message}\n`);
    await store.awaitStandby();
    const { name, id } = store;
    const created = id === fresh.id;
    return print(call, { store: name, id, created }, () =>
      created ? `created the store ${id} at ${name}\n` : `${name} holds the store ${id} already\n`,
    );
  },
};
