/** `grapevine ca inspect`: shows an identity, certificate or authority without its secrets. */
import { type Certificate, rightsOf } from "../../core/trust/certificate.ts";
import type { Invite } from "../../core/trust/invite.ts";
import type { IssuerCertificate } from "../../core/trust/issuer.ts";
import type { Inspection } from "../../transport/identity/inspect.ts";
import { argumentOrAuthorityDir, CA_FLAG, isoDate } from "../authority.ts";
import type { Definition } from "../command.ts";
import { print, warn } from "../output.ts";
import { describeRights, rightsRows } from "../rights.ts";
import { columns, formatTable, printable, type TableColumn } from "../text-table.ts";

const COLUMNS: readonly TableColumn<Certificate | IssuerCertificate>[] = [
  { title: "NAME", cell: ({ name }) => name },
  { title: "KIND", cell: (each) => ("peer" in each ? "node" : "issuer") },
  {
    title: "SIGNED BY",
    cell: (each) => ("peer" in each && each.delegation?.issuer.name) || "authority",
  },
  { title: "BECAUSE OF", cell: (each) => ("peer" in each && each.delegation?.origin) || "" },
  { title: "VALID UNTIL", cell: ({ notAfter }) => isoDate(notAfter) },
  { title: "REGION", cell: (each) => ("peer" in each ? each.region : each.regions.join(",")) },
  {
    title: "RIGHTS",
    cell: (each) => describeRights(rightsOf(each), "peer" in each ? undefined : each.names),
  },
];

export const command: Definition = {
  summary: "show the contents of an identity, certificates, an invite or an authority",
  details: "Without FILE, it shows the authority.",
  positionals: [{ name: "FILE", required: false, complete: "file" }],
  flags: [CA_FLAG],
  examples: ["grapevine ca inspect a.id", "grapevine ca inspect"],
  async run(call) {
    const path = argumentOrAuthorityDir(call, "FILE");
    const { inspectFile } = await import("../../transport/identity/inspect.ts");
    const inspection = inspectFile(path);
    if ("warnings" in inspection) warn(call, inspection.warnings);
    if (inspection.kind === "certificates") {
      const certificates = inspection.certificates.map(withDates);
      const table = () => formatTable(inspection.certificates, COLUMNS, call.terminal.style);
      return print(
        call,
        { ...inspection, certificates },
        () => `${table()}roots: ${inspection.roots.join(", ")}\n`,
      );
    }
    return print(call, shape(inspection), () => `${columns(rows(inspection), 140)}\n`);
  },
};

type Single = Exclude<Inspection, { kind: "certificates" }>;

function shape(inspection: Single): unknown {
  if (inspection.kind === "authority") return inspection;
  if (inspection.kind === "invite") return { ...inspection, invite: withDates(inspection.invite) };
  return { ...inspection, certificate: withDates(inspection.certificate) };
}

function withDates({ notBefore, notAfter, ...rest }: Pick<Certificate, "notBefore" | "notAfter">) {
  return { ...rest, notBefore: isoDate(notBefore), notAfter: isoDate(notAfter) };
}

function inviteRows(invite: Invite): string[][] {
  const { trustDomain, names, zone, region, addresses, notAfter, serial, issuer } = invite;
  return [
    ["kind", issuer === undefined ? "reusable invite" : "single-use invite"],
    ["trust domain", trustDomain],
    ["name", names],
    ...Object.entries({ zone, region }).filter(([, place]) => place !== ""),
    ...rightsRows(invite),
    ["joins", printable(addresses.join(", "))],
    ["valid until", isoDate(notAfter)],
    ["serial", serial],
  ];
}

function rows(inspection: Single): string[][] {
  if (inspection.kind === "invite") return inviteRows(inspection.invite);
  if (inspection.kind === "authority") {
    const { trustDomain, id, createdAt, encrypted } = inspection;
    return [
      ["kind", "authority"],
      ["trust domain", printable(trustDomain)],
      ["id", printable(id)],
      ["created", printable(createdAt)],
      ["key", encrypted ? "encrypted with a passphrase" : "not encrypted"],
    ];
  }
  const { certificate } = inspection;
  const { name, zone, region } = certificate;
  const { notBefore, notAfter, serial, peer } = certificate;
  const left = notAfter - Date.now();
  const expiry = left < 0 ? "expired" : `${Math.floor(left / 86_400_000)} days left`;
  return [
    ["kind", inspection.kind],
    ["trust domain", certificate.trustDomain],
    ["name", name],
    ["id", peer],
    ...(zone === "" ? [] : [["zone", zone]]),
    ...(region === "" ? [] : [["region", region]]),
    ...rightsRows(rightsOf(certificate)),
    ["valid", `${isoDate(notBefore)} to ${isoDate(notAfter)} (${expiry})`],
    ["serial", serial],
    ...(inspection.kind === "identity" ? [["trusts", inspection.roots.join(", ")]] : []),
  ];
}
