/** `grapevine reload`: reloads the agent's configuration. */
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "reload the agent's configuration",
  examples: ["grapevine reload"],
  async run(call) {
    const reloaded = await call.agent().request("POST", "/v1/reload");
    return print(call, reloaded, () => {
      const { changed, ignored } = reloaded;
      const effect = changed.length === 0 ? "nothing changed" : `changed: ${changed.join(", ")}`;
      const later = ignored.length === 0 ? "" : `\nneeds a restart: ${ignored.join(", ")}`;
      return `${effect}${later}\n`;
    });
  },
};
