/** `grapevine policy apply`: applies policies on all agents. */

import type { Definition } from "../command.ts";
import { changePolicies, POLICY_FLAGS } from "../policies.ts";
import { FILE_FLAGS, readPolicyFiles } from "../policy-files.ts";

export const command: Definition = {
  summary: "apply routes and other policies on all agents",
  details:
    "Accepts Gateway API objects. If one is invalid, none is applied. References to " +
    "services that do not exist yet are accepted, with a warning.",
  flags: [...FILE_FLAGS, ...POLICY_FLAGS],
  examples: ["grapevine policy apply -f routes.yaml", "grapevine policy apply -f policies/"],
  run: async (call) => changePolicies(call, (await readPolicyFiles(call)).objects, false),
};
