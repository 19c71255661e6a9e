/** `grapevine store retry`: runs failed messages again. */
import { GrapevineError } from "../../core/errors.ts";
import { type Definition, switchFlag, usageError } from "../command.ts";
import { print } from "../output.ts";
import { STORE_FLAG, storeOf, wholeNumber } from "../store.ts";

export const command: Definition = {
  summary: "run failed messages again",
  details: "Makes a message that has failed due at once, and gives it 30 new tries.",
  positionals: [{ name: "ID", required: false }],
  flags: [STORE_FLAG, switchFlag("parked", "retry all parked messages")],
  examples: ["grapevine store retry 4711", "grapevine store retry --parked"],
  async run(call) {
    const [text] = call.positionals;
    if ((text === undefined) !== call.values.has("parked")) {
      throw usageError("give either the id of a message or --parked");
    }
    const id = text === undefined ? null : wholeNumber("the id of a message", text);
    await using store = await storeOf(call);
    const retried = await store.run("retry", id);
    if (id !== null && retried === 0) {
      const remedy = "`grapevine store messages` lists them";
      throw new GrapevineError("not_found", `no failed message has the id ${id}; ${remedy}`);
    }
    return print(
      call,
      { retried },
      () => `${retried} ${retried === 1 ? "message is" : "messages are"} due again\n`,
    );
  },
};
