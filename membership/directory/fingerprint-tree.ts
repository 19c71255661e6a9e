/**
 * A Merkle tree over everything in a node's directory. Two nodes find out with 16 bytes that their
 * stores are equal, and with a few kilobytes where they differ. Owners are distributed over 4,096
 * leaves by hash; each inner node has 16 children. A fingerprint is the truncated SHA-256 of
 * everything below in a fixed order, never a sum, so that documents cannot be crafted to cancel
 * each other out. It is computed on demand.
 *
 * Nodes are immutable: a change creates new ones along its path and shares the others. Each node
 * remembers the last change applied to it, so that trees which start out shared and receive the
 * same statements stay shared, as those of ten thousand simulated nodes do. This links each
 * version to the next, from the empty tree on, so a tree that was never forked soon stops doing it.
 */
import { hash32 } from "../../core/hash.ts";
import { fromHex, sha256 } from "../../core/trust/sha256.ts";
import type { NodeId } from "../../core/types.ts";
import type { Statement, StatementOrder } from "./document-codec.ts";
import { OwnerRecord } from "./owner-record.ts";

export const FINGERPRINT_BYTES = 16;
export const FANOUT = 16;
/** Number of levels of inner nodes, starting at 0 for the root; the leaves are at this level. */
export const LEAF_LEVEL = 3;
/** The fingerprints of all children of an inner node. */
export const BLOCK_BYTES = FANOUT * FINGERPRINT_BYTES;

export interface TreeItem extends StatementOrder {
  readonly owner: NodeId;
  readonly part: number;
}

/** Puts a statement in its place, replacing any earlier one, or removes it. */
interface Change {
  readonly statement: Statement;
  readonly isRemoval: boolean;
  /** Whether nodes keep the result for other trees. */
  readonly isShared: boolean;
}

interface TreeNode {
  readonly owners: number;
  readonly statements: number;
  readonly bytes: number;
  fingerprint(): Uint8Array;
  with(change: Change, leaf: number): TreeNode;
  find(owner: NodeId, leaf: number): OwnerRecord | undefined;
  /** Appends the records below this node, in order. */
  collect(into: OwnerRecord[]): void;
}

const SHARED_CHANGES = 64;
const EMPTY = new Uint8Array(FINGERPRINT_BYTES);
const EMPTY_BLOCK = new Uint8Array(BLOCK_BYTES);

class Leaf implements TreeNode {
  /** Sorted by owner. */
  readonly #records: readonly OwnerRecord[];
  readonly statements: number;
  readonly bytes: number;
  #fingerprint: Uint8Array | undefined;
  #last: { readonly change: Change; readonly result: Leaf } | undefined;

  constructor(records: readonly OwnerRecord[]) {
    this.#records = records;
    let [statements, bytes] = [0, 0];
    for (const record of records) {
      statements += record.parts.length;
      for (const { message } of record.parts) bytes += message.length;
    }
    this.statements = statements;
    this.bytes = bytes;
  }

  get owners(): number {
    return this.#records.length;
  }

  fingerprint(): Uint8Array {
    this.#fingerprint ??= this.#records.length === 0 ? EMPTY : leafFingerprint(this);
    return this.#fingerprint;
  }

  find(owner: NodeId): OwnerRecord | undefined {
    for (const record of this.#records) if (record.owner === owner) return record;
    return undefined;
  }

  collect(into: OwnerRecord[]): void {
    for (const record of this.#records) into.push(record);
  }

  with(change: Change): Leaf {
    const last = this.#last;
    if (last !== undefined && isSameChange(last.change, change)) return last.result;
    const result = this.#changed(change);
    if (change.isShared) this.#last = { change, result };
    return result;
  }

  #changed({ statement, isRemoval }: Change): Leaf {
    const { owner, part } = statement;
    const before = this.find(owner) ?? new OwnerRecord(owner, [], undefined);
    const after = isRemoval ? before.without(part) : before.with(statement);
    const others = this.#records.filter((record) => record !== before);
    if (after.parts.length === 0) return new Leaf(others);
    const at = others.findIndex((record) => record.owner > owner);
    return new Leaf(others.toSpliced(at < 0 ? others.length : at, 0, after));
  }
}

const EMPTY_LEAF = new Leaf([]);

class Inner implements TreeNode {
  readonly #level: number;
  readonly #children: readonly TreeNode[];
  readonly owners: number;
  readonly statements: number;
  readonly bytes: number;
  #block: Uint8Array | undefined;
  #fingerprint: Uint8Array | undefined;
  #last: { readonly child: TreeNode; readonly index: number; readonly result: Inner } | undefined;

  constructor(level: number, children: readonly TreeNode[]) {
    this.#level = level;
    this.#children = children;
    let [owners, statements, bytes] = [0, 0, 0];
    for (const child of children) {
      owners += child.owners;
      statements += child.statements;
      bytes += child.bytes;
    }
    this.owners = owners;
    this.statements = statements;
    this.bytes = bytes;
  }

  /** The concatenated fingerprints of the children. */
  block(): Uint8Array {
    if (this.statements === 0) return EMPTY_BLOCK;
    if (this.#block === undefined) {
      this.#block = new Uint8Array(BLOCK_BYTES);
      for (const [index, child] of this.#children.entries()) {
        this.#block.set(child.fingerprint(), index * FINGERPRINT_BYTES);
      }
    }
    return this.#block;
  }

  fingerprint(): Uint8Array {
    this.#fingerprint ??= this.statements === 0 ? EMPTY : fingerprintOf(this.block());
    return this.#fingerprint;
  }

  child(index: number): TreeNode {
    return this.#children[index] as TreeNode;
  }

  find(owner: NodeId, leaf: number): OwnerRecord | undefined {
    return this.child(this.#indexOf(leaf)).find(owner, leaf);
  }

  collect(into: OwnerRecord[]): void {
    for (const child of this.#children) if (child.statements > 0) child.collect(into);
  }

  with(change: Change, leaf: number): Inner {
    const index = this.#indexOf(leaf);
    const before = this.child(index);
    const child = before.with(change, leaf);
    if (child === before) return this;
    const last = this.#last;
    if (last !== undefined && last.child === child && last.index === index) return last.result;
    const result = new Inner(this.#level, this.#children.with(index, child));
    if (change.isShared) this.#last = { child, index, result };
    return result;
  }

  #indexOf(leaf: number): number {
    return (leaf >>> (4 * (LEAF_LEVEL - 1 - this.#level))) % FANOUT;
  }
}

const EMPTY_TREES: readonly TreeNode[] = emptyTrees();
const EMPTY_TREE = EMPTY_TREES[0] as Inner;

export class FingerprintTree {
  #root: Inner;
  /** How many more changes are kept for other trees. */
  #sharedChanges = SHARED_CHANGES;

  constructor(root: Inner = EMPTY_TREE) {
    this.#root = root;
  }

  /** An independent tree with the same content, which the two share. */
  fork(): FingerprintTree {
    const other = new FingerprintTree(this.#root);
    this.#sharedChanges = other.#sharedChanges = Number.POSITIVE_INFINITY;
    return other;
  }

  /** Number of statements. */
  get size(): number {
    return this.#root.statements;
  }

  get owners(): number {
    return this.#root.owners;
  }

  /** Total size of all messages. */
  get bytes(): number {
    return this.#root.bytes;
  }

  get(owner: NodeId): OwnerRecord | undefined {
    return this.#root.find(owner, leafOf(owner));
  }

  /** A snapshot of all owners' records, unaffected by later changes. */
  records(): readonly OwnerRecord[] {
    return recordsOf(this.#root);
  }

  /** Stores a statement, replacing the previous one of the same owner and part. */
  put(statement: Statement): void {
    this.#change(statement, false);
  }

  remove(statement: Statement): void {
    if (this.get(statement.owner)?.part(statement.part) === undefined) return;
    this.#change(statement, true);
  }

  #change(statement: Statement, isRemoval: boolean): void {
    const isShared = this.#sharedChanges > 0;
    if (isShared) this.#sharedChanges -= 1;
    this.#root = this.#root.with({ statement, isRemoval, isShared }, leafOf(statement.owner));
  }

  root(): Uint8Array {
    return this.#root.fingerprint();
  }

  /** The fingerprints of the children of inner node `prefix` at `level` (0 to 2). Read-only. */
  block(level: number, prefix: number): Uint8Array {
    return (this.#at(level, prefix) as Inner).block();
  }

  /** Everything below node `prefix` at `level` (3 for a single leaf), in a fixed order. */
  itemsUnder(level: number, prefix: number): Statement[] {
    return recordsOf(this.#at(level, prefix)).flatMap(({ parts }) => parts);
  }

  /** True if more than `limit` items lie below the node. */
  hasMoreThan(level: number, prefix: number, limit: number): boolean {
    return this.#at(level, prefix).statements > limit;
  }

  #at(level: number, prefix: number): TreeNode {
    let node: TreeNode = this.#root;
    for (let above = level - 1; above >= 0; above -= 1) {
      node = (node as Inner).child((prefix >>> (4 * above)) % FANOUT);
    }
    return node;
  }
}

/** The leaf of an owner, 0 to 4,095, the same on every node. */
function leafOf(owner: NodeId): number {
  return hash32(owner) >>> (32 - 4 * LEAF_LEVEL);
}

/** One empty node per level. */
function emptyTrees(): TreeNode[] {
  const nodes: TreeNode[] = [EMPTY_LEAF];
  for (let level = LEAF_LEVEL - 1; level >= 0; level -= 1) {
    const below = nodes[0] as TreeNode;
    nodes.unshift(
      new Inner(
        level,
        Array.from({ length: FANOUT }, () => below),
      ),
    );
  }
  return nodes;
}

function recordsOf(node: TreeNode): OwnerRecord[] {
  const records: OwnerRecord[] = [];
  node.collect(records);
  return records;
}

function isSameChange(one: Change, other: Change): boolean {
  return one.statement === other.statement && one.isRemoval === other.isRemoval;
}

/** The hash of a message covers its owner, part, epoch and seq, so hashing the hashes is enough. */
function leafFingerprint(leaf: Leaf): Uint8Array {
  const bytes = new Uint8Array(leaf.statements * FINGERPRINT_BYTES);
  let at = 0;
  for (const { parts } of recordsOf(leaf)) {
    for (const { hash } of parts) {
      bytes.set(fromHex(hash), at);
      at += FINGERPRINT_BYTES;
    }
  }
  return fingerprintOf(bytes);
}

function fingerprintOf(bytes: Uint8Array): Uint8Array {
  return sha256(bytes).subarray(0, FINGERPRINT_BYTES);
}
