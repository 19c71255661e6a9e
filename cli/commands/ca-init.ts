/** `grapevine ca init`: creates the offline certificate authority of a trust domain. */
import { argumentOrAuthorityDir, CA_FLAG } from "../authority.ts";
import { type Definition, valueFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { newPassphrase } from "../passphrase.ts";

export const command: Definition = {
  summary: "create the certificate authority of a new trust domain",
  details:
    "DIR is short for --ca DIR. Anyone who has the directory can certify nodes: keep it offline, " +
    "away from hosts that run an agent. The passphrase is read from GRAPEVINE_CA_PASSPHRASE or " +
    "prompted for; an empty one leaves the key unencrypted.",
  positionals: [{ name: "DIR", required: false, complete: "file" }],
  flags: [
    CA_FLAG,
    valueFlag("trust-domain", "NAME", "trust domain in identities: spiffe://NAME/…", {
      required: true,
    }),
  ],
  examples: [
    "grapevine ca init --trust-domain example.org",
    "grapevine ca init /media/usb/ca --trust-domain example.org",
  ],
  async run(call) {
    const { terminal } = call;
    const dir = argumentOrAuthorityDir(call, "DIR");
    const given = call.positionals[0] ?? call.values.one("ca");
    const flag = given === undefined ? "" : ` --ca ${given}`;
    const trustDomain = call.values.one("trust-domain") ?? "";
    const { createAuthority } = await import("../../transport/identity/authority.ts");
    const passphrase = await newPassphrase(terminal);
    const { id, path } = createAuthority(dir, trustDomain, passphrase);
    const encrypted = passphrase !== undefined;
    if (!encrypted) {
      warn(
        call,
        "the authority's key is not encrypted; set GRAPEVINE_CA_PASSPHRASE to protect it, and keep the directory offline",
      );
    }
    return print(
      call,
      { path, id, trustDomain, encrypted },
      () =>
        `created the authority of ${trustDomain} in ${path}\n` +
        `next: grapevine ca issue${flag} --name NAME --services LIST -o NAME.id\n` +
        "or, so that the key stays on its host, there: grapevine identity request --name NAME -o NAME.req\n",
    );
  },
};
