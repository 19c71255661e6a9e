/** `grapevine ca invite`: creates an invite, with which hosts enrol at an issuer. */
import { existsSync } from "node:fs";
import { readSeed } from "../../agent/config/values.ts";
import { wouldOverwrite } from "../../core/errors.ts";
import {
  authorityDir,
  CA_FLAG,
  GRANT_FLAGS,
  isoDate,
  outputFlag,
  readGrant,
  readTtl,
  ttlFlag,
} from "../authority.ts";
import { type Definition, repeatedFlag, switchFlag, usageError, valueFlag } from "../command.ts";
import { print } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import { knownPassphrase } from "../passphrase.ts";
import { reading } from "../registration-flags.ts";
import { rightsRows } from "../rights.ts";
import { columns } from "../text-table.ts";

export const command: Definition = {
  summary: "create an invite, with which a new host joins unattended",
  details:
    "The invite is all that a host needs: `grapevine agent --invite FILE`, or its text in " +
    "GRAPEVINE_INVITE. It is a secret, like a password. It admits one host, or with --reusable any " +
    "number until it expires or is revoked. An issuer must be running; see `grapevine ca sign --issuer`.",
  flags: [
    CA_FLAG,
    valueFlag("name", "NAME", "name of the host, or a pattern with *", {
      required: true,
      example: "web-*",
    }),
    repeatedFlag("join", "HOST[:PORT]", "member that the host asks first; may be repeated", {
      required: true,
    }),
    ...GRANT_FLAGS,
    switchFlag("reusable", "admit any number of hosts, at any issuer"),
    valueFlag(
      "issuer",
      "NAME",
      "the one issuer that accepts a single-use invite; by default, the first",
    ),
    ttlFlag("how long it can be used: 24h by default, 30d with --reusable"),
    outputFlag("file to write (mode 0600)"),
  ],
  examples: [
    "grapevine ca invite --name db-1 --services shop/db --join 10.0.0.1 -o db-1.invite",
    "grapevine ca invite --name 'web-*' --services shop/web --join 10.0.0.1 --reusable -o web.invite",
  ],
  async run(call) {
    const { terminal, values } = call;
    const isReusable = values.has("reusable");
    if (isReusable && values.has("issuer"))
      throw usageError("a --reusable invite works at any issuer; omit --issuer");
    const subject = { ...readGrant(call), name: values.one("name") ?? "" };
    const addresses = values
      .many("join")
      .flatMap((list) => list.split(","))
      .map((seed) => reading("join", () => readSeed(seed.trim())));
    const output = values.one("output") ?? "";
    const path = outputFile("invite", output, terminal.folder);
    if (existsSync(path)) throw wouldOverwrite(path);
    const { createInvite } = await import("../../transport/identity/invite.ts");
    const { writeSecretFile } = await import("../../transport/identity/files.ts");
    const dir = authorityDir(call);
    const passphrase = await knownPassphrase(terminal, dir);
    const request = {
      dir,
      passphrase,
      subject,
      addresses,
      isReusable,
      issuer: values.one("issuer"),
    };
    const { text, serial, notAfter, rights, issuers } = createInvite({
      ...request,
      ttlMs: readTtl(call),
    });
    writing("invite", output, () => writeSecretFile(path, text, true));
    const { name, region } = subject;
    const until = isoDate(notAfter);
    const rows = [
      ["serial", serial],
      ["accepted by", issuers.join(", ")],
      ...(region === "" ? [] : [["region", region]]),
      ...rightsRows(rights),
    ];
    return print(
      call,
      { path, name, serial, notAfter: until, isReusable, issuers, region, rights },
      () =>
        `created a ${isReusable ? "reusable" : "single-use"} invite for ${name}, valid until ${until}\n` +
        `${columns(rows, 140)}\nnext, on the new host: grapevine agent --invite ${output}\n`,
    );
  },
};
