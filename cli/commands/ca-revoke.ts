/** `grapevine ca revoke`: revokes certificates that have not expired. */
import { resolve } from "node:path";
import { authorityDir, CA_FLAG } from "../authority.ts";
import { catchUpWith } from "../catch-up.ts";
import {
  type Call,
  type Definition,
  pathFlag,
  switchFlag,
  usageError,
  valueFlag,
} from "../command.ts";
import { print } from "../output.ts";
import { knownPassphrase } from "../passphrase.ts";

export const command: Definition = {
  summary: "revoke the certificates of a stolen or retired identity",
  details:
    "Adds them to the signed list in the authority's directory. The revocation takes effect once " +
    "you pass the list to any agent with `grapevine revoke`.",
  flags: [
    CA_FLAG,
    valueFlag("name", "NAME", "revoke all certificates of NAME"),
    valueFlag(
      "serial",
      "SERIAL",
      "revoke a single certificate, issuer or invite, as `ca list` shows it",
    ),
    switchFlag("with-hosts", "for an invite: also revoke the hosts that have enrolled with it"),
    pathFlag(
      "from",
      "FILE",
      "after a restore: first record this export of the mesh, or this invite",
    ),
  ],
  examples: ["grapevine ca revoke --ca ./ca --name web-17", "grapevine ca revoke --from fleet.crt"],
  async run(call) {
    const { terminal, values } = call;
    const name = values.one("name");
    const serial = values.one("serial");
    const target = name !== undefined ? { name } : serial !== undefined ? { serial } : undefined;
    const from = values.one("from");
    if ((target ?? from) === undefined || (name !== undefined && serial !== undefined)) {
      throw usageError("give either --name NAME or --serial SERIAL");
    }
    const dir = authorityDir(call);
    const { revokeCertificates } = await import("../../transport/identity/revoke.ts");
    const passphrase = await knownPassphrase(terminal, dir);
    if (from !== undefined) await learnFrom(call, resolve(terminal.folder, from), dir, passphrase);
    if (target === undefined) return await signAgain(call, dir, passphrase);
    const withHosts = values.has("with-hosts");
    const result = revokeCertificates({ dir, passphrase, target, withHosts });
    const { path, revoked, alsoRevoked, isKnown } = result;
    const lines = revoked.map(
      ({ name: whose, serial: number }) => `revoked certificate ${number} of ${whose}\n`,
    );
    lines.push(...alsoRevoked.map((what) => `revoked ${what}\n`));
    if (!isKnown) {
      lines.push(`only the mesh knows whether a host is named ${name}; the next command says so\n`);
    }
    return print(call, result, () => lines.join("") + nextStep(path));
  },
};

async function learnFrom(
  call: Call,
  path: string,
  dir: string,
  passphrase: string | undefined,
): Promise<void> {
  const { kindOf, readSecretFile } = await import("../../transport/identity/files.ts");
  if (
    kindOf(readSecretFile(path, 'write it with "grapevine identity export --all"').bytes) ===
    undefined
  ) {
    const { recordInvite } = await import("../../transport/identity/catch-up.ts");
    const { loadInvite } = await import("../../transport/identity/invite-text.ts");
    recordInvite(dir, loadInvite(path));
  } else {
    const { readCertificateFile } = await import("../../transport/identity/certificate-file.ts");
    await catchUpWith(call, dir, passphrase, readCertificateFile(path));
  }
}

/** The new list has the highest number, so that agents of earlier releases take it. */
async function signAgain(call: Call, dir: string, passphrase: string | undefined): Promise<number> {
  const { carryOverRevocations } = await import("../../transport/identity/revoke.ts");
  const path = carryOverRevocations(dir, passphrase) ?? null;
  return print(call, { path, revoked: [], alsoRevoked: [] }, () =>
    path === null ? "nothing is revoked\n" : `signed a list of all revocations\n${nextStep(path)}`,
  );
}

function nextStep(path: string): string {
  return `now give the list to any agent: grapevine revoke ${path}\n`;
}
