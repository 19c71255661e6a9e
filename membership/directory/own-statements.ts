/**
 * This node's own statements: decides when they are signed and published, and with which (epoch,
 * seq). Document and vitals are paced separately, see publish-pace.ts. An unknown statement under
 * this node's key, from an earlier run or a clone, is superseded: the next own statement gets a
 * greater (epoch, seq).
 */
import { assert } from "../../core/assert.ts";
import { encode } from "../../core/codec.ts";
import { isEqual } from "../../core/collections/byte-arrays.ts";
import type { Random, Signer } from "../../core/seams.ts";
import type { Millis, NodeId, WallMillis } from "../../core/types.ts";
import type { InstanceEntry, OwnerDocument } from "./document.ts";
import {
  divideInstances,
  HEAD_PART,
  type StatementOrder,
  signOwnerPart,
  signVitalsPart,
  VITALS_PART,
  validateOwnContent,
} from "./document-codec.ts";
import { instanceKey, type OwnContent, SEQ_MAX, validateContent } from "./document-fields.ts";
import { PublishPace } from "./publish-pace.ts";

export interface OwnConfig {
  readonly self: NodeId;
  readonly epoch: number;
  readonly nonce: number;
  readonly leaseMs: number;
  readonly publishIntervalMs: number;
}

interface Shard {
  readonly part: number;
  readonly seq: number;
  readonly notAfter: number;
  /** The encoded instances with their health; the shard is signed again when this changes. */
  readonly bytes: Uint8Array;
}

/** Refreshed at a random time between these fractions of the lease. */
const REFRESH_FROM = 1 / 3;
const REFRESH_SPAN = 1 / 6;

export class OwnStatements {
  readonly #config: OwnConfig;
  readonly #random: Random;
  readonly #signer: Signer;
  #content: OwnContent | undefined;
  #failing: ReadonlySet<string> = new Set();
  #epoch: number;
  #seq = 0;
  #notAfter = 0;
  #shards: readonly Shard[] = [];
  #documentDueAt: Millis | undefined;
  #vitalsDueAt: Millis | undefined;
  readonly #documentPace: PublishPace;
  readonly #vitalsPace: PublishPace;

  constructor(config: OwnConfig, random: Random, signer: Signer) {
    this.#config = config;
    this.#random = random;
    this.#signer = signer;
    this.#epoch = config.epoch;
    this.#documentPace = new PublishPace(config.publishIntervalMs);
    this.#vitalsPace = new PublishPace(config.publishIntervalMs);
  }

  /** Returns true, and schedules a publication, if the content has changed. */
  setContent(content: OwnContent, now: Millis): boolean {
    // Instances are added one by one, so only the new ones are checked; publishing checks the whole.
    const known = new Set(this.#content?.instances);
    const added = content.instances.filter((entry) => !known.has(entry));
    const problem = validateOwnContent({ ...content, instances: added });
    assert(problem === undefined, `publishable registrations: ${problem}`);
    if (this.#content !== undefined && isSameContent(content, this.#content)) return false;
    this.#content = content;
    this.#documentDueAt = this.#documentPace.nextAfter(now);
    return true;
  }

  /** Returns true if the set has changed. May contain instances that are not registered yet. */
  setFailing(failing: readonly string[], now: Millis): boolean {
    const next = new Set(failing);
    if (next.size === this.#failing.size && failing.every((key) => this.#failing.has(key))) {
      return false;
    }
    this.#failing = next;
    if (this.#content !== undefined) this.#vitalsDueAt = this.#vitalsPace.nextAfter(now);
    return true;
  }

  /** The document with the content last set, published or not; undefined before setContent. */
  document(): OwnerDocument | undefined {
    if (this.#content === undefined) return undefined;
    const { self: owner, nonce } = this.#config;
    const order = { owner, epoch: this.#epoch, seq: this.#seq, nonce, notAfter: this.#notAfter };
    return { ...this.#content, ...order };
  }

  failing(): ReadonlySet<string> {
    if (this.#failing.size === 0) return new Set();
    const own = this.#content?.instances.map(instanceKey) ?? [];
    return new Set(own.filter((key) => this.#failing.has(key)));
  }

  /** True if `order` is not below everything issued here. */
  isAhead(order: Pick<StatementOrder, "epoch" | "seq">): boolean {
    return order.epoch > this.#epoch || (order.epoch === this.#epoch && order.seq >= this.#seq);
  }

  /** Makes the next statement supersede `order`, and publishes it not before `notBefore`. */
  outrun(order: Pick<StatementOrder, "epoch" | "seq">, notBefore: Millis): void {
    if (!this.isAhead(order)) return;
    this.#epoch = order.seq >= SEQ_MAX ? order.epoch + 1 : order.epoch;
    this.#seq = order.seq >= SEQ_MAX ? 0 : order.seq;
    this.#shards = [];
    if (this.#content === undefined) return;
    const due = this.#documentPace.nextAfter(notBefore);
    if (this.#documentDueAt === undefined || due < this.#documentDueAt) this.#documentDueAt = due;
  }

  nextDeadline(): Millis | undefined {
    if (this.#documentDueAt === undefined) return this.#vitalsDueAt;
    if (this.#vitalsDueAt === undefined) return this.#documentDueAt;
    return Math.min(this.#documentDueAt, this.#vitalsDueAt) as Millis;
  }

  /** Signs whatever is due, shards before their head. Empty if nothing is due. */
  issue(now: Millis, wall: WallMillis): Uint8Array[] {
    const content = this.#content;
    if (content === undefined) return [];
    if (this.#documentDueAt !== undefined && now >= this.#documentDueAt) {
      return this.#issueDocument(content, now, wall);
    }
    if (this.#vitalsDueAt !== undefined && now >= this.#vitalsDueAt) {
      return this.#issueVitals(content, now);
    }
    return [];
  }

  #issueDocument(content: OwnContent, now: Millis, wall: WallMillis): Uint8Array[] {
    const { leaseMs } = this.#config;
    this.#notAfter = Math.max(0, Math.floor(wall + leaseMs));
    const messages: Uint8Array[] = [];
    const problem = validateContent({ ...content });
    assert(problem === undefined, `publishable registrations: ${problem}`);
    const divided = divideInstances(content);
    assert(divided !== "too_large", "setContent has refused what does not fit");
    this.#shards = (divided ?? []).map((instances, index) =>
      this.#issueShard(index + 1, content, instances, messages),
    );
    const head = { ...content, instances: divided === undefined ? content.instances : [] };
    const seqs = this.#shards.map((shard) => shard.seq);
    messages.push(this.#sign(HEAD_PART, head, seqs));
    this.#documentPace.onPublish(now);
    this.#documentDueAt = this.#refreshAt(now);
    // All parts include the health of their instances, except shards that were left unchanged.
    if (divided === undefined) this.#vitalsDueAt = undefined;
    return messages;
  }

  #issueShard(
    part: number,
    content: OwnContent,
    instances: readonly InstanceEntry[],
    messages: Uint8Array[],
  ): Shard {
    const failing = failingOf(instances, this.#failing);
    const bytes = new Uint8Array(encode([{ ...content, instances }, failing]));
    const previous = this.#shards[part - 1];
    const isFresh =
      previous !== undefined &&
      previous.notAfter > this.#notAfter - this.#config.leaseMs * REFRESH_FROM;
    if (isFresh && isEqual(previous.bytes, bytes)) return previous;
    messages.push(this.#sign(part, { ...content, instances }, []));
    return { part, seq: this.#seq, notAfter: this.#notAfter, bytes };
  }

  #sign(part: number, content: OwnContent, shardSeqs: readonly number[]): Uint8Array {
    this.#advance();
    const { self: owner, nonce } = this.#config;
    const order = { owner, epoch: this.#epoch, seq: this.#seq, nonce, notAfter: this.#notAfter };
    return signOwnerPart(part, order, content, shardSeqs, this.#failing, this.#signer);
  }

  #issueVitals(content: OwnContent, now: Millis): Uint8Array[] {
    this.#vitalsDueAt = undefined;
    this.#vitalsPace.onPublish(now);
    const divided = divideInstances(content);
    assert(divided !== "too_large", "setContent has refused what does not fit");
    // Pending content would be divided differently; it will include the health itself.
    if ((divided?.length ?? 0) !== this.#shards.length || this.#seq === 0) return [];
    const parts = divided ?? [content.instances];
    return parts.map((instances, index) => {
      this.#advance();
      const failing = failingOf(instances, this.#failing);
      const part = VITALS_PART + (divided === undefined ? HEAD_PART : index + 1);
      const order = { owner: this.#config.self, epoch: this.#epoch, seq: this.#seq };
      return signVitalsPart(part, { ...order, failing }, this.#signer);
    });
  }

  #advance(): void {
    this.#seq += 1;
    if (this.#seq < SEQ_MAX) return;
    this.#epoch += 1;
    this.#seq = 1;
  }

  #refreshAt(now: Millis): Millis {
    const part = REFRESH_FROM + REFRESH_SPAN * this.#random.float();
    return (now + this.#config.leaseMs * part) as Millis;
  }
}

function failingOf(instances: readonly InstanceEntry[], failing: ReadonlySet<string>): string[] {
  return instances.map(instanceKey).filter((key) => failing.has(key));
}

function isSameContent(one: OwnContent, other: OwnContent): boolean {
  const isSame = (left: unknown, right: unknown) =>
    left === right || isEqual(new Uint8Array(encode(left)), new Uint8Array(encode(right)));
  return (
    one.instances.length === other.instances.length &&
    isSame({ ...one, instances: [] }, { ...other, instances: [] }) &&
    one.instances.every((entry, at) => isSame(entry, other.instances[at]))
  );
}
