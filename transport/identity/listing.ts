/** Lists what an authority has signed. It needs no passphrase. */
import { readCertificate } from "../../core/trust/certificate.ts";
import { type Rights, readRights } from "../../core/trust/patterns.ts";
import { originEntry } from "../../core/trust/revocations.ts";
import type { NodeId } from "../../core/types.ts";
import { base64Field } from "./files.ts";
import { type Records, readRecords, revokedAt } from "./renewal.ts";

export interface Listed {
  readonly kind: "node" | "issuer" | "invite";
  /** For an invite, its pattern. */
  readonly name: string;
  /** Null for an invite. */
  readonly id: NodeId | null;
  readonly serial: string;
  /** "renewed": still valid, but the key has a later certificate. "retired": its root was dropped. */
  readonly status: "valid" | "renewed" | "expired" | "revoked" | "retired";
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  readonly revokedAt: number | null;
  /** For an issuer, its limits. Null, like the root, if an earlier release did not record them. */
  readonly rights: Rights | null;
  readonly root: NodeId | null;
  readonly regions: readonly string[];
  /** The names that an issuer may certify. */
  readonly names?: readonly string[];
  readonly isReusable?: boolean;
}

type Unjudged = Omit<Listed, "status" | "revokedAt">;

/** The oldest first. Throws `identity_missing` or `data_dir_invalid`. */
export function listSigned(dir: string): Listed[] {
  const records = readRecords(dir);
  const all = [...nodesOf(records), ...delegatedOf(records)];
  const latest = new Map(all.map((row) => [row.kind + (row.id ?? row.serial), row]));
  const judged = all.map((row): Listed => {
    const { kind, id, serial, root, notAfter } = row;
    const at = revokedAt(records, serial, ...(kind === "issuer" ? [originEntry(id ?? "")] : []));
    const isRenewed = latest.get(kind + (id ?? serial)) !== row;
    const isRetired = root !== null && records.retired.includes(root);
    const standing = isRetired ? "retired" : isRenewed ? "renewed" : "valid";
    const status = at !== undefined ? "revoked" : notAfter <= Date.now() ? "expired" : standing;
    return { ...row, status, revokedAt: at ?? null };
  });
  return judged.sort((one, other) => one.notBefore - other.notBefore);
}

function nodesOf({ issued }: Records): Unjudged[] {
  return issued.map(
    ({ name, peer: id, serial, notBefore, notAfter, rights = null, certificate }) => {
      const bytes = base64Field(certificate);
      const { authority: root = null, region = "" } = (bytes && readCertificate(bytes)) ?? {};
      const regions = region === "" ? [] : [region];
      return { kind: "node", name, id, serial, notBefore, notAfter, rights, root, regions };
    },
  );
}

function delegatedOf({ issuers, invites }: Records): Unjudged[] {
  const common = (signed: (typeof issuers | typeof invites)[number]) => {
    const { serial, notBefore, notAfter, authority: root } = signed;
    const rights = readRights({ ...signed }, Number.POSITIVE_INFINITY) ?? null;
    return { serial, notBefore, notAfter, rights, root };
  };
  return [
    ...issuers.map((issuer): Unjudged => {
      const { name, key: id, regions, names } = issuer;
      return { kind: "issuer", name, id, ...common(issuer), regions, names };
    }),
    ...invites.map((invite): Unjudged => {
      const { names: name, region, issuer } = invite;
      const regions = region === "" ? [] : [region];
      return { kind: "invite", name, id: null, ...common(invite), regions, isReusable: !issuer };
    }),
  ];
}
