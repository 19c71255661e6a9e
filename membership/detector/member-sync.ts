import type { Millis, NodeId } from "../../core/types.ts";
import type { Ingested, Ledger } from "./ledger.ts";
import type { MembershipOutput } from "./output.ts";
import {
  BUCKETS,
  encodeMemberPacket,
  RECORDS_PER_PACKET_MAX,
  type RecordBytes,
} from "./packets.ts";
import type { Shared } from "./parts.ts";
import { compareLives, type SignedRecord } from "./records.ts";

const PAGE_BYTES_MAX = 48 * 1_024;
/**
 * After a sync with news the next one follows soon, because records received in pages are not
 * spread.
 */
const SOON_MS = 500;
/**
 * When many connections open at once, as after a restart of the whole mesh, syncs are spread out.
 */
const CONNECT_PAUSE_MS = 250;

export interface SyncParts extends Pick<Shared, "config" | "random" | "members" | "peers"> {
  readonly ledger: Ledger;
}

export class MemberSync {
  readonly #parts: SyncParts;
  #dueAt: Millis;
  #connectSyncAt: Millis | undefined;

  constructor(parts: SyncParts, now: Millis) {
    this.#parts = parts;
    this.#dueAt = this.#later(parts.config.syncIntervalMs, now);
  }

  nextDeadline(): Millis {
    return this.#dueAt;
  }

  onDeadline(now: Millis, out: MembershipOutput): void {
    if (this.#dueAt > now) return;
    this.#dueAt = this.#later(this.#parts.config.syncIntervalMs, now);
    const { peers, random } = this.#parts;
    for (const peer of peers.draw(1, random, () => true)) this.start(peer.id, now, out);
  }

  /** Syncs with a peer that this node has just dialled. */
  onDialled(peer: NodeId, now: Millis, out: MembershipOutput): void {
    if (this.#connectSyncAt !== undefined && now - this.#connectSyncAt < CONNECT_PAUSE_MS) {
      this.#soon(now);
      return;
    }
    this.#connectSyncAt = now;
    this.start(peer, now, out);
  }

  start(to: NodeId, now: Millis, out: MembershipOutput): void {
    const { members, peers } = this.#parts;
    const peer = peers.get(to);
    if (peer === undefined) return;
    peer.syncedAt = now;
    peer.remainingBuckets = BUCKETS + 1;
    out.send(to, encodeMemberPacket({ kind: "sync", buckets: members.buckets, records: [] }));
  }

  onSync(from: NodeId, buckets: Uint32Array, out: MembershipOutput): void {
    const differing: number[] = [];
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) {
      if (buckets[bucket] !== this.#parts.members.buckets[bucket]) differing.push(bucket);
    }
    if (differing.length > 0) this.#sendPage(from, Uint8Array.from(differing), out);
  }

  onPull(from: NodeId, wanted: Uint8Array, out: MembershipOutput): void {
    if (wanted.length > 0) this.#sendPage(from, wanted, out);
  }

  /** Merges a page, answers with newer records, and requests the next page. */
  onPage(
    from: NodeId,
    page: { readonly covered: Uint8Array; readonly remaining: Uint8Array; records: RecordBytes },
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    const { ledger, peers, members } = this.#parts;
    const theirs = new Map<NodeId, SignedRecord>();
    let news = 0;
    for (const wire of page.records) {
      const outcome = ledger.ingest(wire, from, "page", now, out);
      if (outcome === "malformed" || outcome === "forged") return outcome;
      if (outcome === "news") news += 1;
      const record = members.registry.find(wire);
      if (record !== undefined) noteNewest(theirs, record);
    }
    this.#sendBetter(from, page.covered, theirs, out);
    const peer = peers.get(from);
    const { remaining } = page;
    if (peer !== undefined && remaining.length > 0 && remaining.length < peer.remainingBuckets) {
      peer.remainingBuckets = remaining.length;
      out.send(from, encodeMemberPacket({ kind: "pull", wanted: remaining }));
    } else if (news > 0) {
      this.#soon(now);
    }
    return "news";
  }

  #soon(now: Millis): void {
    const soonAt = this.#later(SOON_MS, now);
    if (soonAt < this.#dueAt) this.#dueAt = soonAt;
  }

  /** Returns members that the peer lacks or has older records of, as a page without a remainder. */
  #sendBetter(
    to: NodeId,
    covered: Uint8Array,
    theirs: ReadonlyMap<NodeId, SignedRecord>,
    out: MembershipOutput,
  ): void {
    if (covered.length === 0) return;
    const { members } = this.#parts;
    let batch: Uint8Array[] = [];
    let bytes = 0;
    const flush = () => {
      if (batch.length === 0) return;
      const empty = new Uint8Array(0);
      out.send(
        to,
        encodeMemberPacket({ kind: "page", covered: empty, remaining: empty, records: batch }),
      );
      batch = [];
      bytes = 0;
    };
    for (const slot of members.slotsIn(covered)) {
      const known = theirs.get(members.registry.idOf(slot));
      const records = members.recordsOf(slot);
      const newest = records[0];
      if (newest === undefined || (known !== undefined && !isBetter(newest, known))) continue;
      for (const record of records) {
        batch.push(record.bytes);
        bytes += record.bytes.length;
      }
      if (bytes >= PAGE_BYTES_MAX) flush();
    }
    flush();
  }

  #sendPage(to: NodeId, wanted: Uint8Array, out: MembershipOutput): void {
    const { members } = this.#parts;
    const records: Uint8Array[] = [];
    let bytes = 0;
    let cut = BUCKETS;
    for (const slot of members.slotsIn(wanted)) {
      const bucket = members.bucketOf(slot);
      const isFull = bytes >= PAGE_BYTES_MAX || records.length >= RECORDS_PER_PACKET_MAX - 2;
      if (cut === BUCKETS && isFull) cut = bucket + 1;
      if (bucket >= cut || records.length >= RECORDS_PER_PACKET_MAX - 1) break;
      for (const record of members.recordsOf(slot)) {
        records.push(record.bytes);
        bytes += record.bytes.length;
      }
    }
    const covered = wanted.filter((bucket) => bucket < cut);
    const remaining = wanted.filter((bucket) => bucket >= cut);
    out.send(to, encodeMemberPacket({ kind: "page", covered, remaining, records }));
  }

  #later(ms: number, now: Millis): Millis {
    return (now + ms * (0.75 + this.#parts.random.float() / 2)) as Millis;
  }
}

function noteNewest(newest: Map<NodeId, SignedRecord>, record: SignedRecord): void {
  const known = newest.get(record.subject);
  if (known === undefined || isBetter(record, known)) newest.set(record.subject, record);
}

/** True if the record is from a later life, or more severe within the same life. */
function isBetter(record: SignedRecord, than: SignedRecord): boolean {
  return (
    compareLives(record, than) > 0 ||
    (compareLives(record, than) === 0 && weight(record) > weight(than))
  );
}

function weight(record: SignedRecord): number {
  if (record.kind === "announcement") return record.left ? 2 : 0;
  return record.verdict === "suspect" ? 0 : record.verdict === "dead" ? 1 : 3;
}
