/** `grapevine join`: joins the agent to a mesh through one of its members. */
import { readSeed } from "../../agent/config/values.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { reading } from "../registration-flags.ts";

/** Longer than the agent's own timeout. */
const JOIN_TIMEOUT_MS = 30_000;

export const command: Definition = {
  summary: "join a mesh through one of its members",
  details: "Returns once a member has answered at this address. The agent rejoins after a restart.",
  positionals: [{ name: "HOST:PORT", required: true }],
  examples: ["grapevine join 10.0.0.1:7946"],
  async run(call) {
    const [text = ""] = call.positionals;
    const address = reading("HOST:PORT", () => readSeed(text));
    const joined = await call
      .agent()
      .request("POST", "/v1/join", { body: { address }, timeoutMs: JOIN_TIMEOUT_MS });
    return print(call, joined, () => `joined ${address}\n`);
  },
};
