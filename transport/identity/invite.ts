/** Creates invites, as an offline authority. */
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import { rightsOf } from "../../core/trust/certificate.ts";
import { INVITE_ADDRESSES_MAX, signInvite } from "../../core/trust/invite.ts";
import { findExcess, type Grant, type IssuerCertificate } from "../../core/trust/issuer.ts";
import { isNamePattern, type Rights } from "../../core/trust/patterns.ts";
import { originEntry } from "../../core/trust/revocations.ts";
import { type AuthorityAccess, newSerial, openAuthority } from "./authority.ts";
import { formatInvite } from "./invite-text.ts";
import { checkRequest, type Subject } from "./issue.ts";
import { recordDelegation } from "./ledger.ts";
import { type Records, readRecords, revokedAt } from "./renewal.ts";
import { KeySigner, newSeed } from "./signing.ts";

const SINGLE_USE_TTL_MS = 86_400_000;
const REUSABLE_TTL_MS = 30 * 86_400_000;

export interface InviteRequest extends AuthorityAccess {
  /** Its name may be a pattern. */
  readonly subject: Subject;
  readonly addresses: readonly string[];
  readonly isReusable: boolean;
  /** The name of the issuer for a single-use invite; by default, the first that may accept it. */
  readonly issuer: string | undefined;
  readonly ttlMs: number | undefined;
}

export interface CreatedInvite {
  /** Secret. */
  readonly text: string;
  readonly serial: string;
  readonly notAfter: number;
  readonly rights: Rights;
  /** The names of the issuers that accept it. */
  readonly issuers: readonly string[];
}

/** Throws `invalid_argument`, `not_found` and the errors of openAuthority. */
export function createInvite(request: InviteRequest): CreatedInvite {
  const { dir, subject, addresses, isReusable } = request;
  const { ttlMs = isReusable ? REUSABLE_TTL_MS : SINGLE_USE_TTL_MS } = request;
  const { name: names, zone, region } = subject;
  if (!isNamePattern(names) || !isLabel(names.replaceAll("*", "01234567"))) {
    throw wrong(
      `"${names}" is neither a name nor a pattern such as web-*, where * needs room for 8 characters`,
    );
  }
  checkRequest({ ...subject, name: "host" }, ttlMs);
  if (addresses.length > INVITE_ADDRESSES_MAX)
    throw wrong(`an invite names at most ${INVITE_ADDRESSES_MAX} addresses`);
  const { trustDomain, signer } = openAuthority(dir, request.passphrase);
  const records = readRecords(dir);
  const rights = rightsOf(subject);
  const able = findIssuers(records, { name: names, zone, region, ...rights }, request.issuer);
  const issuers = isReusable ? able : able.slice(0, 1);
  const seed = newSeed();
  const [serial, notBefore] = [newSerial(), Date.now()];
  const notAfter = notBefore + Math.floor(ttlMs);
  const { roots } = records;
  const fields = {
    trustDomain,
    serial,
    addresses,
    roots,
    names,
    zone,
    region,
    notBefore,
    notAfter,
  };
  const keys = { key: new KeySigner(seed).id, issuer: isReusable ? undefined : issuers[0]?.key };
  const bytes = signInvite({ ...fields, ...rights, ...keys }, signer);
  if (bytes === undefined) throw wrong("the patterns do not fit into an invite; use fewer, with *");
  recordDelegation(dir, "invite", bytes);
  const text = formatInvite(seed, bytes);
  return { text, serial, notAfter, rights, issuers: issuers.map(({ name }) => name) };
}

/** An invite that no issuer may accept would fail much later, on a host that nobody watches. */
function findIssuers(
  records: Records,
  grant: Grant,
  name: string | undefined,
): IssuerCertificate[] {
  const newest = new Map(records.issuers.map((issuer) => [issuer.name, issuer]));
  const valid = [...newest.values()]
    .filter(({ key, notAfter }) => notAfter > Date.now() && !revokedAt(records, originEntry(key)))
    .filter((issuer) => issuer.name === (name ?? issuer.name));
  if (valid.length === 0) {
    throw new GrapevineError(
      "not_found",
      `${records.dir} has certified no issuer${name === undefined ? "" : ` named "${name}"`} that is ` +
        'still valid; make a host one with "grapevine ca sign --issuer"',
    );
  }
  const able = valid.filter((issuer) => findExcess(issuer, grant) === undefined);
  if (able.length > 0) return able;
  const reasons = valid.map(
    (issuer) => `${issuer.name} may not certify ${findExcess(issuer, grant)}`,
  );
  throw wrong(`no issuer could accept this invite: ${reasons.join("; ")}`);
}

function wrong(what: string): GrapevineError {
  return new GrapevineError("invalid_argument", what);
}
