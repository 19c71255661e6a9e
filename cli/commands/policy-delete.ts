/** `grapevine policy delete`: deletes policies on all agents. */

import { type Definition, usageError } from "../command.ts";
import { changePolicies, POLICY_FLAGS } from "../policies.ts";
import { FILE_FLAGS, readPolicyFiles } from "../policy-files.ts";
import { readKind } from "../policy-kinds.ts";

export const command: Definition = {
  summary: "delete policies on all agents",
  details: "Objects that do not exist count as deleted.",
  positionals: [{ name: "KIND/NAME", required: false }],
  flags: [...FILE_FLAGS, ...POLICY_FLAGS],
  examples: [
    "grapevine policy delete httproute/orders --namespace shop",
    "grapevine policy delete -f routes.yaml",
  ],
  async run(call) {
    const [named] = call.positionals;
    if (named === undefined)
      return changePolicies(call, (await readPolicyFiles(call, true)).objects, true);
    if (call.values.has("file")) throw usageError("give either KIND/NAME or --file");
    const slash = named.indexOf("/");
    const name = named.slice(slash + 1);
    if (slash < 0 || name === "") throw usageError(`expects KIND/NAME, not "${named}"`);
    const { kind, apiVersion } = readKind(named.slice(0, slash));
    return changePolicies(call, [{ apiVersion, kind, metadata: { name } }], true);
  },
};
