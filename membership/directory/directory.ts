/**
 * The signed directory: what every agent offers, as last published by that agent. Only the owner
 * writes its statements; every node stores the newest of each by (epoch, seq, hash), so all stores
 * converge in whatever order messages arrive. Pushes make this fast, anti-entropy makes it certain.
 * Once the lease of an absent owner's document has expired, the document is neither kept nor
 * accepted, so it cannot reappear.
 */
import { readCertificate } from "../../core/trust/certificate.ts";
import { isPlace } from "../../core/trust/fields.ts";
import { toHex } from "../../core/trust/sha256.ts";
import type { Millis, NodeId, WallMillis } from "../../core/types.ts";
import { earlier } from "../deadline.ts";
import { AntiEntropy, type DirectoryVerdict, type SyncContext } from "./anti-entropy.ts";
import { CloneSightings } from "./clone-sightings.ts";
import type { DirectoryOptions, DirectoryOutput } from "./contract.ts";
import type { OwnerDocument } from "./document.ts";
import { HEAD_PART, type Statement } from "./document-codec.ts";
import { instanceKey, type OwnContent, validateInstance } from "./document-fields.ts";
import { FingerprintTree } from "./fingerprint-tree.ts";
import { partsOver } from "./lease.ts";
import { OwnStatements } from "./own-statements.ts";
import { type Screened, Screening } from "./screening.ts";
import { freshReader, type StatementReader } from "./statement-reader.ts";

export type {
  DirectoryConfig,
  DirectoryOptions,
  DirectoryOutput,
  DirectoryReport,
} from "./contract.ts";
export { DIRECTORY_DEFAULTS } from "./contract.ts";
export type { OwnContent } from "./document-fields.ts";

const TOPIC_PREFIX = "grapevine/directory/1/";
const REGIONS_MAX = 64;

export class Directory {
  readonly #options: DirectoryOptions;
  readonly #regions = new Set<string>();
  #tree = new FingerprintTree();
  readonly #reader: StatementReader;
  readonly #screening: Screening;
  readonly #own: OwnStatements;
  readonly #antiEntropy: AntiEntropy;
  /** Owners loaded from disk that have not been reported yet. */
  readonly #restored = new Set<NodeId>();
  #sweepAt: Millis | undefined;
  readonly #clones = new CloneSightings();
  #now = 0 as Millis;

  constructor(options: DirectoryOptions) {
    const { self, epoch, nonce, config, random, signer } = options;
    this.#options = options;
    this.#reader = options.reader ?? freshReader;
    this.#screening = new Screening({
      ...options,
      reader: this.#reader,
      tree: () => this.#tree,
      isPresent: (owner) => this.#isPresent(owner),
    });
    const { leaseMs, publishIntervalMs } = config;
    const own = { self, epoch, nonce, leaseMs, publishIntervalMs };
    this.#own = new OwnStatements(own, random.fork("own"), signer);
    this.#regions.add(config.region);
    this.#antiEntropy = new AntiEntropy(config.antiEntropy, random.fork("anti-entropy"), {
      tree: () => this.#tree,
      find: ({ owner, part }) => this.#tree.get(owner)?.part(part),
      isRefused: (hash) => this.#screening.isRefused(hash, this.#now),
      isElsewhere: (peer) => this.#isElsewhere(peer),
    });
  }

  /**
   * Sets what this node offers. The certificate overrides name, zone and region if it contains
   * them; instances that it does not allow are reported and left out. The change is visible in this
   * node's own view immediately. It is published immediately if nothing was published recently,
   * otherwise within publishIntervalMs. Content that validateOwnContent rejects for more than a
   * single instance is an assertion failure. To register an instance as failing from the start,
   * call setFailing first.
   */
  setOwn(content: OwnContent, now: Millis, wall: WallMillis, out: DirectoryOutput): void {
    this.#now = now;
    const allowed = this.#allowed(content, out);
    this.#noteRegion(allowed.region);
    if (this.#own.setContent(allowed, now)) out.changed(this.#options.self);
    this.#publishDue(now, wall, out);
  }

  /** Sets which of this node's instances fail their health checks, by "namespace/name/id". */
  setFailing(
    failing: readonly string[],
    now: Millis,
    wall: WallMillis,
    out: DirectoryOutput,
  ): void {
    this.#now = now;
    if (this.#own.setFailing(failing, now)) out.changed(this.#options.self);
    this.#publishDue(now, wall, out);
  }

  /** Returns "reject" only for what no honest node forwards, whatever its version or clock. */
  onPublished(
    topic: string,
    message: Uint8Array,
    now: Millis,
    wall: WallMillis,
    out: DirectoryOutput,
  ): "accept" | "ignore" | "reject" {
    this.#now = now;
    const region = topic.startsWith(TOPIC_PREFIX) ? topic.slice(TOPIC_PREFIX.length) : undefined;
    if (region === undefined) return "ignore";
    const verdict = this.#admit(message, true, region, now, wall, out);
    if (verdict === "applied" || verdict === "known") return "accept";
    return verdict === "malformed" || verdict === "forged" ? "reject" : "ignore";
  }

  onPacket(
    peer: NodeId,
    packet: Uint8Array,
    now: Millis,
    wall: WallMillis,
    out: DirectoryOutput,
  ): DirectoryVerdict {
    this.#now = now;
    const verdict = this.#antiEntropy.onPacket(peer, packet, this.#context(now, wall, out));
    this.#publishDue(now, wall, out);
    return verdict;
  }

  /** A control connection was established; starts a comparison with the peer immediately. */
  onPeerUp(peer: NodeId, now: Millis, wall: WallMillis, out: DirectoryOutput): void {
    this.#now = now;
    this.#antiEntropy.onPeerUp(peer, this.#context(now, wall, out));
  }

  onPeerDown(peer: NodeId, _now: Millis): void {
    this.#antiEntropy.onPeerDown(peer);
  }

  /** The failure detector's state for a member has changed. */
  onMemberState(peer: NodeId): void {
    if (this.#isPresent(peer)) this.#screening.releaseTemporary(peer);
  }

  /** Loads a message that was passed to persist before the last stop. */
  restore(message: Uint8Array, now: Millis, wall: WallMillis): DirectoryVerdict {
    this.#now = now;
    const silent: DirectoryOutput = {
      send: () => {},
      publish: () => {},
      persist: () => {},
      changed: (owner) => this.#restored.add(owner),
    };
    return asVerdict(this.#admit(message, false, undefined, now, wall, silent));
  }

  /** The store; read-only. */
  get store(): FingerprintTree {
    return this.#tree;
  }

  /**
   * Starts with a copy of another node's store, which includes this node's statements; nothing is
   * published.
   */
  takeOver(store: FingerprintTree, regions: Iterable<string>, now: Millis): void {
    this.#tree = store.fork();
    for (const region of regions) this.#noteRegion(region);
    this.#sweepAt ??= (now + this.#options.config.sweepIntervalMs) as Millis;
  }

  onDeadline(now: Millis, wall: WallMillis, out: DirectoryOutput): void {
    this.#now = now;
    for (const owner of this.#restored) out.changed(owner);
    this.#restored.clear();
    this.#publishDue(now, wall, out);
    this.#antiEntropy.onDeadline(this.#context(now, wall, out));
    if (this.#sweepAt !== undefined && now >= this.#sweepAt) this.#sweep(now, wall, out);
  }

  nextDeadline(): Millis | undefined {
    if (this.#restored.size > 0) return this.#now;
    const session = earlier(this.#own.nextDeadline(), this.#antiEntropy.nextDeadline());
    return earlier(session, this.#sweepAt);
  }

  /**
   * The owner's newest complete document. For this node itself, the content last set, published or
   * not.
   */
  get(owner: NodeId): OwnerDocument | undefined {
    const own = owner === this.#options.self ? this.#own.document() : undefined;
    return own ?? this.#tree.get(owner)?.document;
  }

  /** "namespace/name/id" of the owner's instances that fail their health checks. */
  failing(owner: NodeId): ReadonlySet<string> {
    if (owner === this.#options.self && this.#own.document() !== undefined) {
      return this.#own.failing();
    }
    return this.#tree.get(owner)?.failing ?? new Set();
  }

  /** Whether a document of this identity with a valid certificate has arrived. */
  isCertified(owner: NodeId): boolean {
    return this.#screening.isCertified(owner) || this.holds(owner);
  }

  /** True while anything from this owner is stored, complete or not. */
  holds(owner: NodeId): boolean {
    return this.#tree.get(owner) !== undefined;
  }

  *owners(): IterableIterator<NodeId> {
    for (const { owner } of this.#tree.records()) yield owner;
  }

  /** Equal on two nodes if and only if their stores are equal. */
  root(): string {
    return toHex(this.#tree.root());
  }

  get hasAgreed(): boolean {
    return this.#antiEntropy.hasAgreed;
  }

  /** Topics to subscribe to, one per known region; more may be added after `changed`. */
  topics(): readonly string[] {
    return [...this.#regions].map(topicOf);
  }

  /** Number of documents stored, counting each part separately. */
  parts(): number {
    let parts = 0;
    for (const record of this.#tree.records()) parts += record.parts.length;
    return parts;
  }

  snapshot() {
    return {
      root: this.root(),
      storedBytes: this.#tree.bytes,
      quarantined: this.#screening.refused,
      statements: [...this.#tree.records()].flatMap((record) =>
        record.parts.map(({ owner, part, epoch, seq, hash }) => {
          return { owner, part, epoch, seq, hash };
        }),
      ),
    };
  }

  #context(now: Millis, wall: WallMillis, out: DirectoryOutput): SyncContext {
    return {
      now,
      send: (peer, packet) => out.send(peer, packet),
      admit: (message, isPush) =>
        asVerdict(this.#admit(message, isPush, undefined, now, wall, out)),
    };
  }

  #admit(
    message: Uint8Array,
    isPush: boolean,
    region: string | undefined,
    now: Millis,
    wall: WallMillis,
    out: DirectoryOutput,
  ): Screened {
    const screened = this.#screening.screen(message, isPush, region, now, wall, out);
    if (typeof screened === "string") return screened;
    this.#accept(screened, now, out);
    return "applied";
  }

  #accept(statement: Statement, now: Millis, out: DirectoryOutput): void {
    const { owner, part, epoch, seq } = statement;
    const stored = this.#tree.get(owner)?.part(part);
    if (stored !== undefined && stored.epoch === epoch && stored.seq === seq) {
      out.report?.({ kind: "equivocation", owner, epoch, seq });
    }
    if (owner === this.#options.self) this.#onOwnSeen(statement, now, out);
    this.#tree.put(statement);
    if (statement.kind === "owner") {
      this.#noteRegion(statement.document.region);
      out.persist(owner, statement.message, statement.part);
    }
    out.changed(owner);
    this.#sweepAt ??= (now + this.#options.config.sweepIntervalMs) as Millis;
  }

  /** Handles a statement under this node's key that this process did not make. */
  #onOwnSeen(statement: Statement, now: Millis, out: DirectoryOutput): void {
    if (!this.#own.isAhead(statement)) return;
    const { epoch, seq } = statement;
    let notBefore = now;
    if (statement.part === HEAD_PART) {
      this.#clones.add(now);
      notBefore = this.#clones.answerAt(now);
      if (this.#clones.isClone && statement.kind === "owner") {
        out.report?.({ kind: "duplicate_identity", nonce: statement.document.nonce });
      }
    }
    this.#own.outrun({ epoch, seq }, notBefore);
    out.report?.({ kind: "outrun", epoch, seq });
  }

  #publishDue(now: Millis, wall: WallMillis, out: DirectoryOutput): void {
    const { self, config } = this.#options;
    const fresh: Uint8Array[] = [];
    for (;;) {
      const messages = this.#own.issue(now, wall);
      if (messages.length === 0) break;
      fresh.push(...messages);
    }
    if (fresh.length === 0) return;
    // Other nodes accept a document only on the topic of its region; otherwise anti-entropy spreads
    // it.
    const isPublished = config.pushEnabled && this.#own.document()?.region === config.region;
    for (const message of fresh) {
      const { statement } = this.#reader.read(message);
      if (typeof statement === "string") throw new Error(`own statement is invalid: ${statement}`);
      this.#tree.put(statement);
      if (statement.kind === "owner") out.persist(self, message, statement.part);
      if (isPublished) out.publish(topicOf(config.region), message);
    }
    if (config.pushEnabled) this.#antiEntropy.push(fresh, this.#context(now, wall, out));
    this.#sweepAt ??= (now + config.sweepIntervalMs) as Millis;
  }

  /** Drops expired documents of owners that are not present members. */
  #sweep(now: Millis, wall: WallMillis, out: DirectoryOutput): void {
    this.#sweepAt = (now + this.#options.config.sweepIntervalMs) as Millis;
    for (const record of this.#tree.records()) {
      const over = partsOver(record, this.#isPresent(record.owner), wall);
      for (const statement of over) this.#tree.remove(statement);
      if (over.length > 0) out.changed(record.owner);
      if (over.some(({ part }) => part === HEAD_PART)) {
        out.report?.({ kind: "expired", owner: record.owner });
      }
    }
  }

  #allowed(content: OwnContent, out: DirectoryOutput): OwnContent {
    const { self, checkCertificate } = this.#options;
    const verdict = checkCertificate(self, content.certificate);
    const certificate = readCertificate(content.certificate);
    const valid = new Set(this.#own.document()?.instances);
    const instances = content.instances.filter((entry) => {
      const problem = valid.has(entry) ? undefined : validateInstance(entry);
      const mayOffer = !verdict.ok || verdict.mayOffer(entry.namespace, entry.name);
      if (problem === undefined && mayOffer) return true;
      const reason =
        problem ??
        `this node's certificate does not let it offer ${entry.namespace}/${entry.name}; issue ` +
          `one with --services`;
      out.report?.({ kind: "not_offered", instance: instanceKey(entry), reason });
      return false;
    });
    return {
      ...content,
      instances,
      name: certificate?.name ?? content.name,
      zone: certificate?.zone || content.zone,
      region: certificate?.region || content.region,
    };
  }

  #noteRegion(region: string): void {
    if (this.#regions.size < REGIONS_MAX && isPlace(region)) this.#regions.add(region);
  }

  #isElsewhere(peer: NodeId): boolean {
    const zone = this.#tree.get(peer)?.document?.zone;
    return zone !== undefined && zone !== this.#own.document()?.zone;
  }

  /** True if the owner is a present member; its documents are then kept whatever the clocks say. */
  #isPresent(owner: NodeId): boolean {
    if (owner === this.#options.self) return true;
    const state = this.#options.memberState(owner);
    return state === "alive" || state === "suspect";
  }
}

/** The topic on which owners in a region publish. */
export function topicOf(region: string): string {
  return TOPIC_PREFIX + region;
}

function asVerdict(screened: Screened): DirectoryVerdict {
  return screened === "known" || screened === "refused" ? "ignored" : screened;
}
