/**
 * Queries between agents, over their links. The limits are short, because a person is waiting for
 * the answers. Whoever asks all agents also learns whose answers are missing.
 */
import { GrapevineError } from "../../core/errors.ts";
import type { CallDone } from "../../core/link/calls.ts";
import type { Clock } from "../../core/seams.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { MemberView, MeshView } from "../../core/view.ts";
import type { Unheard } from "../../observe/contract.ts";
import { decodeQuestion, encodeQuestion } from "../../observe/report.ts";
import { nameOfMember } from "../../observe/surroundings.ts";

/** For queries that are repeated without end, which would keep a link to every agent open. */
export const ASKED_MAX = 256;
const ASKED_AT_ONCE_MAX = 16;
/** Commands wait 15 s for their agent. */
const ASKING_MS_MAX = 10_000;
const ANSWER_TIMEOUT_MS = 1_000;
/** To all peers together. */
const ANSWERS_PER_SECOND_MAX = 500;
const SILENCE = `no answer within ${ANSWER_TIMEOUT_MS / 1_000} s`;
/** The responses of agents that do not support the query. */
const REFUSALS: ReadonlySet<string> = new Set(["bad_request", "unsupported"]);

export interface QueriesOptions {
  readonly clock: Clock;
  readonly view: () => MeshView;
  readonly call: (
    peer: NodeId,
    address: string,
    payload: Uint8Array,
    deadlineMs: number,
    done: CallDone,
  ) => void;
}

/** Returns undefined for a malformed question. */
export type Handler = (
  fields: Record<string, unknown>,
  peer: NodeId,
) => Promise<Uint8Array> | Uint8Array | undefined;

export interface PeerAnswer {
  /** Undefined without an answer. */
  readonly reply: Uint8Array | undefined;
  /** It answered that it does not support the query. */
  readonly isUnknown: boolean;
  /** Why there is no answer. */
  readonly why: string;
  /** When it answered by our wall clock, half way between question and answer, and how exact that is. */
  readonly atMs: number;
  readonly doubtMs: number;
}

export interface Query<Value> {
  /** Puts one or more questions to a peer. Resolves with undefined if it gives no usable answer. */
  readonly ask: (peer: MemberView) => Promise<Value | undefined>;
  /** The most important first. By default, all of `livePeers`. */
  readonly peers?: readonly MemberView[];
  readonly askedMax?: number;
  /** No further peer is asked after this time. */
  readonly askingMsMax?: number;
}

export interface Gathered<Value> extends Unheard {
  /** By the name of the agent. */
  readonly answers: readonly { readonly agent: string; readonly value: Value }[];
}

export class Queries {
  readonly clock: Clock;
  readonly view: () => MeshView;
  readonly #call: QueriesOptions["call"];
  readonly #handlers = new Map<unknown, Handler>();
  #answeredIn = { second: 0, count: 0 };

  constructor({ clock, view, call }: QueriesOptions) {
    this.clock = clock;
    this.view = view;
    this.#call = call;
  }

  /** Answers the questions of this kind from now on. */
  handle(kind: string, answer: Handler): void {
    if (this.#handlers.has(kind)) throw new Error(`assertion failed: ${kind} has two handlers`);
    this.#handlers.set(kind, answer);
  }

  /** Answers another agent's question; malformed ones do no harm. */
  onQuestion(peer: NodeId, payload: Uint8Array, respond: CallDone): void {
    if (this.#isOverAsked()) {
      respond(new GrapevineError("overloaded", "this agent is asked too often"), undefined);
      return;
    }
    const fields = decodeQuestion(payload);
    const answer = fields && this.#handlers.get(fields["kind"])?.(fields, peer);
    if (answer instanceof Promise) void answer.then((bytes) => respond(undefined, bytes));
    else if (answer !== undefined) respond(undefined, answer);
    else {
      const message = "this agent does not support the query";
      respond(new GrapevineError("unsupported", message), undefined);
    }
  }

  /** Always resolves, a second later at most. */
  ask<Question extends { readonly kind: string }>(
    peer: MemberView,
    question: Question,
  ): Promise<PeerAnswer> {
    const { clock } = this;
    const askedMs = clock.wall();
    return new Promise((resolve) => {
      const end = (reply: Uint8Array | undefined, isUnknown: boolean, why: string) => {
        timer.cancel();
        const doubtMs = (clock.wall() - askedMs) / 2;
        resolve({ reply, isUnknown, why, atMs: askedMs + doubtMs, doubtMs });
      };
      const timeoutAt = (clock.now() + ANSWER_TIMEOUT_MS) as Millis;
      const timer = clock.at(timeoutAt, () => end(undefined, false, SILENCE));
      const payload = encodeQuestion(question);
      this.#call(peer.id, peer.link, payload, ANSWER_TIMEOUT_MS, (error, reply) => {
        if (error === undefined) end(reply, false, "");
        else if (REFUSALS.has(error.short)) end(undefined, true, "");
        else end(undefined, false, error.short === "deadline_exceeded" ? SILENCE : error.message);
      });
    });
  }

  /** Asks a few peers at a time. Each peer appears in exactly one of the three lists. */
  async askAll<Value>(query: Query<Value>): Promise<Gathered<Value>> {
    const { peers = livePeers(this.view()), askedMax, askingMsMax = ASKING_MS_MAX } = query;
    const until = this.clock.now() + askingMsMax;
    // A member's address arrives with its document, shortly after the member itself.
    const waiting = peers
      .filter(({ link }) => link !== "")
      .slice(0, askedMax)
      .values();
    const notAsked = new Set(peers);
    const answers: { agent: string; value: Value }[] = [];
    const silent: string[] = [];
    const work = async () => {
      for (const peer of waiting) {
        if (this.clock.now() >= until) return;
        notAsked.delete(peer);
        const value = await query.ask(peer);
        if (value === undefined) silent.push(nameOfMember(peer));
        else answers.push({ agent: nameOfMember(peer), value });
      }
    };
    await Promise.all(Array.from({ length: ASKED_AT_ONCE_MAX }, work));
    return {
      answers: answers.sort((one, other) => (one.agent < other.agent ? -1 : 1)),
      silent: silent.sort(),
      notAsked: [...notAsked].map(nameOfMember).sort(),
    };
  }

  #isOverAsked(): boolean {
    const second = Math.floor(this.clock.now() / 1_000);
    if (this.#answeredIn.second !== second) this.#answeredIn = { second, count: 0 };
    this.#answeredIn.count += 1;
    return this.#answeredIn.count > ANSWERS_PER_SECOND_MAX;
  }
}

/** The other agents that may be up, those in this agent's zone first. */
export function livePeers({ members, self }: MeshView): MemberView[] {
  const own = members.get(self)?.zone;
  return [...members.values()]
    .filter(({ id, state }) => id !== self && (state === "alive" || state === "suspect"))
    .sort((one, other) => Number(other.zone === own) - Number(one.zone === own));
}
