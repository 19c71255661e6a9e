import { listNames } from "../../observe/format.ts";
import type { Definition } from "../command.ts";
import { print, warn, warnOfUnheard } from "../output.ts";

export const command: Definition = {
  summary: "sign the end of the audit log, and have other agents keep it",
  details:
    "Agents do this every hour. Afterwards, `audit verify` finds any change to the entries so " +
    "far. Exits with 1 if no other agent has stored the head.",
  examples: ["grapevine audit publish"],
  async run(call) {
    const published = await call.agent().request("POST", "/v1/audit/heads", {
      timeoutMs: 60_000,
    });
    const { seq, witnesses, silent, notAsked } = published;
    if (silent.length > 0) warn(call, `not stored by ${listNames(silent)}`);
    warnOfUnheard(call, { notAsked }, "only the others keep the head");
    const keepers = listNames(witnesses) || "no other agent";
    print(call, published, () => `the head at entry ${seq} is kept by ${keepers}\n`);
    return witnesses.length > 0 ? 0 : 1;
  },
};
