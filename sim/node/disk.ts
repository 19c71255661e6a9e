/**
 * The disk of one machine, as far as an agent uses it. Acknowledged data was synced and survives
 * everything except the loss of the disk; data written in the last few seconds without a sync is
 * lost in a power failure.
 */

import type { NodeId } from "../../core/types.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import type { KnownPeer } from "../../node/contract.ts";

/** Written pages reach the disk without a sync after about this time. */
const UNSYNCED_US = 5_000_000;

export interface Written {
  readonly owner: NodeId;
  readonly message: Uint8Array;
  readonly at: number;
}

interface WrittenPolicy {
  readonly message: Uint8Array;
  at: number;
}

/** "slow" delays syncs. "torn" leaves partial writes after a power failure. */
export type DiskMode = "well" | "full" | "slow" | "torn";

interface Snapshot {
  readonly epoch: number;
  readonly registrations: readonly (readonly [string, InstanceEntry])[];
  readonly documents: readonly (readonly [string, Written])[];
  readonly policies: readonly (readonly [string, WrittenPolicy])[];
  readonly revocations: readonly Uint8Array[];
}

const SLOW_MS = 1_000;

export function writtenKey(owner: NodeId, part: number): string {
  return `${owner}#${part}`;
}

export class Disk {
  mode: DiskMode = "well";
  epoch = 0;
  /**
   * True for a new or wiped disk; data missing from any other disk was lost in violation of its
   * guarantees.
   */
  isEmpty = true;
  /** Set before the first start if the disk will be rolled back. */
  keepsSnapshot = false;
  /** True if the content was rolled back; the next start reports it. */
  isRolledBack = false;
  #snapshot: Snapshot | undefined;
  #syncedEpoch = 0;
  readonly registrations = new Map<string, InstanceEntry>();
  /** The documents on all disks at the start of the run. */
  #common: ReadonlyMap<string, Written> = new Map();
  /** Documents written since, which take precedence. */
  readonly #documents = new Map<string, Written>();
  /** The newest list; synced at once. */
  revocations: readonly Uint8Array[] = [];
  /** By hash. */
  readonly #policies = new Map<string, WrittenPolicy>();
  /** The members on all disks at the start of the run. */
  #commonPeers: ReadonlyMap<NodeId, string> = new Map();
  /** Their addresses as written since; undefined for a member that was forgotten. */
  readonly #peers = new Map<NodeId, string | undefined>();

  /** Called before each start. */
  takeSnapshot(): void {
    if (!this.keepsSnapshot) return;
    const { epoch, registrations, revocations } = this;
    const policies = [...this.#policies];
    const documents = [...this.#documents];
    this.#snapshot = { epoch, registrations: [...registrations], documents, policies, revocations };
  }

  /** The epoch of the next start: greater than every earlier one, and at least the wall clock. */
  nextEpoch(wallMs: number): number {
    this.epoch = Math.max(this.epoch + 1, Math.floor(wallMs));
    this.isEmpty = false;
    this.#syncedEpoch = this.epoch;
    return this.epoch;
  }

  /** Copies the epoch from another disk. */
  copyEpoch(from: Disk): void {
    this.epoch = from.epoch;
    this.isEmpty = from.isEmpty;
    this.#syncedEpoch = from.epoch;
  }

  get isFull(): boolean {
    return this.mode === "full";
  }

  /** How long a sync takes. */
  get syncMs(): number {
    return this.mode === "slow" ? SLOW_MS : 0;
  }

  /** Returns false if the disk is full; the registration must then not be acknowledged. */
  putRegistration(key: string, entry: InstanceEntry): boolean {
    if (this.isFull) return false;
    this.registrations.set(key, entry);
    return true;
  }

  deleteRegistration(key: string): boolean {
    if (this.isFull) return false;
    return this.registrations.delete(key);
  }

  keepDocument(owner: NodeId, part: number, message: Uint8Array, at: number): void {
    if (!this.isFull) this.#documents.set(writtenKey(owner, part), { owner, message, at });
  }

  /** Without a message, the policy is deleted. */
  keepPolicy(hash: string, message: Uint8Array | undefined, at: number): void {
    if (this.isFull) return;
    if (message === undefined) this.#policies.delete(hash);
    else this.#policies.set(hash, { message, at });
  }

  syncPolicy(hash: string): void {
    const written = this.#policies.get(hash);
    if (written !== undefined) written.at = Number.NEGATIVE_INFINITY;
  }

  policies(): readonly Uint8Array[] {
    return [...this.#policies.values()].map(({ message }) => message);
  }

  keepRevocations(lists: readonly Uint8Array[]): void {
    if (!this.isFull) this.revocations = lists;
  }

  keepPeer(id: NodeId, bind: string): void {
    if (!this.isFull) this.#peers.set(id, bind);
  }

  forgetPeer(id: NodeId): void {
    if (!this.isFull) this.#peers.set(id, undefined);
  }

  peers(): readonly KnownPeer[] {
    const all = new Map([...this.#commonPeers, ...this.#peers]);
    return [...all].flatMap(([id, bind]) => (bind === undefined ? [] : [{ id, bind }]));
  }

  /** Starts with these documents and members, which are shared, not copied. */
  beginWith(common: ReadonlyMap<string, Written>, peers: ReadonlyMap<NodeId, string>): void {
    this.#commonPeers = peers;
    this.#common = common;
    this.#documents.clear();
  }

  documents(): readonly Uint8Array[] {
    const all = new Map([...this.#common, ...this.#documents]);
    return [...all.values()].map(({ message }) => message);
  }

  forgetDocuments(): void {
    this.#common = new Map();
    this.#documents.clear();
  }

  losePower(now: number): void {
    this.epoch = this.#syncedEpoch;
    for (const [hash, { at }] of this.#policies)
      if (now - at < UNSYNCED_US) this.#policies.delete(hash);
    for (const [key, written] of this.#documents) {
      if (now - written.at >= UNSYNCED_US) continue;
      if (this.mode === "torn") {
        const { message } = written;
        this.#documents.set(key, { ...written, message: message.slice(0, message.length >> 1) });
      } else this.#documents.delete(key);
    }
  }

  /** Restores the state of the last start, like a machine restored from a snapshot. */
  rollBack(): void {
    if (this.#snapshot === undefined) return;
    this.isRolledBack = true;
    const { epoch, registrations, documents, policies, revocations } = this.#snapshot;
    this.revocations = revocations;
    this.#policies.clear();
    for (const [hash, written] of policies) this.#policies.set(hash, written);
    this.epoch = epoch;
    this.#syncedEpoch = epoch;
    this.registrations.clear();
    this.#documents.clear();
    for (const [key, entry] of registrations) this.registrations.set(key, entry);
    for (const [key, written] of documents) this.#documents.set(key, written);
  }

  wipe(): void {
    this.isEmpty = true;
    this.epoch = 0;
    this.#syncedEpoch = 0;
    this.registrations.clear();
    this.#commonPeers = new Map();
    this.#peers.clear();
    this.#policies.clear();
    this.revocations = [];
    this.forgetDocuments();
  }
}
