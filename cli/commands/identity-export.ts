/** `grapevine identity export`: writes the certificates that are in use, for their renewal. */

import { outputFlag } from "../authority.ts";
import { type Definition, switchFlag } from "../command.ts";
import { print } from "../output.ts";
import { outputFile } from "../output-file.ts";

export const command: Definition = {
  summary: "write the certificate of this agent, or of all members, to a file",
  details:
    "The file is for `grapevine ca renew` and `grapevine ca inspect`. It contains no private key.",
  flags: [
    switchFlag("all", "all members, including those that are away"),
    outputFlag("file to write"),
  ],
  examples: ["grapevine identity export --all -o fleet.crt"],
  async run(call) {
    const { terminal, values } = call;
    const { refuseOverwriting, writeCertificateFile } = await import(
      "../../transport/identity/certificate-file.ts"
    );
    const output = values.one("output") ?? "";
    const path = outputFile("certificates", output, terminal.folder);
    refuseOverwriting(path, "certificates");
    const exported = await call
      .agent()
      .get(`/v1/certificates?of=${values.has("all") ? "all" : "self"}`);
    const decoded = (texts: readonly string[]) => texts.map((text) => Buffer.from(text, "base64"));
    const certificates = decoded(exported.certificates);
    writeCertificateFile(path, {
      ...exported,
      histories: decoded(exported.histories),
      certificates,
      revocations: decoded(exported.revocations ?? []),
    });
    const count = certificates.length;
    return print(
      call,
      { path, certificates: count },
      () =>
        `exported ${count} ${count === 1 ? "certificate" : "certificates"}\n` +
        `next, at the authority: grapevine ca renew ${output} -o renewed.crt\n`,
    );
  },
};
