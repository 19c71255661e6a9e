/** `grapevine store erase`: removes all that a store holds for one actor. */
import { randomInt } from "node:crypto";
import { TABLES } from "../../transport/actor-store/columns.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { actorOf, NAMESPACE_FLAG, STORE_FLAG, storeOf } from "../store.ts";
import { printable } from "../text-table.ts";

export const command: Definition = {
  summary: "remove an actor from a store",
  details:
    "Removes its state, collections, reminders, receipts and the messages that wait for it. Its " +
    "hosts may keep running: an active actor cannot bring its state back, and starts anew.",
  positionals: [{ name: "TYPE/KEY", required: true }],
  flags: [STORE_FLAG, NAMESPACE_FLAG],
  examples: ["grapevine store erase cart/ada"],
  async run(call) {
    const actor = actorOf(call);
    await using store = await storeOf(call);
    let found = false;
    for (const table of TABLES) {
      // What is too damaged to be read can still be erased.
      found ||= await store.run("page", { table, ...actor, limit: 1 }).then(
        (rows) => rows.some((row) => !("state" in row) || row.state !== null),
        () => true,
      );
    }
    await store.run("erase", { ...actor, token: randomInt(1, 2 ** 48) });
    const name = printable(`${actor.type}/${actor.key}`);
    return print(call, { ...actor, found }, () =>
      found ? `erased ${name}\n` : `the store held nothing for ${name}\n`,
    );
  },
};
