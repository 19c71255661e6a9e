/**
 * Exchanges heads with other agents. They travel as queries over links, not by gossip: an older
 * agent then answers that it does not support them, and holds nothing against the sender.
 */
import { decode, encode } from "../../core/codec.ts";
import type { Signer, Verifier } from "../../core/seams.ts";
import { isNodeId, isRecord } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import type { Unheard } from "../../observe/contract.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { ASKED_MAX, livePeers, type Queries } from "../queries/queries.ts";
import type { Link } from "./entry.ts";
import { HEADS_MAX, type Head, type KeptHeads, readHead, signHead } from "./heads.ts";

const KEEP = "audit-head";
const TELL = "audit-heads";

export interface Publication extends Link, Unheard {
  /** The agents that have stored the head. */
  readonly witnesses: readonly string[];
}

export interface WitnessedHead extends Head {
  readonly witnesses: readonly string[];
}

export interface Testimony extends Unheard {
  readonly heads: readonly WitnessedHead[];
}

export interface WitnessSources {
  readonly queries: Queries;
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
    const { queries, kept } = sources;
    queries.handle(KEEP, async ({ head }, peer) =>
      encode({ isKept: await this.#keep(peer, head) }),
    );
    queries.handle(TELL, ({ member }) =>
      isNodeId(member) ? encode({ heads: kept.of(member) }) : undefined,
    );
  }

  async publish({ seq, hash }: Link): Promise<Publication> {
    const { queries, signer } = this.#sources;
    // The same bytes again take none of the places that a witness has for this agent.
    if (this.#signed?.hash !== hash) {
      this.#signed = { hash, message: signHead({ seq, hash, at: queries.clock.wall() }, signer()) };
    }
    const question = { kind: KEEP, head: this.#signed.message };
    const { answers, ...unheard } = await queries.askAll({
      askedMax: ASKED_MAX,
      ask: async (peer) => {
        const { reply } = await queries.ask(peer, question);
        return fieldOf(reply, "isKept") === true ? true : undefined;
      },
    });
    return { seq, hash, witnesses: answers.map(({ agent }) => agent), ...unheard };
  }

  /** The heads of a member's log that agents other than that member hold. */
  async gather(member: NodeId): Promise<Testimony> {
    const { queries, kept, verifier } = this.#sources;
    const view = queries.view();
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
    const { answers, ...unheard } = await queries.askAll({
      peers: livePeers(view).filter(({ id }) => id !== member),
      ask: async (peer) => {
        const messages = fieldOf((await queries.ask(peer, { kind: TELL, member })).reply, "heads");
        return Array.isArray(messages) ? messages : undefined;
      },
    });
    for (const { agent, value } of answers) take(value, agent);
    const heads = [...found.values()].flatMap(({ head, witnesses }) =>
      head === undefined ? [] : [{ ...head, witnesses: witnesses.sort() }],
    );
    return { heads: heads.sort((one, other) => one.at - other.at), ...unheard };
  }

  async #keep(peer: NodeId, message: unknown): Promise<boolean> {
    const { queries, kept, verifier } = this.#sources;
    if (this.#storing.has(peer) || readHead(message, peer, verifier) === undefined) return false;
    this.#storing.add(peer);
    const isKept = await kept.add(peer, message as Uint8Array, queries.clock.wall());
    this.#storing.delete(peer);
    return isKept;
  }
}

function fieldOf(reply: Uint8Array | undefined, name: string): unknown {
  const fields = reply && decode(reply);
  return isRecord(fields) ? fields[name] : undefined;
}
