/** `grapevine ca renew`: renews the certificates of a whole fleet. */
import { resolve } from "node:path";
import type { RenewalRow } from "../../transport/identity/renew-fleet.ts";
import { authorityDir, CA_FLAG, isoDate, outputFlag, readTtl, ttlFlag } from "../authority.ts";
import { catchUpWith } from "../catch-up.ts";
import { type Definition, repeatedFlag, usageError } from "../command.ts";
import { print, warn } from "../output.ts";
import { outputFile } from "../output-file.ts";
import { knownPassphrase } from "../passphrase.ts";
import { formatTable, type TableColumn } from "../text-table.ts";

const COLUMNS: readonly TableColumn<RenewalRow>[] = [
  { title: "NAME", cell: ({ name }) => name },
  { title: "KIND", cell: ({ kind }) => kind },
  { title: "RESULT", cell: ({ result }) => result },
  { title: "VALID UNTIL", cell: ({ notAfter }) => (notAfter === null ? "" : isoDate(notAfter)) },
  { title: "WHY", cell: ({ why }) => why },
];

export const command: Definition = {
  summary: "renew the certificates of many hosts, without their keys",
  details:
    "FILE is written by `grapevine identity export --all`. Each certificate keeps its name, rights " +
    "and lifetime, and gets the newest root. Those that this authority has not signed, or has " +
    "revoked, are skipped; the exit code is 1 if that leaves none.",
  positionals: [{ name: "FILE", required: false, complete: "file" }],
  flags: [
    CA_FLAG,
    repeatedFlag("name", "NAME", "also renew a host that FILE lacks; may be repeated"),
    ttlFlag("validity period; by default, each certificate's own"),
    outputFlag("file to write, for `grapevine identity install`"),
  ],
  examples: [
    "grapevine ca renew fleet.crt -o renewed.crt",
    "grapevine ca renew --name web-17 -o web-17.crt",
  ],
  async run(call) {
    const { terminal, values } = call;
    const [given] = call.positionals;
    const names = values.many("name");
    if (given === undefined && names.length === 0) throw usageError("give FILE or --name NAME");
    const files = await import("../../transport/identity/certificate-file.ts");
    const { renewFleet } = await import("../../transport/identity/renew-fleet.ts");
    const path = outputFile("certificates", values.one("output") ?? "", terminal.folder);
    files.refuseOverwriting(path, "certificates");
    const exported =
      given === undefined ? undefined : files.readCertificateFile(resolve(terminal.folder, given));
    const dir = authorityDir(call);
    const passphrase = await knownPassphrase(terminal, dir);
    if (exported !== undefined) await catchUpWith(call, dir, passphrase, exported);
    const { file, rows, missing } = renewFleet({
      dir,
      passphrase,
      certificates: exported?.certificates ?? [],
      names,
      ttlMs: readTtl(call),
    });
    const isEmpty = file.certificates.length === 0;
    if (!isEmpty) files.writeCertificateFile(path, file);
    if (given !== undefined && missing.length > 0) {
      warn(
        call,
        `not in ${given}, and so not renewed: ${missing.join(", ")}; add a host with --name`,
      );
    }
    const shown = rows.map((row) => ({
      ...row,
      notAfter: row.notAfter === null ? null : isoDate(row.notAfter),
    }));
    const next = isEmpty
      ? "nothing was renewed"
      : `next, on any agent: grapevine identity install ${values.one("output")}`;
    print(
      call,
      { path: isEmpty ? null : path, certificates: shown, missing },
      () => `${formatTable(rows, COLUMNS, terminal.style)}${next}\n`,
    );
    return isEmpty ? 1 : 0;
  },
};
