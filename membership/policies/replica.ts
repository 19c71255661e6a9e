/**
 * This agent's replica of the mesh's policies. A new statement is forwarded to the connected peers
 * immediately and reaches every agent within a few hops. Losses are repaired by periodically
 * comparing stores with a random peer. A mesh without policies sends nothing.
 */
import type { PolicyDocument, PolicyKey, PolicyObject } from "../../core/policy.ts";
import type { Random, Verifier } from "../../core/seams.ts";
import { CLOCK_TOLERANCE_MS } from "../../core/trust/certificate.ts";
import type { Millis, NodeId, WallMillis } from "../../core/types.ts";
import type { DirectoryVerdict } from "../directory/anti-entropy.ts";
import { SyncPeer, SyncPeers } from "../directory/anti-entropy-peers.ts";
import type { OwnerCheck } from "../directory/document-codec.ts";
import { Quarantine } from "../directory/quarantine.ts";
import { decodePolicyPacket, encodePolicyPacket } from "./packets.ts";
import { PolicyStore } from "./policy-store.ts";
import { ReadableVersions } from "./readable-versions.ts";
import { type PolicyStatement, readPolicy, validatePolicy } from "./statement.ts";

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
  #compareAt: Millis | undefined;
  #documents: readonly PolicyDocument[] | undefined;

  constructor(options: PolicyReplicaOptions) {
    this.#options = options;
    this.#random = options.random;
    this.#readable = new ReadableVersions(options.isReadable);
  }

  /** Every object in force, as far as possible in a version that this agent can read. */
  enforced(): readonly PolicyDocument[] {
    return [...this.store.objects()].flatMap(([current]) => {
      const statement = current && (this.#readable.find(current) ?? current);
      return statement !== undefined && isDocument(statement) ? [statement] : [];
    });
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
    if (this.#peers.size === 0) this.#compareAt = undefined;
  }

  /** Loads a message that was persisted before the last stop; returns false if it is obsolete. */
  restore(message: Uint8Array): boolean {
    const statement = readPolicy(message);
    if (typeof statement === "string") return false;
    const novelty = this.store.noveltyOf(statement);
    if (novelty !== "new" && novelty !== "replaced") return false;
    const replaced = novelty === "new" ? this.store.put(statement) : [statement];
    this.#documents = undefined;
    return !this.#obsolete(statement, replaced).includes(statement);
  }

  /** Connected agents that may not have the newest policies. */
  get behind(): ReadonlySet<NodeId> {
    return this.#behind;
  }

  /** True while a peer has policies that have not arrived yet. */
  get isCatchingUp(): boolean {
    return this.#asked.size > 0;
  }

  /** The reason why other agents would refuse the statement; undefined if they would accept it. */
  faultOf(statement: PolicyStatement): string | undefined {
    if (this.store.noveltyOf(statement) === "full") return "the mesh holds too many policies";
    const { verifier, checkCertificate } = this.#options;
    return validatePolicy(statement, verifier, checkCertificate);
  }

  /** Stores valid statements that this agent has accepted, and forwards them to other agents. */
  accept(statements: readonly PolicyStatement[], now: Millis, out: PolicyOutput): void {
    const fresh = statements.filter((statement) => this.store.noveltyOf(statement) === "new");
    for (const statement of fresh) this.#put(statement, out);
    this.#passOn(fresh, undefined, out);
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
        if (packet.root === this.store.root()) {
          this.#behind.delete(peer);
          return "applied";
        }
        this.#asked.add(peer);
        out.send(peer, encodePolicyPacket({ kind: "have", hashes: [...this.store.hashes()] }));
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
        // The peer either sees that this agent has caught up, or sends what is still missing.
        if (isProgress || packet.kind === "fresh") this.#sendRoot(peer, out);
        return isProgress ? "applied" : "ignored";
      }
    }
  }

  nextDeadline(): Millis | undefined {
    return this.#compareAt;
  }

  onDeadline(now: Millis, wall: WallMillis, out: PolicyOutput): void {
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

  #onHave(peer: NodeId, theirs: readonly string[], now: Millis, out: PolicyOutput): void {
    const known = new Set(theirs);
    const wanted = theirs.filter(
      (hash) => this.store.find(hash) === undefined && !this.#refused.has(hash, now),
    );
    if (wanted.length > 0) {
      const hashes = wanted.slice(0, WANTED_AT_A_TIME);
      out.send(peer, encodePolicyPacket({ kind: "want", hashes }));
    }
    const lacking = [...this.store.hashes()].filter((hash) => !known.has(hash));
    this.#sendPolicies(peer, lacking, out);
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
      const statement = readPolicy(new Uint8Array(message));
      const problem =
        typeof statement === "string" ? statement : this.#obstacle(statement, now, wall);
      if (problem === undefined && typeof statement !== "string") {
        this.#put(statement, out);
        fresh.push(statement);
        continue;
      }
      from.charge(WASTE_COST_BYTES);
      if (problem === undefined || problem === OLD) continue;
      if (typeof statement !== "string") this.#refuse(statement, problem, now);
      out.refused(problem);
    }
    this.#passOn(fresh, from.id, out);
    this.#plan(now);
    return fresh.length > 0;
  }

  #obstacle(statement: PolicyStatement, now: Millis, wall: WallMillis): string | undefined {
    if (this.store.noveltyOf(statement) !== "new" || this.#refused.has(statement.hash, now)) {
      return OLD;
    }
    if (statement.acceptedAt > wall + CLOCK_TOLERANCE_MS) return "it was accepted in the future";
    return this.faultOf(statement);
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
    out.changed();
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
    out.send(peer, encodePolicyPacket({ kind: "root", root: this.store.root() }));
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
  const all: Uint8Array[][] = [];
  let bytes = 0;
  for (const { message } of statements) {
    const last = all.at(-1);
    bytes += message.length;
    if (last !== undefined && bytes <= ANSWER_BYTES_MAX) last.push(message);
    else {
      all.push([message]);
      bytes = message.length;
    }
  }
  return all;
}
