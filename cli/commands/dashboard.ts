/** `grapevine dashboard`: prints a link that opens the dashboard with all its views. */
import { GrapevineError } from "../../core/errors.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "print a link to the dashboard",
  details:
    "Anyone who can reach the agent's admin address can open the dashboard. Individual requests " +
    "are shown only in a browser that has opened this link, which works once and expires after a " +
    "minute.",
  examples: ["grapevine dashboard"],
  async run(call) {
    const { address, link } = await call.agent().request("POST", "/v1/dashboard/link");
    if (link === "") {
      throw new GrapevineError(
        "not_found",
        "the agent has no admin address; start it with --admin HOST:PORT",
      );
    }
    print(call, { address, link }, () => `${link}\n`);
    return 0;
  },
};
