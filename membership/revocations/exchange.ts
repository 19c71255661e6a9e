/**
 * Distributes the lists of revoked certificates to every agent. A new list is forwarded to the
 * connected peers immediately. On connecting, two agents compare their lists first, so that an agent
 * that was disconnected learns of revocations before anything else. A mesh without revocations sends
 * nothing.
 *
 *   [numbers, lists, ids, isReply]
 *
 *   numbers   [root, number] of each root's newest list
 *   lists     lists that the peer may lack; none in a packet that starts a comparison
 *   ids       of all stored lists. Earlier releases send none, and keep only each root's newest list.
 *   isReply   true if the packet answers a comparison, and so must not start another
 */
import { decode, encode } from "../../core/codec.ts";
import { isBytes, isNodeId, isText, isWhole } from "../../core/trust/fields.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import { LISTS_MAX, type Revocations, readRevocations } from "../../core/trust/revocations.ts";
import type { NodeId } from "../../core/types.ts";

/** Limit per trust domain. */
const AUTHORITIES_MAX = 64;

interface Packet {
  readonly numbers: ReadonlyMap<NodeId, number>;
  readonly lists: readonly Uint8Array[];
  readonly ids: ReadonlySet<string> | undefined;
  readonly isReply: boolean;
}

export interface RevocationOutput {
  send(peer: NodeId, packet: Uint8Array): void;
  /** Certificates must be checked again, and the lists persisted for the next start. */
  changed(): void;
}

export class RevocationExchange {
  readonly #revocations: Revocations;
  readonly #peers = new Set<NodeId>();
  /** Peers of earlier releases that have been asked for their lists. */
  readonly #asked = new Set<NodeId>();
  /** Peers with lists of a root that this node does not trust, or not yet. */
  readonly #ahead = new Set<NodeId>();

  constructor(revocations: Revocations) {
    this.#revocations = revocations;
  }

  onPeerUp(peer: NodeId, out: RevocationOutput): void {
    this.#peers.add(peer);
    if (this.#revocations.all().length > 0) this.#send(peer, [], out);
  }

  onPeerDown(peer: NodeId): void {
    for (const peers of [this.#peers, this.#asked, this.#ahead]) peers.delete(peer);
  }

  /** The list of a new root may have arrived before that root did. */
  onRootsChanged(out: RevocationOutput): void {
    for (const peer of this.#ahead) this.#send(peer, [], out);
    this.#ahead.clear();
  }

  /**
   * Accepts a list from an operator. Returns false if it is redundant, or the reason if it is
   * refused.
   */
  accept(message: Uint8Array, wall: number, out: RevocationOutput): boolean | string {
    return this.#take([message], undefined, wall, out)[0] ?? false;
  }

  onPacket(
    peer: NodeId,
    bytes: Uint8Array,
    wall: number,
    out: RevocationOutput,
  ): "applied" | "malformed" {
    const packet = readPacket(bytes);
    if (packet === undefined) return "malformed";
    const { numbers, lists, ids, isReply } = packet;
    this.#take(lists, peer, wall, out);
    const isAhead = [...numbers.keys()].some((root) => !this.#revocations.trusts(root));
    if (isAhead && this.#peers.has(peer)) this.#ahead.add(peer);
    if (ids === undefined) this.#compareNumbers(peer, packet, out);
    else if (lists.length === 0) this.#compareIds(peer, ids, isReply, out);
    return "applied";
  }

  #compareIds(
    peer: NodeId,
    ids: ReadonlySet<string>,
    isReply: boolean,
    out: RevocationOutput,
  ): void {
    const own = this.#revocations.all();
    const lacking = own.filter(({ id }) => !ids.has(id));
    // Sent one at a time because of the packet size limit.
    for (const { message } of lacking) this.#send(peer, [message], out);
    const isBehind = ids.size > own.length - lacking.length;
    if (isBehind && !isReply) this.#send(peer, [], out, true);
  }

  /** With a peer of an earlier release. */
  #compareNumbers(peer: NodeId, { numbers, lists }: Packet, out: RevocationOutput): void {
    const lacking = this.#revocations
      .newest()
      .filter(({ authority, number }) => number > (numbers.get(authority) ?? 0));
    // The peer is about to replace its list, and may be the only one to have it.
    const isReplacing = lacking.some(({ authority }) => numbers.has(authority));
    if (isReplacing && this.#peers.has(peer) && !this.#asked.has(peer)) {
      this.#asked.add(peer);
      out.send(peer, encode([[], []]));
    }
    // Do not request lists again that were included and refused.
    const came = new Set(lists.map((list) => readRevocations(list)?.authority));
    const isBehind = [...numbers].some(
      ([authority, number]) =>
        number > this.#revocations.numberOf(authority) &&
        this.#revocations.trusts(authority) &&
        !came.has(authority),
    );
    for (const { message } of lacking) this.#send(peer, [message], out);
    if (isBehind && lacking.length === 0) this.#send(peer, [], out);
  }

  #take(
    lists: readonly Uint8Array[],
    from: NodeId | undefined,
    wall: number,
    out: RevocationOutput,
  ): readonly (boolean | string)[] {
    // Decoded lists are views into the packet; copy them so that storing one does not retain it
    // all.
    const copies = lists.map((list) => new Uint8Array(list));
    const verdicts = copies.map((list) => this.#revocations.take(list, wall));
    const fresh = copies.filter((_, at) => verdicts[at] === true);
    if (fresh.length === 0) return verdicts;
    // Forward the lists before certificates are checked again, so that revoked peers learn why they
    // are disconnected.
    for (const peer of this.#peers) {
      if (peer !== from) for (const list of fresh) this.#send(peer, [list], out);
    }
    out.changed();
    return verdicts;
  }

  #send(peer: NodeId, lists: readonly Uint8Array[], out: RevocationOutput, isReply = false): void {
    const numbers = this.#revocations.newest().map(({ authority, number }) => [authority, number]);
    const ids = this.#revocations.all().map(({ id }) => id);
    out.send(peer, encode([numbers, lists, ids, isReply]));
  }
}

function readPacket(bytes: Uint8Array): Packet | undefined {
  const fields = decode(bytes);
  if (!Array.isArray(fields)) return undefined;
  const [numbers, lists, ids, isReply] = fields as unknown[];
  if (!Array.isArray(numbers) || numbers.length > AUTHORITIES_MAX) return undefined;
  if (!Array.isArray(lists) || lists.length > AUTHORITIES_MAX) return undefined;
  if (!lists.every((list): list is Uint8Array => isBytes(list, Number.MAX_SAFE_INTEGER))) {
    return undefined;
  }
  if (ids !== undefined && !isListOf(ids, (id) => isText(id, 64), LISTS_MAX)) return undefined;
  const known = new Map<NodeId, number>();
  for (const row of numbers as unknown[]) {
    if (!Array.isArray(row)) return undefined;
    const [authority, number] = row as unknown[];
    if (!isNodeId(authority) || !isWhole(number, Number.MAX_SAFE_INTEGER)) return undefined;
    known.set(authority, number);
  }
  return { numbers: known, lists, ids: ids && new Set(ids), isReply: isReply === true };
}
