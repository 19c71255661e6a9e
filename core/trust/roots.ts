/**
 * Root rotation. An authority signs a list of its roots whenever they change: first one that adds the new
 * root, later one that drops the old. Each list is signed by a root of the list before and names that
 * list's hash. The whole history travels as one statement, so that a host that was off for any number of
 * rotations can follow it from the root that it knows.
 */
import { decode, encode } from "../codec.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId } from "../types.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isText, isTime, isTrustDomain } from "./fields.ts";
import { isListOf } from "./patterns.ts";
import { sha256, toHex } from "./sha256.ts";

/** Enough trusted authorities to replace them without interruption. */
export const ROOTS_MAX = 16;
/** A rotation takes two lists. */
export const ROOT_LISTS_MAX = 64;
const HISTORY_BYTES_MAX = 48 * 1024;
const LIST_VERSION = 1;

export interface RootList {
  readonly trustDomain: string;
  readonly signer: NodeId;
  /** The newest root is last. */
  readonly roots: readonly NodeId[];
  /** Unix milliseconds. */
  readonly signedAt: number;
  /** The hash of the list before; "" in the first. */
  readonly previous: string;
  readonly hash: string;
  readonly bytes: Uint8Array;
}

export interface RootHistory {
  /** The oldest first. */
  readonly lists: readonly RootList[];
  /** The authority's first root, which identifies it. */
  readonly founder: NodeId;
  readonly roots: readonly NodeId[];
  /** When each former root was dropped. */
  readonly retired: ReadonlyMap<NodeId, number>;
  readonly bytes: Uint8Array;
}

/** Returns the history with one more list. */
export function extendHistory(
  history: RootHistory | undefined,
  list: Pick<RootList, "trustDomain" | "roots" | "signedAt">,
  signer: Signer,
): Uint8Array {
  const earlier = history?.lists ?? [];
  const previous = earlier.at(-1)?.hash ?? "";
  const fields = { ...list, version: LIST_VERSION, signer: signer.id, previous };
  const added = sealEnvelope(ENVELOPE_KINDS.roots, fields, signer);
  return new Uint8Array(encode([...earlier.map(({ bytes }) => bytes), added]));
}

/** The history as it was after its first lists. */
export function shortenHistory({ lists }: RootHistory, length: number): Uint8Array {
  return new Uint8Array(encode(lists.slice(0, length).map(({ bytes }) => bytes)));
}

/** Decodes a history and checks that its lists follow each other, but verifies no signature. */
export function readHistory(bytes: Uint8Array): RootHistory | undefined {
  const items = bytes.length > HISTORY_BYTES_MAX ? undefined : decode(bytes);
  if (!isListOf(items, (item) => item instanceof Uint8Array, ROOT_LISTS_MAX)) return undefined;
  const lists: RootList[] = [];
  const retired = new Map<NodeId, number>();
  let dropped: readonly NodeId[] = [];
  for (const item of items) {
    const list = readList(item);
    const before = lists.at(-1);
    if (list === undefined || list.previous !== (before?.hash ?? "")) return undefined;
    if (!(before ?? list).roots.includes(list.signer)) return undefined;
    // A repeated list postpones the time of the last drop, which agents may have refused until then.
    if (before?.roots.join() !== list.roots.join()) {
      dropped = before?.roots.filter((root) => !list.roots.includes(root)) ?? [];
    }
    for (const root of dropped) retired.set(root, list.signedAt);
    lists.push(list);
  }
  const [first, last] = [lists[0], lists.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  return { lists, founder: first.signer, roots: last.roots, retired, bytes };
}

function readList(bytes: Uint8Array): RootList | undefined {
  const envelope = openEnvelope(bytes);
  if (envelope?.kind !== ENVELOPE_KINDS.roots) return undefined;
  const { version, trustDomain, signer, roots, signedAt, previous } = envelope.fields;
  if (version !== LIST_VERSION || !isTrustDomain(trustDomain)) return undefined;
  if (!isNodeId(signer) || !isTime(signedAt) || !isText(previous, 64)) return undefined;
  if (!isListOf(roots, isNodeId, ROOTS_MAX) || roots.length === 0) return undefined;
  return { trustDomain, signer, roots, signedAt, previous, hash: toHex(sha256(bytes)), bytes };
}

/** The roots that a node trusts: those that it was given, as changed by their histories. */
export class Roots {
  readonly #trustDomain: string;
  readonly #verifier: Verifier;
  readonly #anchors: readonly NodeId[];
  readonly #histories = new Map<NodeId, RootHistory>();
  #current: readonly NodeId[];
  #retired: ReadonlyMap<NodeId, number> = new Map();
  #founders: ReadonlyMap<NodeId, NodeId> = new Map();

  /** Histories that do not lead on from the anchors are ignored. */
  constructor(
    trustDomain: string,
    anchors: readonly NodeId[],
    verifier: Verifier,
    histories: readonly Uint8Array[] = [],
  ) {
    this.#trustDomain = trustDomain;
    this.#anchors = anchors;
    this.#current = anchors;
    this.#verifier = verifier;
    for (const history of histories) this.take(history);
  }

  get current(): readonly NodeId[] {
    return this.#current;
  }

  /** What these roots signed before they were dropped stays valid, but admits no member. */
  get retired(): ReadonlyMap<NodeId, number> {
    return this.#retired;
  }

  /** The first root of each root's authority, if that has rotated. */
  get founders(): ReadonlyMap<NodeId, NodeId> {
    return this.#founders;
  }

  histories(): Uint8Array[] {
    return [...this.#histories.values()].map(({ bytes }) => bytes);
  }

  /** Whether a newer root replaces this one, now or when the rotation ends. */
  isSuperseded(root: NodeId): boolean {
    for (const { roots, retired } of this.#histories.values()) {
      if (retired.has(root) || roots.slice(0, -1).includes(root)) return true;
    }
    return false;
  }

  /** Returns the history if it would be taken, false if it is not newer, or why it is refused. */
  check(bytes: Uint8Array): RootHistory | false | string {
    const history = readHistory(bytes);
    if (history === undefined) return "it is not a list of roots";
    const { lists, founder } = history;
    const known = this.#histories.get(founder)?.lists ?? [];
    const shared = Math.min(known.length, lists.length);
    if (shared > 0 && lists[shared - 1]?.hash !== known[shared - 1]?.hash) {
      return "it contradicts the list in force, so two copies of the authority have rotated its root";
    }
    if (lists.length <= known.length) return false;
    const added = lists.slice(known.length);
    const isOurs = ({ trustDomain }: RootList) => trustDomain === this.#trustDomain;
    if (!added.every(isOurs) || !added.some(({ signer }) => this.#current.includes(signer))) {
      return `it is not signed by a root that is trusted here for "${this.#trustDomain}"`;
    }
    if (known.length === 0 && this.#histories.size >= ROOTS_MAX) return "there are too many lists";
    const isSigned = (list: RootList) => verifyEnvelope(list.bytes, list.signer, this.#verifier);
    return added.every(isSigned) ? history : "its signature is forged";
  }

  /** Like check, but puts the history in force and returns true. */
  take(bytes: Uint8Array): boolean | string {
    // The bytes may be part of a larger buffer.
    const history = this.check(new Uint8Array(bytes));
    if (typeof history !== "object") return history;
    this.#histories.set(history.founder, history);
    const all = [...this.#histories.values()];
    this.#retired = new Map(all.flatMap(({ retired }) => [...retired]));
    this.#founders = new Map(
      all.flatMap(({ founder, roots, retired }) =>
        [...roots, ...retired.keys()].map((root) => [root, founder] as const),
      ),
    );
    const named = new Set([...this.#anchors, ...all.flatMap(({ roots }) => roots)]);
    this.#current = [...named].filter((root) => !this.#retired.has(root));
    return true;
  }
}
