/** `grapevine store unseal`: takes back a move. */
import { GrapevineError } from "../../core/errors.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { STORE_FLAG, storeOf } from "../store.ts";

export const command: Definition = {
  summary: "use the source of an abandoned move again",
  details:
    "Only for a move whose target will never be used: whatever hosts have saved in the target is " +
    "missing here. Remove the target first.",
  flags: [STORE_FLAG],
  examples: ["grapevine store unseal --store actors.db"],
  async run(call) {
    await using store = await storeOf(call);
    if (!(await store.run("setStatus", { from: "sealed", to: "active", counterpart: "" }))) {
      throw new GrapevineError("conflict", `${store.name} is not sealed`);
    }
    return print(
      call,
      { store: store.name, id: store.id },
      () => `${store.name} can be used again\n`,
    );
  },
};
