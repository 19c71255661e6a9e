/**
 * Exchanges heads with other agents. They travel as queries over links, not by gossip: an older
 * agent then answers that it does not support them, and holds nothing against the sender.
 */
import { decode, encode } from "../../core/codec.ts";
import type { Signer, Verifier } from "../../core/seams.ts";
import { isNodeId, isRecord } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { type Asker, ask, forEachPeer, peersOf } from "../observe/ask.ts";
import type { Link } from "./entry.ts";
import { HEADS_MAX, type Head, type KeptHeads, readHead, signHead } from "./heads.ts";

const KEEP = "audit-head";
const TELL = "audit-heads";

export interface Publication extends Link {
  /** The agents that have stored the head, and those that have not. */
  readonly witnesses: readonly string[];
  readonly silent: readonly string[];
}

export interface WitnessedHead extends Head {
  readonly witnesses: readonly string[];
}

export interface Testimony {
  readonly heads: readonly WitnessedHead[];
  /** Agents that did not answer, and may hold further heads. */
  readonly silent: readonly string[];
}

export interface WitnessSources {
  readonly asker: Asker;
  readonly kept: KeptHeads;
  readonly signer: () => Signer;
  readonly verifier: Verifier;
}

export class Witnesses {
  readonly #sources: WitnessSources;
  /** Members whose head is being stored: one at a time bounds what each can make this agent write. */
  readonly #storing = new Set<NodeId>();
  #signed: { readonly hash: string; readonly message: Uint8Array } | undefined;

  constructor(sources: WitnessSources) {
    this.#sources = sources;
  }

  async publish({ seq, hash }: Link): Promise<Publication> {
    const { asker, signer } = this.#sources;
    // The same bytes again take none of the places that a witness has for this agent.
    if (this.#signed?.hash !== hash) {
      this.#signed = { hash, message: signHead({ seq, hash, at: asker.clock.wall() }, signer()) };
    }
    const question = { kind: KEEP, head: this.#signed.message };
    const [witnesses, silent]: [string[], string[]] = [[], []];
    await forEachPeer(peersOf(asker.view()).peers, async (peer) => {
      const { reply } = await ask(asker, peer, question);
      (fieldOf(reply, "isKept") === true ? witnesses : silent).push(nameOfMember(peer));
    });
    return { seq, hash, witnesses: witnesses.sort(), silent: silent.sort() };
  }

  /** The heads of a member's log that agents other than that member hold. */
  async gather(member: NodeId): Promise<Testimony> {
    const { asker, kept, verifier } = this.#sources;
    const view = asker.view();
    const found = new Map<string, { head: Head | undefined; witnesses: string[] }>();
    const take = (messages: readonly unknown[], witness: string) => {
      for (const message of messages.slice(0, HEADS_MAX)) {
        if (!(message instanceof Uint8Array)) continue;
        const key = Buffer.from(message).toString("base64");
        if (!found.has(key)) {
          found.set(key, { head: readHead(message, member, verifier), witnesses: [] });
        }
        found.get(key)?.witnesses.push(witness);
      }
    };
    const self = view.members.get(view.self);
    if (self !== undefined) take(kept.of(member), nameOfMember(self));
    const silent: string[] = [];
    const peers = peersOf(view).peers.filter(({ id }) => id !== member);
    await forEachPeer(peers, async (peer) => {
      const messages = fieldOf((await ask(asker, peer, { kind: TELL, member })).reply, "heads");
      if (Array.isArray(messages)) take(messages, nameOfMember(peer));
      else silent.push(nameOfMember(peer));
    });
    const heads = [...found.values()].flatMap(({ head, witnesses }) =>
      head === undefined ? [] : [{ ...head, witnesses: witnesses.sort() }],
    );
    return { heads: heads.sort((one, other) => one.at - other.at), silent: silent.sort() };
  }

  /** The answer to another agent; undefined if it asks for something else. */
  answer(
    peer: NodeId,
    { kind, head, member }: Record<string, unknown>,
  ): Promise<Uint8Array> | Uint8Array | undefined {
    if (kind === TELL && isNodeId(member)) return encode({ heads: this.#sources.kept.of(member) });
    return kind === KEEP ? this.#keep(peer, head).then((isKept) => encode({ isKept })) : undefined;
  }

  async #keep(peer: NodeId, message: unknown): Promise<boolean> {
    const { asker, kept, verifier } = this.#sources;
    if (this.#storing.has(peer) || readHead(message, peer, verifier) === undefined) return false;
    this.#storing.add(peer);
    const isKept = await kept.add(peer, message as Uint8Array, asker.clock.wall());
    this.#storing.delete(peer);
    return isKept;
  }
}

function fieldOf(reply: Uint8Array | undefined, name: string): unknown {
  const fields = reply && decode(reply);
  return isRecord(fields) ? fields[name] : undefined;
}
