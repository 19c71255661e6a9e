/** `grapevine access default-deny`: closes a namespace to all callers that no policy admits. */
import { type Definition, switchFlag } from "../command.ts";
import { changePolicies, POLICY_FLAGS } from "../policies.ts";

export const command: Definition = {
  summary: "refuse calls to a namespace that no policy admits",
  details:
    "Applies an AccessPolicy without rules, named default-deny. With --dry-run, agents only " +
    "count and log what would be refused. To undo it, run `grapevine policy delete " +
    "accesspolicy/default-deny`.",
  positionals: [{ name: "NAMESPACE", required: true }],
  flags: [
    switchFlag("dry-run", "only count and log what would be refused"),
    ...POLICY_FLAGS.filter(({ name }) => name !== "namespace"),
  ],
  examples: ["grapevine access default-deny shop --dry-run", "grapevine access default-deny shop"],
  run(call) {
    const [namespace = ""] = call.positionals;
    const policy = {
      apiVersion: "grapevine.dev/v1",
      kind: "AccessPolicy",
      metadata: { name: "default-deny", namespace },
      spec: { dryRun: call.values.has("dry-run") },
    };
    return changePolicies(call, [policy], false);
  },
};
