/**
 * Decides which statements the directory accepts: well-formed and new, signed by an owner with a
 * valid certificate, covered by a lease, and within the size and rate limits. Refused messages are
 * remembered for a while, so that anti-entropy does not fetch them again.
 */

import { makeRoom } from "../../core/collections/maps.ts";
import { DOCUMENT_BYTES_MAX } from "../../core/limits.ts";
import { KeyedBuckets } from "../../core/rate/keyed-buckets.ts";
import type { Rate } from "../../core/rate/token-bucket.ts";
import type { Millis, NodeId, WallMillis } from "../../core/types.ts";
import type { DirectoryVerdict } from "./anti-entropy.ts";
import type { DirectoryOptions, DirectoryOutput } from "./contract.ts";
import {
  compareOrder,
  FORGED,
  HEAD_PART,
  NOT_A_STATEMENT,
  type Statement,
  validateProof,
} from "./document-codec.ts";
import type { FingerprintTree } from "./fingerprint-tree.ts";
import { isLeaseOver } from "./lease.ts";
import { Quarantine } from "./quarantine.ts";
import type { StatementReader } from "./statement-reader.ts";

/** Verdicts that depend on clocks or on the failure detector expire after this. */
const TEMPORARY_REFUSAL_MS = 60_000;
/** The push of a shard counts as this fraction of a whole document's. */
const SHARD_PUSH_COST = 1 / 16;

export type Screened = DirectoryVerdict | "known" | "refused";

export interface ScreeningParts
  extends Pick<DirectoryOptions, "config" | "verifier" | "checkCertificate"> {
  readonly reader: StatementReader;
  readonly tree: () => FingerprintTree;
  /** Whether the owner is a present member. */
  readonly isPresent: (owner: NodeId) => boolean;
}

export class Screening {
  readonly #parts: ScreeningParts;
  readonly #quarantine: Quarantine;
  readonly #pushes: KeyedBuckets;
  readonly #pushRate: Rate;
  /**
   * Identities that signed a document with a valid certificate, even if a later one was refused.
   */
  readonly #certified = new Set<NodeId>();

  constructor(parts: ScreeningParts) {
    const { quarantineMax, ownerPushesPerSecond, ownerPushBurst, ownersMax } = parts.config;
    this.#parts = parts;
    this.#quarantine = new Quarantine(quarantineMax);
    this.#pushes = new KeyedBuckets(ownersMax);
    this.#pushRate = { perMs: ownerPushesPerSecond / 1_000, burst: ownerPushBurst };
  }

  /** Number of refused messages remembered. */
  get refused(): number {
    return this.#quarantine.size;
  }

  isRefused(hash: string, now: Millis): boolean {
    return this.#quarantine.has(hash, now);
  }

  isCertified(owner: NodeId): boolean {
    return this.#certified.has(owner);
  }

  /** Drops refusals that were only due to the owner's absence at the time. */
  releaseTemporary(owner: NodeId): void {
    this.#quarantine.releaseTemporary(owner);
  }

  /**
   * Returns the statement to store, or the reason why there is none. `region` is that of the topic
   * on which the message arrived.
   */
  screen(
    message: Uint8Array,
    isPush: boolean,
    region: string | undefined,
    now: Millis,
    wall: WallMillis,
    out: DirectoryOutput,
  ): Statement | Exclude<Screened, "applied"> {
    if (message.length > DOCUMENT_BYTES_MAX) return "malformed";
    const { reader, tree, verifier, checkCertificate } = this.#parts;
    const { hash, statement } = reader.read(message);
    if (this.#quarantine.has(hash, now)) return "refused";
    if (typeof statement === "string") {
      this.#refuse(hash, undefined, statement, now, out);
      return statement === NOT_A_STATEMENT ? "malformed" : "refused";
    }
    const { owner, part } = statement;
    const stored = tree().get(owner)?.part(part);
    const order = stored === undefined ? 1 : compareOrder(statement, stored);
    if (order === 0) return "known";
    if (order < 0) return "ignored";
    const problem = validateProof(statement, verifier, checkCertificate);
    if (problem !== undefined) {
      // The check depends on clocks and trusted roots, and both may be corrected.
      this.#refuse(hash, owner, problem, now, out, problem !== FORGED);
      return problem === FORGED ? "forged" : "refused";
    }
    if (statement.kind === "owner") this.#noteCertified(owner, out);
    const obstacle = this.#obstacle(statement, stored, wall);
    if (obstacle !== undefined) {
      this.#refuse(hash, owner, obstacle, now, out, true);
      return "ignored";
    }
    if (statement.kind === "vitals" && tree().get(owner)?.head === undefined) return "ignored";
    if (region !== undefined && this.#regionOf(statement) !== region) return "ignored";
    const cost = part > HEAD_PART && statement.kind === "owner" ? SHARD_PUSH_COST : 1;
    if (isPush && this.#pushes.take(owner, cost, this.#pushRate, now) > 0) return "limited";
    return statement;
  }

  #noteCertified(owner: NodeId, out: DirectoryOutput): void {
    if (this.#certified.has(owner)) return;
    makeRoom(this.#certified, this.#parts.config.ownersMax);
    this.#certified.add(owner);
    out.certified?.(owner);
  }

  /** Why an authentic statement is not accepted now; a later attempt may succeed. */
  #obstacle(
    statement: Statement,
    stored: Statement | undefined,
    wall: WallMillis,
  ): string | undefined {
    const { owner, message } = statement;
    const tree = this.#parts.tree();
    const record = tree.get(owner);
    if (statement.kind === "owner" && isLeaseOver(statement, wall)) {
      if (!this.#parts.isPresent(owner)) return "its lease does not cover the present";
      if (record?.head !== undefined && record.isStray(statement.part)) return "its lease is over";
    }
    const { ownersMax, storedBytesMax } = this.#parts.config;
    if (record === undefined && tree.owners >= ownersMax) {
      return `the directory holds ${ownersMax} owners already`;
    }
    const growth = message.length - (stored?.message.length ?? 0);
    return tree.bytes + growth > storedBytesMax
      ? `the directory holds ${storedBytesMax} bytes already`
      : undefined;
  }

  #refuse(
    hash: string,
    owner: NodeId | undefined,
    reason: string,
    now: Millis,
    out: DirectoryOutput,
    isTemporary = false,
  ): void {
    const duration = isTemporary ? TEMPORARY_REFUSAL_MS : this.#parts.config.quarantineMs;
    const until = (now + duration) as Millis;
    this.#quarantine.add(hash, { owner, reason, until, isTemporary });
    out.report?.({ kind: "refused", owner, reason });
  }

  #regionOf(statement: Statement): string | undefined {
    return statement.kind === "owner"
      ? statement.document.region
      : this.#parts.tree().get(statement.owner)?.head?.document.region;
  }
}
