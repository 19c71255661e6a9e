/** `grapevine version`. */
import { VERSION } from "../../agent/version.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "print the version",
  examples: ["grapevine version"],
  async run(call) {
    const { node } = process.versions;
    const platform = `${process.platform}-${process.arch}`;
    return print(
      call,
      { version: VERSION, node, platform },
      () => `grapevine ${VERSION} (Node ${node}, ${platform})\n`,
    );
  },
};
