/**
 * Replaces the root of an offline authority. Its directory has the history of its roots in roots.json, and
 * each former key in a file of its own, with which it can still revoke what that key has signed.
 */
import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import {
  extendHistory,
  ROOT_LISTS_MAX,
  type RootHistory,
  readHistory,
} from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import {
  AUTHORITY_FILE,
  type Authority,
  openAuthority,
  readAuthorityId,
  writeAuthority,
} from "./authority.ts";
import { readCertificateFile, writeCertificateFile } from "./certificate-file.ts";

const ROOTS_FILE = "roots.json";
const NEXT_FILE = "authority.next.json";

export interface AuthorityRoots {
  /** Those that agents should trust, the newest last. */
  readonly roots: readonly NodeId[];
  readonly retired: readonly NodeId[];
  /** Empty before the first rotation. */
  readonly histories: readonly Uint8Array[];
}

export interface Rotation {
  /** The signed lists, for `grapevine identity install`. */
  readonly path: string;
  readonly root: NodeId;
  readonly former: NodeId;
  readonly formerKey: string;
}

export function readAuthorityRoots(dir: string): AuthorityRoots {
  const history = readOwnHistory(dir);
  if (history === undefined) return { roots: [readAuthorityId(dir)], retired: [], histories: [] };
  return { roots: history.roots, retired: [...history.retired.keys()], histories: [history.bytes] };
}

/** The former keys that the operator has kept, the oldest first. */
export function openFormerAuthorities(dir: string, passphrase: string | undefined): Authority[] {
  const { roots, retired } = readAuthorityRoots(dir);
  return [...retired, ...roots.slice(0, -1)]
    .map(formerFile)
    .filter((file) => existsSync(join(dir, file)))
    .map((file) => openAuthority(dir, passphrase, file));
}

/** Creates the new root, which signs from now on. Throws `conflict` and the errors of openAuthority. */
export function beginRotation(dir: string, passphrase: string | undefined): Rotation {
  const { trustDomain, signer } = openAuthority(dir, passphrase);
  const history = readOwnHistory(dir);
  const next = join(dir, NEXT_FILE);
  const isInterrupted =
    existsSync(next) && history?.roots.at(-1) === readAuthorityId(dir, NEXT_FILE);
  if (!isInterrupted) {
    if (history !== undefined && history.roots.length > 1) {
      throw new GrapevineError(
        "conflict",
        `a rotation is under way in ${dir}; end it with "grapevine ca rotate --finish"`,
      );
    }
    refuseFull(dir, history, 2);
    rmSync(next, { force: true });
    const roots = [signer.id, writeAuthority(dir, next, trustDomain, passphrase)];
    copyFileSync(join(dir, AUTHORITY_FILE), join(dir, formerFile(signer.id)));
    const bytes = extendHistory(history, { trustDomain, roots, signedAt: Date.now() }, signer);
    writeHistory(dir, trustDomain, roots, bytes);
  }
  renameSync(next, join(dir, AUTHORITY_FILE));
  return rotationOf(dir, signer.id);
}

/** Signs the list that drops the old root; again, if it has done so before. Throws like beginRotation. */
export function finishRotation(dir: string, passphrase: string | undefined): Rotation {
  const { trustDomain, signer } = openAuthority(dir, passphrase);
  const history = readOwnHistory(dir);
  if (history === undefined || history.roots.at(-1) !== signer.id) {
    throw new GrapevineError("conflict", 'no rotation has begun; run "grapevine ca rotate" first');
  }
  refuseFull(dir, history, 1);
  const roots = [signer.id];
  const bytes = extendHistory(history, { trustDomain, roots, signedAt: Date.now() }, signer);
  writeHistory(dir, trustDomain, roots, bytes);
  return rotationOf(dir, readAuthorityRoots(dir).retired.at(-1) as NodeId);
}

function rotationOf(dir: string, former: NodeId): Rotation {
  const [path, formerKey] = [join(dir, ROOTS_FILE), join(dir, formerFile(former))];
  return { path, root: readAuthorityId(dir), former, formerKey };
}

function refuseFull(dir: string, history: RootHistory | undefined, more: number): void {
  if ((history?.lists.length ?? 0) + more <= ROOT_LISTS_MAX) return;
  throw new GrapevineError(
    "conflict",
    `${dir} cannot sign more than ${ROOT_LISTS_MAX} lists of roots; move the hosts to a new authority`,
  );
}

function writeHistory(dir: string, trustDomain: string, roots: NodeId[], bytes: Uint8Array): void {
  writeCertificateFile(join(dir, ROOTS_FILE), {
    trustDomain,
    roots,
    histories: [bytes],
    certificates: [],
  });
}

function readOwnHistory(dir: string): RootHistory | undefined {
  const path = join(dir, ROOTS_FILE);
  const [bytes] = existsSync(path) ? readCertificateFile(path).histories : [];
  return bytes && readHistory(bytes);
}

function formerFile(root: NodeId): string {
  return `authority.${root}.json`;
}
