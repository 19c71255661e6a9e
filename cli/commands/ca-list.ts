/** `grapevine ca list`: shows what an authority has signed. */

import type { Listed } from "../../transport/identity/listing.ts";
import { authorityDir, CA_FLAG, isoDate } from "../authority.ts";
import { type Definition, switchFlag } from "../command.ts";
import { print } from "../output.ts";
import { describeRights } from "../rights.ts";
import { formatTable, type TableColumn } from "../text-table.ts";

const COLUMNS: readonly TableColumn<Listed>[] = [
  { title: "NAME", cell: ({ name }) => name },
  {
    title: "KIND",
    cell: ({ kind, isReusable }) => (isReusable === true ? "reusable invite" : kind),
  },
  { title: "STATUS", cell: ({ status }) => status },
  { title: "VALID UNTIL", cell: ({ notAfter }) => `${isoDate(notAfter).slice(0, 16)}Z` },
  { title: "SERIAL", cell: ({ serial }) => serial },
  { title: "REGION", cell: ({ regions }) => regions.join(",") },
  {
    title: "RIGHTS",
    cell: ({ rights, names }) => (rights === null ? "not recorded" : describeRights(rights, names)),
  },
];

export const command: Definition = {
  summary: "list the certificates, issuers and invites that an authority has signed",
  details:
    "Needs no passphrase. What issuers have signed is not known to the authority; " +
    "`grapevine ca inspect` shows it in the file of `grapevine identity export --all`.",
  flags: [CA_FLAG, switchFlag("all", "include those that have expired or were renewed")],
  examples: ["grapevine ca list", "grapevine ca list --ca ./ca --all --json"],
  async run(call) {
    const { listSigned } = await import("../../transport/identity/listing.ts");
    const rows = listSigned(authorityDir(call)).filter(
      ({ status, notAfter }) =>
        call.values.has("all") || (status !== "renewed" && notAfter > Date.now()),
    );
    const shown = rows.map(({ notBefore, notAfter, revokedAt, ...row }) => ({
      ...row,
      notBefore: isoDate(notBefore),
      notAfter: isoDate(notAfter),
      revokedAt: revokedAt === null ? null : isoDate(revokedAt),
    }));
    return print(call, shown, () => formatTable(rows, COLUMNS, call.terminal.style));
  },
};
