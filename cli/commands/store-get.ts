/** `grapevine store get`: shows what a store holds for one actor. */
import type { ActorRow, EntryRow } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import {
  actorOf,
  jsonOf,
  LIMIT_FLAG,
  messageShape,
  NAMESPACE_FLAG,
  readRows,
  STORE_FLAG,
  storeOf,
} from "../store.ts";

export const command: Definition = {
  summary: "show the saved state of an actor",
  details:
    "Prints the state, the entries of its collections, and its messages and reminders as JSON.",
  positionals: [{ name: "TYPE/KEY", required: true }],
  flags: [STORE_FLAG, NAMESPACE_FLAG, LIMIT_FLAG],
  examples: ["grapevine store get cart/ada"],
  async run(call) {
    const actor = actorOf(call);
    await using store = await storeOf(call);
    const [row] = (await store.run("page", { table: "actors", ...actor, limit: 1 })) as ActorRow[];
    const entries = await readRows(call, store, { table: "entries", ...actor }, (entry) => {
      const { collection, id, value } = entry as EntryRow;
      return { collection, key: Buffer.from(id).toString(), value: jsonOf(value) };
    });
    const messages = await readRows(call, store, { table: "messages", ...actor }, messageShape);
    if (!row?.state && messages.length === 0) {
      const what = `${store.name} holds nothing for ${actor.type}/${actor.key}`;
      throw new GrapevineError("not_found", `${what}; \`grapevine store list\` shows its actors`);
    }
    const [version, state] = row?.state ? [row.version, jsonOf(row.state)] : [null, null];
    const found = { ...actor, version, state, entries, messages };
    return print(call, found, () => `${JSON.stringify(found, null, 2)}\n`);
  },
};
