/** `grapevine store move`: takes a store to another file or database. */
import { moveStore } from "../../transport/actor-store/copy.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { describeCopy, locationOf, progressOf } from "../store.ts";

export const command: Definition = {
  summary: "move a store to another file or database",
  details:
    "Seals FROM, creates TO, copies everything, compares digests, and only then lets hosts use " +
    "TO. Calls fail from the seal on: stop all hosts, and start them with the new store. An " +
    "interrupted move can be run again.",
  positionals: [
    { name: "FROM", required: true, complete: "file" },
    { name: "TO", required: true, complete: "file" },
  ],
  examples: ["grapevine store move actors.db postgres://db.mesh/shop"],
  async run(call) {
    const [from = "", to = ""] = call.positionals.map((given) => locationOf(call, given));
    const copied = await moveStore(from, to, progressOf(call));
    const result = {
      moved: copied !== undefined,
      rows: copied?.rows ?? null,
      digest: copied?.digest ?? null,
    };
    return print(call, result, () =>
      copied === undefined
        ? "the store has been moved already\n"
        : `moved the store (${describeCopy(copied)}); start its hosts with the new location\n`,
    );
  },
};
