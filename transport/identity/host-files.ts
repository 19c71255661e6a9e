/**
 * What a host keeps in its data directory about its identity. These are files of their own, so that
 * commands can write them before the first start, and so that they outlive a damaged database.
 *
 *   key.json         the private key, unless it is in an identity file
 *   trust.json       the newest certificates of this host, and the roots
 *   held.json        certificates that await other hosts
 *   enrolments.json  on an issuer: used invites, and names that it has just given out
 */
import { existsSync, lchownSync, statSync } from "node:fs";
import { join } from "node:path";
import { orUndefined } from "../../core/errors.ts";
import { isNodeId, isRecord, isText, isTime, isTrustDomain } from "../../core/trust/fields.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import { ROOTS_MAX } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import { unusable } from "../storage/data-dir.ts";
import { makeFolder } from "../storage/make-folder.ts";
import {
  base64Field,
  base64List,
  type IdentityFileKind,
  invalid,
  readDocument,
  toBase64,
  writeDocument,
} from "./files.ts";
import { KeySigner, newSeed, SEED_BYTES } from "./signing.ts";

const KEY_REMEDY = "remove it, and enrol the host again";
const TRUST_REMEDY = "remove it, and install the host's certificate again";
const ENROLMENTS_REMEDY = "revoke the single-use invites of this issuer, and then remove the file";

export interface HostTrust {
  /** The key to which the rest belongs. */
  readonly id: NodeId;
  readonly trustDomain: string;
  /** Trusted in addition to those of an identity file. */
  readonly anchors: readonly NodeId[];
  /** No longer trusted, although the identity file names them. */
  readonly distrusted: readonly NodeId[];
  /** HOST:PORT of the members that the invite named. */
  readonly seeds: readonly string[];
  readonly certificate: Uint8Array | undefined;
  readonly issuer: Uint8Array | undefined;
  readonly histories: readonly Uint8Array[];
}

interface StoredEnrolment {
  readonly peer: NodeId;
  readonly name: string;
  readonly origin: string;
  readonly at: number;
  readonly keptUntil: number;
}

/** Reads throw `identity_invalid`, and writes `data_dir_invalid`. */
export class HostFiles {
  readonly #dir: string;

  constructor(dataDir: string) {
    this.#dir = dataDir;
  }

  pathOf(kind: IdentityFileKind): string {
    return join(this.#dir, `${kind}.json`);
  }

  has(kind: IdentityFileKind): boolean {
    return existsSync(this.pathOf(kind));
  }

  readSeed(): Uint8Array | undefined {
    if (!this.has("key")) return undefined;
    const path = this.pathOf("key");
    const seed = base64Field(readDocument(path, "key", KEY_REMEDY)["privateKey"]);
    if (seed?.length === SEED_BYTES) return seed;
    throw invalid(path, "its private key is malformed", KEY_REMEDY);
  }

  /** Creates the key, and the directory, if there is none. */
  ensureSeed(): Uint8Array {
    const known = this.readSeed();
    if (known !== undefined) return known;
    const seed = newSeed();
    this.#write("key", { id: new KeySigner(seed).id, privateKey: toBase64(seed) });
    return seed;
  }

  /** Undefined if nothing is stored for this key. */
  readTrust(id: NodeId): HostTrust | undefined {
    if (!this.has("trust")) return undefined;
    const path = this.pathOf("trust");
    const document = readDocument(path, "trust", TRUST_REMEDY);
    if (document["id"] !== id) return undefined;
    const { trustDomain, anchors, distrusted, seeds } = document;
    const histories = base64List(document["histories"]);
    const isRoots = (value: unknown): value is NodeId[] => isListOf(value, isNodeId, 2 * ROOTS_MAX);
    const isSeeds = isListOf(seeds, (seed): seed is string => isText(seed, 260), 64);
    if (
      !isTrustDomain(trustDomain) ||
      !isRoots(anchors) ||
      !isRoots(distrusted) ||
      !isSeeds ||
      !histories
    ) {
      throw invalid(path, "it is damaged", TRUST_REMEDY);
    }
    const certificate = base64Field(document["certificate"]);
    const issuer = base64Field(document["issuer"]);
    return { id, trustDomain, anchors, distrusted, seeds, certificate, issuer, histories };
  }

  writeTrust({ certificate, issuer, histories, ...rest }: HostTrust): void {
    this.#write("trust", {
      ...rest,
      certificate: certificate && toBase64(certificate),
      issuer: issuer && toBase64(issuer),
      histories: histories.map(toBase64),
    });
  }

  /** Other agents hold the same, so a damaged file counts as empty. */
  readHeld(): readonly Uint8Array[] {
    const document = orUndefined(() => readDocument(this.pathOf("held"), "held", ""));
    return base64List(document?.["certificates"]) ?? [];
  }

  writeHeld(certificates: readonly Uint8Array[]): void {
    this.#write("held", { certificates: certificates.map(toBase64) });
  }

  readEnrolments(): readonly StoredEnrolment[] {
    if (!this.has("enrolments")) return [];
    const path = this.pathOf("enrolments");
    const { enrolments } = readDocument(path, "enrolments", ENROLMENTS_REMEDY);
    if (isListOf(enrolments, isEnrolment, Number.POSITIVE_INFINITY)) return enrolments;
    throw invalid(path, "it is damaged", ENROLMENTS_REMEDY);
  }

  writeEnrolments(enrolments: readonly StoredEnrolment[]): void {
    this.#write("enrolments", { enrolments });
  }

  #write(kind: IdentityFileKind, fields: object): void {
    try {
      makeFolder(this.#dir, 0o700);
    } catch (cause) {
      throw unusable(this.#dir, cause);
    }
    writeDocument(this.pathOf(kind), kind, fields);
    // Root runs the commands, and the agent must be able to read what they write.
    const { uid, gid } = statSync(this.#dir);
    if (process.getuid?.() === 0 && uid !== 0) lchownSync(this.pathOf(kind), uid, gid);
  }
}

function isEnrolment(value: unknown): value is StoredEnrolment {
  if (!isRecord(value)) return false;
  const { peer, name, origin, at, keptUntil } = value;
  return (
    isNodeId(peer) && isText(name, 63) && isText(origin, 64) && isTime(at) && isTime(keptUntil)
  );
}
