/** `grapevine revoke`: distributes a list of revoked certificates. */
import { resolve } from "node:path";
import type { RevocationEffect } from "../../agent/identity/revocation-effects.ts";
import { listNames, plural } from "../../observe/format.ts";
import type { Definition } from "../command.ts";
import { print, warn } from "../output.ts";

const NAMED_MAX = 20;

export const command: Definition = {
  summary: "enforce a list of revoked certificates on all agents",
  details:
    "FILE is the list written by `grapevine ca revoke`. Every agent closes its connections to " +
    "the members on it and refuses new ones. Agents that are cut off receive the list when they " +
    "reconnect. A list only adds to the revocations in force. The command names the members that " +
    "it affects, and warns if there are none.",
  positionals: [{ name: "FILE", required: true, complete: "file" }],
  examples: ["grapevine revoke ./ca/revocations.json"],
  async run(call) {
    const [file = ""] = call.positionals;
    const { readFormerRevocations, readRevocationFile } = await import(
      "../../transport/identity/revoke.ts"
    );
    const path = resolve(call.terminal.folder, file);
    const answers: Answer[] = [];
    for (const list of [...readFormerRevocations(path), readRevocationFile(path)]) {
      const body = { list: Buffer.from(list).toString("base64") };
      answers.push(await call.agent().request("POST", "/v1/revocations", { body }));
    }
    const result = combine(answers);
    warn(call, warningsOf(result));
    return print(call, result, () => describe(result));
  },
};

/** Agents of earlier releases tell only `isNew`. */
type Answer = Pick<RevocationEffect, "isNew"> & Partial<RevocationEffect>;

/** The lists of all roots have the same entries, so the first one has the effect. */
function combine(answers: readonly Answer[]): Answer {
  const { olderAgents } = answers.at(-1) ?? {};
  return {
    ...answers[0],
    ...(olderAgents && { olderAgents }),
    isNew: answers.some(({ isNew }) => isNew),
  };
}

function describe({ isNew, members = [], newlyRevoked = [] }: Answer): string {
  const former = members.filter((name) => !newlyRevoked.includes(name));
  return [
    isNew ? "the list is in force\n" : "this list, or a newer one, is already in force\n",
    newlyRevoked.length === 0 ? "" : `revoked now: ${listNames(newlyRevoked, NAMED_MAX)}\n`,
    former.length === 0 ? "" : `revoked before: ${listNames(former, NAMED_MAX)}\n`,
  ].join("");
}

function warningsOf(answer: Answer): string[] {
  const { isNew, members, newlyRevoked = [], added = 0, unknownNames = [] } = answer;
  const { lacking = 0, validIssuers = [], olderAgents = [] } = answer;
  if (members === undefined) {
    return [
      "this agent's release replaces its list instead of adding to it, and cannot tell whom this one affects",
    ];
  }
  const warnings = unknownNames.map(({ name, similar }) => {
    const hint = similar === null ? "" : `; did you mean ${similar}?`;
    return `no known member is named ${name}, so its revocation affects nobody${hint}`;
  });
  if (added > 0 && newlyRevoked.length === 0 && warnings.length === 0) {
    warnings.push(
      "the new revocations affect no known member; that is right only for a person, an invite, a " +
        "former certificate or a host that is gone",
    );
  }
  if (isNew && lacking > 0) {
    warnings.push(
      `the list lacks ${plural(lacking, "earlier revocation")}, which the mesh keeps in force. If the ` +
        'authority was restored from a backup, run "grapevine identity export --all -o fleet.crt" ' +
        'and "grapevine ca revoke --from fleet.crt", and apply the new list',
    );
  }
  for (const name of validIssuers) {
    warnings.push(
      `${name} is revoked as a host, but its key can still certify others; run "grapevine identity ` +
        `export --all -o fleet.crt" and "grapevine ca revoke --from fleet.crt --name ${name}"`,
    );
  }
  if (olderAgents.length > 0) {
    warnings.push(
      "these agents run a release that enforces only part of the revocations, and so accept " +
        `revoked certificates: ${listNames(olderAgents, NAMED_MAX)}`,
    );
  }
  return warnings;
}
