/** `grapevine ca rotate`: replaces the root of an authority. */
import { authorityDir, CA_FLAG } from "../authority.ts";
import { type Definition, switchFlag } from "../command.ts";
import { print } from "../output.ts";
import { knownPassphrase } from "../passphrase.ts";

export const command: Definition = {
  summary: "replace the root key of an authority, while the mesh runs",
  details:
    "Creates a new root, and a list of both roots that the old one signs. Renew the fleet, and wait " +
    "until `grapevine status` counts no member under the old root; --finish then signs the list " +
    "that drops it. This is no remedy for a stolen root, whose thief can sign lists as well.",
  flags: [CA_FLAG, switchFlag("finish", "drop the old root")],
  examples: ["grapevine ca rotate", "grapevine ca rotate --finish"],
  async run(call) {
    const { beginRotation, finishRotation } = await import("../../transport/identity/rotation.ts");
    const dir = authorityDir(call);
    const isFinish = call.values.has("finish");
    const passphrase = await knownPassphrase(call.terminal, dir);
    const rotation = (isFinish ? finishRotation : beginRotation)(dir, passphrase);
    const { path, root, former, formerKey } = rotation;
    const { carryOverRevocations } = await import("../../transport/identity/revoke.ts");
    const revocations = (isFinish ? undefined : carryOverRevocations(dir, passphrase)) ?? null;
    const lines = isFinish
      ? [
          `signed the list that drops the root ${former}`,
          "it ends the invites and operators' identities of that root; create or renew them",
          `next, on any agent: grapevine identity install ${path}`,
          `once that has succeeded, destroy the old key: ${formerKey}`,
        ]
      : [
          `created the root ${root}, which signs from now on`,
          "next:",
          `  grapevine identity install ${path}`,
          ...(revocations === null ? [] : [`  grapevine revoke ${revocations}`]),
          "  grapevine identity export --all -o fleet.crt",
          "  grapevine ca renew fleet.crt -o renewed.crt",
          "  grapevine identity install renewed.crt",
          "  grapevine ca rotate --finish",
        ];
    return print(call, { ...rotation, revocations }, () => `${lines.join("\n")}\n`);
  },
};
