/** `grapevine revoke`: distributes a list of revoked certificates. */
import { resolve } from "node:path";
import type { Command } from "../command.ts";
import { print } from "../output.ts";

export const command: Command = {
  path: ["revoke"],
  summary: "enforce a list of revoked certificates on all agents",
  details:
    "FILE is the list written by `grapevine ca revoke`. Every agent closes its connections to " +
    "the members on it and refuses new ones. Agents that are cut off receive the list when they " +
    "reconnect.",
  positionals: [{ name: "FILE", required: true, complete: "file" }],
  flags: [],
  examples: ["grapevine revoke ./ca/revocations.json"],
  async run(call) {
    const [file = ""] = call.positionals;
    const { readFormerRevocations, readRevocationFile } = await import(
      "../../transport/identity/revoke.ts"
    );
    const path = resolve(call.terminal.folder, file);
    const result = { isNew: false };
    for (const list of [...readFormerRevocations(path), readRevocationFile(path)]) {
      const body = { list: Buffer.from(list).toString("base64") };
      const answer = await call.agent().request("POST", "/v1/revocations", { body });
      result.isNew ||= (answer as typeof result).isNew;
    }
    return print(call, result, () =>
      result.isNew ? "the list is in force\n" : "this list, or a newer one, is already in force\n",
    );
  },
};
