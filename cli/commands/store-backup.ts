/** `grapevine store backup`: copies a store while its hosts run. */
import { backUpStore } from "../../transport/actor-store/copy.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { describeCopy, locationOf, progressOf, STORE_FLAG } from "../store.ts";

export const command: Definition = {
  summary: "copy a store to a file while it is in use",
  details:
    "The copy shows one moment, for all actors and the messages between them. It is itself an " +
    "SQLite store: hosts can open it, and `store move` takes it to PostgreSQL.",
  positionals: [{ name: "FILE", required: true, complete: "file" }],
  flags: [STORE_FLAG],
  examples: ["grapevine store backup monday.db"],
  async run(call) {
    const file = locationOf(call, call.positionals[0]);
    const copied = await backUpStore(locationOf(call), file, progressOf(call));
    return print(call, { file, ...copied }, () => `wrote ${file} (${describeCopy(copied)})\n`);
  },
};
