/** `grapevine ca revoke`: revokes certificates that have not expired. */
import { authorityDir, CA_FLAG } from "../authority.ts";
import { type Command, usageError } from "../command.ts";
import { print } from "../output.ts";
import { knownPassphrase } from "../passphrase.ts";

export const command: Command = {
  path: ["ca", "revoke"],
  summary: "revoke the certificates of a stolen or retired identity",
  details:
    "Adds them to the signed list in the authority's directory. The revocation takes effect once " +
    "you pass the list to any agent with `grapevine revoke`.",
  positionals: [],
  flags: [
    CA_FLAG,
    { name: "name", kind: "one", placeholder: "NAME", summary: "revoke all certificates of NAME" },
    {
      name: "serial",
      kind: "one",
      placeholder: "SERIAL",
      summary: "revoke a single certificate, issuer or invite, as `ca list` shows it",
    },
    {
      name: "with-hosts",
      kind: "switch",
      summary: "for an invite: also revoke the hosts that have enrolled with it",
    },
  ],
  examples: ["grapevine ca revoke --ca ./ca --name web-17"],
  async run(call) {
    const { terminal, values } = call;
    const name = values.one("name");
    const serial = values.one("serial");
    const target = name !== undefined ? { name } : serial !== undefined ? { serial } : undefined;
    if (target === undefined || (name !== undefined && serial !== undefined)) {
      throw usageError("give either --name NAME or --serial SERIAL");
    }
    const dir = authorityDir(call);
    const { revokeCertificates } = await import("../../transport/identity/revoke.ts");
    const passphrase = await knownPassphrase(terminal, dir);
    const withHosts = values.has("with-hosts");
    const { path, revoked, alsoRevoked } = revokeCertificates({
      dir,
      passphrase,
      target,
      withHosts,
    });
    const lines = revoked.map(
      ({ name: whose, serial: number }) => `revoked certificate ${number} of ${whose}\n`,
    );
    lines.push(...alsoRevoked.map((what) => `revoked ${what}\n`));
    const next = `now give the list to any agent: grapevine revoke ${path}\n`;
    return print(call, { path, revoked, alsoRevoked }, () => lines.join("") + next);
  },
};
