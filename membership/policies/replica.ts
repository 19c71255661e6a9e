/**
 * This agent's replica of the mesh's policies. A new statement is forwarded to the connected peers
 * immediately and reaches every agent within a few hops. Losses are repaired by periodically
 * comparing stores with a random peer. A mesh without policies sends nothing.
 *
 * Compiling the policies and comparing stores take time in proportion to their number. A large store
 * therefore does both at intervals while statements pour in, not for each packet.
 */

import { batchesOf } from "../../core/collections/byte-arrays.ts";
import type { PolicyDocument, PolicyKey, PolicyObject } from "../../core/policy.ts";
import type { Random, Verifier } from "../../core/seams.ts";
import { CLOCK_TOLERANCE_MS } from "../../core/trust/certificate.ts";
import type { Millis, NodeId, WallMillis } from "../../core/types.ts";
import type { DirectoryVerdict } from "../directory/anti-entropy.ts";
import { SyncPeer, SyncPeers } from "../directory/anti-entropy-peers.ts";
import type { OwnerCheck } from "../directory/document-codec.ts";
import { Quarantine } from "../directory/quarantine.ts";
import { Disagreements } from "./disagreements.ts";
import { decodePolicyPacket, encodePolicyPacket } from "./packets.ts";
import { type Excess, excessOf } from "./policy-limits.ts";
import { PolicyStore } from "./policy-store.ts";
import { ReadableVersions } from "./readable-versions.ts";
import { type PolicyStatement, readKeptPolicy, validatePolicy } from "./statement.ts";

export interface PolicyReplicaOptions {
  readonly random: Random;
  readonly verifier: Verifier;
  readonly checkCertificate: OwnerCheck;
  /** False for an object written by a newer version that this one cannot enforce. */
  readonly isReadable: (object: PolicyObject) => boolean;
}

export interface PolicyOutput {
  send(peer: NodeId, packet: Uint8Array): void;
  /** Persists a message for the next start, or deletes it if `message` is undefined. */
  persist(hash: string, message: Uint8Array | undefined): void;
  /** The set of policies in force may have changed. */
  changed(): void;
  refused(reason: string): void;
}

const COMPARE_INTERVAL_MS = 5_000;
const JITTER = 0.25;
/** Maximum size of the policies in one packet. */
const ANSWER_BYTES_MAX = 128 * 1024;
const WANTED_AT_A_TIME = 256;
/** A store of this many statements announces changes at intervals, which grow with its size. */
const PACED_STATEMENTS_MIN = 256;
const PACE_MS_PER_STATEMENT = 0.05;
/** How long more statements are expected after an answer that was probably not the last. */
const EXPECTED_MS = 2_000;
const FORWARD_PEERS_MAX = 20;
const REFUSALS_MAX = 1_024;
/** Refusals expire, because clocks, trusted roots and certificates may be corrected. */
const REFUSAL_MS = 60_000;
/** Cost budget per peer; a refused statement costs two signature checks. */
const PEER_BYTES_PER_SECOND = 1024 * 1024;
const PEER_BURST_BYTES = 8 * 1024 * 1024;
const WASTE_COST_BYTES = 8 * 1024;

export class PolicyReplica {
  readonly store = new PolicyStore();
  readonly #options: PolicyReplicaOptions;
  readonly #random: Random;
  readonly #readable: ReadableVersions;
  readonly #peers = new SyncPeers();
  readonly #refused = new Quarantine(REFUSALS_MAX);
  /** Peers that were sent something new and have not confirmed it yet. */
  readonly #behind = new Set<NodeId>();
  /** Peers with different policies, which have been asked for them. */
  readonly #asked = new Set<NodeId>();
  /** What remains to be fetched from each peer, the most urgent last. */
  readonly #wanted = new Map<NodeId, string[]>();
  readonly #cramped = new Set<NodeId>();
  readonly #disagreements = new Disagreements();
  /** What the next announcement covers: the peers that get the root, and whether the store changed. */
  readonly #owed = new Set<NodeId>();
  #isChanged = false;
  #announceAt = 0 as Millis;
  #expectedUntil: Millis | undefined;
  #compareAt: Millis | undefined;
  #documents: readonly PolicyDocument[] | undefined;
  #enforced: readonly PolicyDocument[] | undefined;

  constructor(options: PolicyReplicaOptions) {
    this.#options = options;
    this.#random = options.random;
    this.#readable = new ReadableVersions(options.isReadable);
  }

  /** Every object in force, as far as possible in a version that this agent can read. */
  enforced(): readonly PolicyDocument[] {
    this.#enforced ??= [...this.store.objects()].flatMap(([current]) => {
      const statement = current && (this.#readable.find(current) ?? current);
      return statement !== undefined && isDocument(statement) ? [statement] : [];
    });
    return this.#enforced;
  }

  /** Every object in force. */
  documents(): readonly PolicyDocument[] {
    this.#documents ??= [...this.store.objects()].flatMap(([current]) =>
      current !== undefined && isDocument(current) ? [current] : [],
    );
    return this.#documents;
  }

  onPeerUp(peer: NodeId, now: Millis, out: PolicyOutput): void {
    this.#peers.add(new SyncPeer(peer, PEER_BYTES_PER_SECOND, PEER_BURST_BYTES, now));
    if (this.store.size > 0) this.#sendRoot(peer, out);
    this.#plan(now);
  }

  onPeerDown(peer: NodeId): void {
    this.#peers.remove(peer);
    this.#behind.delete(peer);
    this.#asked.delete(peer);
    this.#wanted.delete(peer);
    this.#cramped.delete(peer);
    this.#owed.delete(peer);
    this.#disagreements.forget(peer);
    if (this.#peers.size === 0) this.#compareAt = undefined;
  }

  /** Loads a message that was persisted before the last stop; returns false if it is obsolete. */
  restore(message: Uint8Array): boolean {
    const statement = readKeptPolicy(message);
    if (typeof statement === "string") return false;
    const novelty = this.store.noveltyOf(statement);
    if (novelty !== "new" && novelty !== "replaced") return false;
    const replaced = novelty === "new" ? this.store.put(statement) : [statement];
    this.#documents = undefined;
    this.#enforced = undefined;
    return !this.#obsolete(statement, replaced).includes(statement);
  }

  /** Connected agents that may not have the newest policies. */
  get behind(): ReadonlySet<NodeId> {
    return this.#behind;
  }

  /** True while a peer has policies that have not arrived yet. */
  get isCatchingUp(): boolean {
    return this.#asked.size > 0 || this.#isChanged || this.#expectedUntil !== undefined;
  }

  /** The limit of the mesh that these changes, made together, would exceed. */
  excessOf(statements: readonly PolicyStatement[]): Excess | undefined {
    return excessOf(this.store.usage, this.store.usageWith(statements), [...this.#cramped]);
  }

  /** The reason why other agents would refuse the statement; undefined if they would accept it. */
  validate(statement: PolicyStatement): string | undefined {
    if (this.store.noveltyOf(statement) === "full") return "the mesh holds too many policies";
    const { verifier, checkCertificate } = this.#options;
    return validatePolicy(statement, verifier, checkCertificate);
  }

  /** Stores valid statements that this agent has accepted, and forwards them to other agents. */
  accept(statements: readonly PolicyStatement[], now: Millis, out: PolicyOutput): void {
    const fresh = statements.filter((statement) => this.store.noveltyOf(statement) === "new");
    for (const statement of fresh) this.#put(statement, out);
    this.#passOn(fresh, undefined, out);
    this.#announce(now, out);
    this.#plan(now);
  }

  onPacket(
    peer: NodeId,
    bytes: Uint8Array,
    now: Millis,
    wall: WallMillis,
    out: PolicyOutput,
  ): DirectoryVerdict {
    const from = this.#peers.get(peer);
    if (from === undefined) return "ignored";
    if (!from.hasBudget(now)) return "limited";
    from.charge(bytes.length);
    const packet = decodePolicyPacket(bytes);
    if (packet === undefined) {
      from.charge(WASTE_COST_BYTES);
      return "malformed";
    }
    this.#asked.delete(peer);
    switch (packet.kind) {
      case "root":
        if (packet.isRoomy) this.#cramped.delete(peer);
        else this.#cramped.add(peer);
        if (packet.root === this.store.root()) {
          this.#behind.delete(peer);
          this.#disagreements.forget(peer);
          return "applied";
        }
        this.#asked.add(peer);
        out.send(peer, encodePolicyPacket({ kind: "have", hashes: this.#inventory() }));
        return "applied";
      case "have":
        this.#onHave(peer, packet.hashes, now, out);
        return "applied";
      case "want":
        this.#sendPolicies(peer, packet.hashes, out);
        return "applied";
      case "unknown":
        return "ignored";
      default: {
        const isProgress = this.#onPolicies(from, packet.messages, now, wall, out);
        const isListed = this.#wanted.has(peer);
        const isFetching = isProgress && packet.kind === "policies" && this.#fetch(peer, now, out);
        if (isProgress) {
          const isMore = isFetching || (!isListed && bytes.length > ANSWER_BYTES_MAX / 2);
          this.#expectedUntil = isMore ? ((now + EXPECTED_MS) as Millis) : undefined;
        }
        // The peer either sees that this agent has caught up, or sends what is still missing.
        if (!isFetching && (isProgress || packet.kind === "fresh")) this.#owed.add(peer);
        // A burst is announced once; a single statement after a pause is announced immediately.
        if (now >= this.#announceAt) this.#announce(now, out);
        return isProgress ? "applied" : "ignored";
      }
    }
  }

  nextDeadline(): Millis | undefined {
    const isOwing = this.#isChanged || this.#owed.size > 0;
    if (!isOwing && this.#expectedUntil === undefined) return this.#compareAt;
    const times = [this.#compareAt, this.#expectedUntil, isOwing ? this.#announceAt : undefined];
    return Math.min(...times.filter((time) => time !== undefined)) as Millis;
  }

  onDeadline(now: Millis, wall: WallMillis, out: PolicyOutput): void {
    if (now >= this.#announceAt) this.#announce(now, out);
    if (now >= (this.#expectedUntil ?? now)) this.#expectedUntil = undefined;
    if (this.#compareAt === undefined || now < this.#compareAt) return;
    this.#compareAt = undefined;
    for (const { hash } of this.store.expire(wall)) out.persist(hash, undefined);
    const peer = this.#peers.draw(this.#random, () => false);
    if (peer !== undefined && this.store.size > 0) this.#sendRoot(peer, out);
    this.#plan(now);
  }

  #plan(now: Millis): void {
    if (this.#compareAt !== undefined || this.#peers.size === 0 || this.store.size === 0) return;
    const share = 1 - JITTER + 2 * JITTER * this.#random.float();
    this.#compareAt = (now + COMPARE_INTERVAL_MS * share) as Millis;
  }

  /** Puts changes in force, and then confirms them to the peers that sent them. */
  #announce(now: Millis, out: PolicyOutput): void {
    if (!this.#isChanged && this.#owed.size === 0) return;
    if (this.#isChanged) out.changed();
    for (const peer of this.#owed) this.#sendRoot(peer, out);
    this.#isChanged = false;
    this.#owed.clear();
    const { size } = this.store;
    if (size >= PACED_STATEMENTS_MIN)
      this.#announceAt = (now + size * PACE_MS_PER_STATEMENT) as Millis;
  }

  /** All hashes. Objects come before deletions, which could fill the store of an older agent. */
  #inventory(): string[] {
    const hashes = [...this.store.hashes()];
    const isDeletion = (hash: string) => this.store.find(hash)?.object === null;
    return [...hashes.filter((hash) => !isDeletion(hash)), ...hashes.filter(isDeletion)];
  }

  #onHave(peer: NodeId, theirs: readonly string[], now: Millis, out: PolicyOutput): void {
    this.#wanted.set(peer, theirs.filter((hash) => !this.store.find(hash)).reverse());
    this.#fetch(peer, now, out);
    const known = new Set(theirs);
    const lacking = this.#inventory().filter((hash) => !known.has(hash));
    const complaint = this.#disagreements.note(peer, lacking, now);
    if (complaint !== undefined) out.refused(complaint);
    // A peer that takes no new objects must still learn of changes to those that it has.
    const isUpdate = (hash: string) => this.store.find(hash)?.basis.some((each) => known.has(each));
    const urgent = lacking.filter(isUpdate);
    this.#sendPolicies(peer, [...urgent, ...lacking.filter((hash) => !isUpdate(hash))], out);
  }

  /** Requests the next statements that the peer has listed; false if none is left. */
  #fetch(peer: NodeId, now: Millis, out: PolicyOutput): boolean {
    const wanted = this.#wanted.get(peer) ?? [];
    const hashes: string[] = [];
    while (wanted.length > 0 && hashes.length < WANTED_AT_A_TIME) {
      const hash = wanted.pop() as string;
      if (this.store.find(hash) === undefined && !this.#refused.has(hash, now)) hashes.push(hash);
    }
    // They stay listed until they arrive, because an answer may hold only some.
    wanted.push(...hashes.toReversed());
    if (hashes.length > 0) out.send(peer, encodePolicyPacket({ kind: "want", hashes }));
    else this.#wanted.delete(peer);
    return hashes.length > 0;
  }

  /** Returns false if there was nothing new. */
  #onPolicies(
    from: SyncPeer,
    messages: readonly Uint8Array[],
    now: Millis,
    wall: WallMillis,
    out: PolicyOutput,
  ): boolean {
    const fresh: PolicyStatement[] = [];
    for (const message of messages) {
      // Decoded messages are views into the packet; copy them so that storing one does not retain
      // it all.
      const statement = readKeptPolicy(new Uint8Array(message));
      const problem =
        typeof statement === "string" ? statement : this.#obstacle(statement, now, wall);
      if (problem === undefined && typeof statement !== "string") {
        this.#put(statement, out);
        fresh.push(statement);
        // The budget limits waste. What an operator has signed is needed, however much it is.
        from.charge(-message.length);
        continue;
      }
      if (problem === undefined || problem === OLD) continue;
      from.charge(WASTE_COST_BYTES);
      if (typeof statement !== "string") this.#refuse(statement, problem, now);
      out.refused(problem);
    }
    this.#passOn(fresh, from.id, out);
    this.#plan(now);
    return fresh.length > 0;
  }

  #obstacle(statement: PolicyStatement, now: Millis, wall: WallMillis): string | undefined {
    const novelty = this.store.noveltyOf(statement);
    if (novelty === "known" || novelty === "replaced") return OLD;
    if (this.#refused.has(statement.hash, now)) return OLD;
    if (statement.acceptedAt > wall + CLOCK_TOLERANCE_MS) return "it was accepted in the future";
    return this.validate(statement);
  }

  #refuse({ hash, signer: owner }: PolicyStatement, reason: string, now: Millis): void {
    const until = (now + REFUSAL_MS) as Millis;
    this.#refused.add(hash, { owner, reason, until, isTemporary: true });
  }

  #put(statement: PolicyStatement, out: PolicyOutput): void {
    const replaced = this.store.put(statement);
    out.persist(statement.hash, statement.message);
    for (const { hash } of this.#obsolete(statement, replaced)) out.persist(hash, undefined);
    this.#documents = undefined;
    this.#enforced = undefined;
    this.#isChanged = true;
  }

  /** Of the replaced versions of an object, those that need not be kept. */
  #obsolete(key: PolicyKey, replaced: readonly PolicyStatement[]): readonly PolicyStatement[] {
    const [current] = this.store.versions(key);
    return current === undefined ? replaced : this.#readable.onReplaced(current, replaced);
  }

  #passOn(
    statements: readonly PolicyStatement[],
    except: NodeId | undefined,
    out: PolicyOutput,
  ): void {
    if (statements.length === 0) return;
    const peers = this.#peers
      .some(FORWARD_PEERS_MAX, this.#random)
      .filter((peer) => peer !== except);
    for (const messages of batches(statements)) {
      const packet = encodePolicyPacket({ kind: "fresh", messages });
      for (const peer of peers) {
        this.#behind.add(peer);
        out.send(peer, packet);
      }
    }
  }

  #sendRoot(peer: NodeId, out: PolicyOutput): void {
    out.send(peer, encodePolicyPacket({ kind: "root", root: this.store.root(), isRoomy: true }));
  }

  /** Sends what fits into one packet; the receiver requests the rest. */
  #sendPolicies(peer: NodeId, hashes: readonly string[], out: PolicyOutput): void {
    const found = hashes.map((hash) => this.store.find(hash)).filter((each) => each !== undefined);
    const [messages] = batches(found);
    if (messages !== undefined) out.send(peer, encodePolicyPacket({ kind: "policies", messages }));
  }
}

const OLD = "nothing new";

function isDocument(statement: PolicyStatement): statement is PolicyStatement & PolicyDocument {
  return statement.object !== null;
}

function batches(statements: readonly PolicyStatement[]): Uint8Array[][] {
  const messages = statements.map(({ message }) => message);
  return batchesOf(messages, ANSWER_BYTES_MAX);
}
