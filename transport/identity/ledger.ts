/**
 * What an authority remembers: the certificates that it has issued, so that nodes can be revoked by name, and
 * those that it has revoked, because its signed list forgets them once they have expired.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { decodeFileText } from "../../core/file-text.ts";
import { type Invite, readInvite } from "../../core/trust/invite.ts";
import { type IssuerCertificate, readIssuer } from "../../core/trust/issuer.ts";
import type { Rights } from "../../core/trust/patterns.ts";
import {
  distinctEntries,
  idOfEntry,
  type RevocationList,
  type RevokedCertificate,
} from "../../core/trust/revocations.ts";
import type { NodeId } from "../../core/types.ts";
import { base64Field, FILE_VERSION, toBase64, writing } from "./files.ts";

const ISSUED_FILE = "issued.jsonl";
/** Apart from ISSUED_FILE, whose lines earlier releases take for the certificates of nodes. */
export const DELEGATED_FILE = "delegated.jsonl";
const REVOKED_FILE = "revoked.jsonl";

export interface IssuedCertificate {
  readonly serial: string;
  readonly name: string;
  readonly peer: NodeId;
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Absent in entries that earlier releases wrote. */
  readonly rights?: Rights;
  /** The signed certificate in base64; absent as well. */
  readonly certificate?: string;
}

/** The certificate of an issuer, or an invite without its secret. */
export interface Delegated {
  readonly version: number;
  readonly kind: "issuer" | "invite";
  /** In base64. */
  readonly signed: string;
}

/** One signing of the revocation list. */
interface Signing {
  readonly number: number;
  readonly completeAfter: number;
  /** The entries that no earlier line has. */
  readonly entries: readonly RevokedCertificate[];
}

export interface RevocationHistory {
  readonly entries: readonly RevokedCertificate[];
  /** Unix milliseconds. A certificate that expires later, and is not among the entries, was never revoked. */
  readonly completeAfter: number;
}

/** `list`: the authority's newest. Throws `data_dir_invalid`. */
export function readRevocationHistory(
  dir: string,
  list: RevocationList | undefined,
): RevocationHistory {
  const signings = readLines<Signing>(join(dir, REVOKED_FILE));
  const own = signings.findLast(({ number }) => number === list?.number);
  return {
    entries: distinctEntries([
      ...signings.flatMap(({ entries }) => entries),
      ...(list?.entries ?? []),
    ]),
    // An earlier release leaves no line. The number of its list is the time at which it left expired entries out.
    completeAfter: own?.completeAfter ?? list?.number ?? 0,
  };
}

/** Must precede the writing of the list `next`, so that no entry of `previous` is forgotten. */
export function recordSigning(
  dir: string,
  previous: RevocationList | undefined,
  next: Pick<RevocationList, "number" | "entries">,
): void {
  const known = new Set(readRevocationHistory(dir, undefined).entries.map(idOfEntry));
  const all = distinctEntries([...(previous?.entries ?? []), ...next.entries]);
  const signing: Signing = {
    number: next.number,
    completeAfter: readRevocationHistory(dir, previous).completeAfter,
    entries: all.filter((entry) => !known.has(idOfEntry(entry))),
  };
  append(
    join(dir, REVOKED_FILE),
    signing,
    "revoked certificates must be listed so that they are never renewed",
  );
}

/** Every certificate that the authority has issued. Throws `data_dir_invalid`. */
export function readIssued(dir: string): readonly IssuedCertificate[] {
  return readLines(join(dir, ISSUED_FILE));
}

function readLines<Line>(ledger: string): readonly Line[] {
  if (!existsSync(ledger)) return [];
  const lines = decodeFileText(readFileSync(ledger)).split("\n");
  return lines.flatMap((line, at) => {
    if (line === "") return [];
    try {
      return [JSON.parse(line) as Line];
    } catch {
      throw new GrapevineError(
        "data_dir_invalid",
        `line ${at + 1} of ${ledger} is damaged; remove it, or restore the file from a backup`,
      );
    }
  });
}

export function recordIssue(dir: string, entry: IssuedCertificate): void {
  append(
    join(dir, ISSUED_FILE),
    entry,
    "issued certificates must be listed so that they can be revoked",
  );
}

/** Throws `data_dir_invalid`. */
export function readDelegated(dir: string): {
  readonly issuers: readonly (IssuerCertificate & { readonly bytes: Uint8Array })[];
  readonly invites: readonly Invite[];
} {
  const ledger = join(dir, DELEGATED_FILE);
  const all = readLines<Delegated>(ledger).map(({ version, signed }, at) => {
    const bytes = version === FILE_VERSION ? base64Field(signed) : undefined;
    const [issuer, invite] = [bytes && readIssuer(bytes), bytes && readInvite(bytes)];
    if (bytes && (issuer ?? invite)) return { issuer: issuer && { ...issuer, bytes }, invite };
    throw new GrapevineError(
      "data_dir_invalid",
      `entry ${at + 1} of ${ledger} is damaged, or was written by a newer version of Grapevine`,
    );
  });
  return {
    issuers: all.flatMap(({ issuer }) => issuer ?? []),
    invites: all.flatMap(({ invite }) => invite ?? []),
  };
}

export function recordDelegation(dir: string, kind: Delegated["kind"], signed: Uint8Array): void {
  const entry: Delegated = { version: FILE_VERSION, kind, signed: toBase64(signed) };
  append(join(dir, DELEGATED_FILE), entry, `an ${kind} must be listed so that it can be revoked`);
}

function append(ledger: string, entry: object, why: string): void {
  const line = `${JSON.stringify(entry)}\n`;
  writing(ledger, () => appendFileSync(ledger, line, { mode: 0o600, flush: true }), why);
}
