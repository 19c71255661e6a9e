/**
 * Notices hosts of one type that use different copies of a store. A snapshot or a promoted standby has the
 * identity of its original, so only a write can tell them apart.
 *
 * Each second, a host writes a new mark, and asks the others to read it. If one misses the mark, the host
 * reads it again itself. Only if it is still there have two stores answered at the same time. A failover
 * that loses the mark, an outage or a delay therefore proves nothing, whatever the clocks say.
 */
import { encode } from "../../codec.ts";
import { GrapevineError } from "../../errors.ts";
import type { CallDone } from "../../link/calls.ts";
import type { Clock, Timer } from "../../seams.ts";
import type { Millis, NodeId, ServiceKey } from "../../types.ts";
import type { MeshView } from "../../view.ts";
import type { SendCall } from "../handover/handover.ts";
import { copyMismatch, markKeyOf, storeOf } from "../host-tags.ts";
import type { Hosting, Hostings } from "../hostings.ts";
import type { Token } from "../store/contract.ts";
import type { Marks } from "./marks.ts";
import {
  decodeAnswer,
  decodeQuestion,
  encodeQuestion,
  type MarkAnswer,
  type MarkQuestion,
} from "./messages.ts";

const INTERVAL_MS = 1_000;
/** For an answer, and for the whole check of a host that is starting. */
const TIMEOUT_MS = 3_000;
/** With more hosts than this, the rounds take turns. */
const PEERS_PER_ROUND_MAX = 8;

export interface CopyChecksOptions {
  readonly clock: Clock;
  readonly view: () => MeshView;
  readonly hostings: Hostings;
  readonly send: SendCall;
}

/** A process on this agent that hosts durable types, or is about to. */
export interface MarkingHost {
  readonly id: string;
  /** The identity of its store. Hosts with another one are refused without a check. */
  readonly store: string | undefined;
  readonly marks: Marks;
  readonly services: readonly ServiceKey[];
}

/** Another process that hosts some of the same types. */
interface Peer {
  readonly name: string;
  readonly agent: NodeId;
  readonly id: string;
  readonly key: string;
  readonly services: ServiceKey[];
}

interface OwnHost extends MarkingHost {
  /** The names of the peers that use another copy. */
  readonly apart: Set<string>;
  /** Undefined while the host has no peers. */
  round: Timer | "running" | undefined;
  nextPeer: number;
}

type Comparison = Exclude<MarkAnswer, "missing"> | "apart";

export class CopyChecks {
  readonly #options: CopyChecksOptions;
  /** By the key of their mark. */
  #hosts = new Map<string, OwnHost>();
  #isStopped = false;

  constructor(options: CopyChecksOptions) {
    this.#options = options;
  }

  /** Checks a host before it is offered. If nothing can be proved in time, it is admitted. */
  admit(host: MarkingHost, done: (refusal: GrapevineError | undefined) => void): void {
    const { clock, hostings } = this.#options;
    const peers = this.#peersOf(host).slice(0, PEERS_PER_ROUND_MAX);
    if (peers.length === 0) {
      done(undefined);
      return;
    }
    let isOver = false;
    const end = (other?: Peer) => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      const service = other?.services[0];
      if (other === undefined || service === undefined) done(undefined);
      else
        done(
          hostings.mismatches.refuse(service, host.id, copyMismatch(service, host.id, other.id)),
        );
    };
    const timer = clock.at((clock.now() + TIMEOUT_MS) as Millis, () => end());
    const onCompared = (peer: Peer, comparison: Comparison) => {
      if (comparison === "apart") end(peer);
      else if (comparison === "found") end();
    };
    this.#compare(host.marks, peers, new Set(), onCompared, end);
  }

  /** The hosts on this agent, or the view, have changed. */
  onChange(): void {
    if (this.#isStopped) return;
    this.#followHostings();
    for (const host of this.#hosts.values()) {
      if (host.round === undefined) this.#planRound(host, 0);
    }
    this.#tellHostings();
  }

  onQuestion(agent: NodeId, payload: Uint8Array, respond: CallDone): void {
    const question = decodeQuestion(payload);
    if (question === undefined) {
      respond(new GrapevineError("bad_request", "this is not a question for a mark"), undefined);
    } else this.#answer(agent, question, (answer) => respond(undefined, encode(answer)));
  }

  stop(): void {
    this.#isStopped = true;
    for (const { round } of this.#hosts.values()) if (round !== "running") round?.cancel();
    this.#hosts.clear();
  }

  #followHostings(): void {
    const former = this.#hosts;
    this.#hosts = new Map();
    const marking = [...this.#options.hostings.all()].filter(({ marks }) => marks !== undefined);
    for (const [marks, rows] of Map.groupBy(marking, ({ marks }) => marks as Marks)) {
      const known = former.get(marks.key);
      const host = known?.marks === marks ? known : newHost(rows[0] as Hosting, marks);
      const services = rows.map(({ service }) => service);
      this.#hosts.set(marks.key, Object.assign(host, { services }));
    }
  }

  #peersOf({ store, marks, services }: MarkingHost): Peer[] {
    const { hostings, view } = this.#options;
    const peers = new Map<string, Peer>();
    for (const service of services) {
      for (const { agent, id, tags } of hostings.hostsOf(service, view())) {
        const key = markKeyOf(tags);
        if (key === undefined || storeOf(tags) !== store) continue;
        if (key === marks.key && agent === view().self) continue;
        const name = nameOf(agent, key);
        const peer = peers.get(name) ?? { name, agent, id, key, services: [] };
        peer.services.push(service);
        peers.set(name, peer);
      }
    }
    return [...peers.values()];
  }

  #planRound(host: OwnHost, delayMs: number): void {
    const { clock } = this.#options;
    if (this.#isStopped) return;
    host.round = clock.at((clock.now() + delayMs) as Millis, () => this.#runRound(host));
  }

  #runRound(host: OwnHost): void {
    const all = this.#hosts.get(host.marks.key) === host ? this.#peersOf(host) : [];
    host.round = all.length === 0 ? undefined : "running";
    if (all.length === 0) return;
    const first = host.nextPeer % all.length;
    const peers = [...all.slice(first), ...all.slice(0, first)].slice(0, PEERS_PER_ROUND_MAX);
    host.nextPeer = first + peers.length;
    let hasNews = false;
    const onCompared = (peer: Peer, comparison: Comparison) => {
      if (comparison === "silent") return;
      hasNews ||= comparison === "apart" && !host.apart.has(peer.name);
      // A peer whose store fails writes nothing, and goes on refusing calls by itself.
      this.#note(host, peer.name, comparison === "apart");
    };
    this.#compare(host.marks, peers, host.apart, onCompared, () => {
      if (hasNews) host.nextPeer = first;
      this.#planRound(host, hasNews ? 0 : INTERVAL_MS);
    });
  }

  #compare(
    marks: Marks,
    peers: readonly Peer[],
    apart: ReadonlySet<string>,
    onCompared: (peer: Peer, comparison: Comparison) => void,
    done: () => void,
  ): void {
    let left = peers.length;
    const end = (peer: Peer, comparison: Comparison) => {
      onCompared(peer, comparison);
      left -= 1;
      if (left === 0) done();
    };
    const compareWith = (peer: Peer, token: Token) => {
      const question = { asked: peer.key, asker: marks.key, token, isApart: apart.has(peer.name) };
      this.#ask(peer.agent, question, (answer) => {
        if (answer !== "missing") end(peer, answer);
        else marks.read(marks.key, (own) => end(peer, own === token ? "apart" : "silent"));
      });
    };
    marks.write((token) => {
      if (token instanceof GrapevineError || this.#isStopped) done();
      else for (const peer of peers) compareWith(peer, token);
    });
  }

  #ask(agent: NodeId, question: MarkQuestion, done: (answer: MarkAnswer) => void): void {
    const { view, send } = this.#options;
    const address = view().members.get(agent)?.link;
    if (agent === view().self) this.#answer(agent, question, done);
    else if (address === undefined) done("silent");
    else {
      const payload = encodeQuestion(question);
      send(agent, address, payload, TIMEOUT_MS, (_error, reply) => done(decodeAnswer(reply)));
    }
  }

  #answer(agent: NodeId, question: MarkQuestion, done: (answer: MarkAnswer) => void): void {
    const host = this.#hosts.get(question.asked);
    if (host === undefined) {
      done("silent");
      return;
    }
    host.marks.read(question.asker, (token) => {
      const isFound = token === question.token;
      // This host may be unable to write a mark, as on a primary that has lost its synchronous standby.
      if (isFound || question.isApart) this.#note(host, nameOf(agent, question.asker), !isFound);
      if (!(token instanceof GrapevineError)) done(isFound ? "found" : "missing");
      else done(token.short.startsWith("store_") ? "failing" : "silent");
    });
  }

  #note({ apart }: OwnHost, peer: string, isApart: boolean): void {
    if (apart.has(peer) === isApart) return;
    if (isApart) apart.add(peer);
    else apart.delete(peer);
    this.#tellHostings();
  }

  /** Also forgets those that are no peers: they have left, or never hosted one of the types. */
  #tellHostings(): void {
    const copies = new Map<ServiceKey, GrapevineError>();
    for (const host of this.#hosts.values()) {
      if (host.apart.size === 0) continue;
      const others = this.#peersOf(host).filter(({ name }) => host.apart.has(name));
      host.apart.clear();
      for (const { name, id, services } of others) {
        host.apart.add(name);
        for (const service of services) copies.set(service, copyMismatch(service, host.id, id));
      }
    }
    this.#options.hostings.mismatches.set("marks", copies);
  }
}

function newHost({ entry: { id, tags } }: Hosting, marks: Marks): OwnHost {
  const store = storeOf(tags);
  return { id, store, marks, services: [], apart: new Set(), round: undefined, nextPeer: 0 };
}

function nameOf(agent: NodeId, key: string): string {
  return `${agent} ${key}`;
}
