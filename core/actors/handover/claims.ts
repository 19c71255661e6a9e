/**
 * Claims keys that this node owns but that other hosts may still hold. Before such an actor starts
 * here, all hosts that may hold it are asked in turn to release it, and calls wait:
 *
 * - hosts that are closing, and those before this one in the key's preference list, which are
 *   leaving;
 * - while this host is new, those after it, up to the first settled one, which owned the key
 *   before;
 * - agents named in the answers, which this node may not know yet, and the one that has reported
 *   that the actor is active there.
 */
import { GrapevineError } from "../../errors.ts";
import { ACTIVATIONS_MAX } from "../../limits.ts";
import type { ServiceState } from "../../router/services.ts";
import type { Millis, NodeId } from "../../types.ts";
import type { ActorCall, CallHolder } from "../call.ts";
import { actorTypeOf } from "../definition.ts";
import type { Hosting } from "../hostings.ts";
import { isOwner, isPresent } from "../placement.ts";
import { TimingWheel } from "../wheel.ts";
import type { HandoverParts } from "./handover.ts";
import { type ClaimAnswer, decodeAnswer, encodeClaim, LATER_ANSWER } from "./messages.ts";

/** The timeout for one answer. A host whose actor is still busy answers earlier, with "later". */
const ANSWER_MS = 4_000;
/** The delay before a host is asked again; doubled each time. */
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 500;
/** A host that has been silent for this long is skipped, even if it is not known to be dead. */
const SILENCE_MS = 10_000;
const HELD_PER_KEY_MAX = 1_000;

interface Claim {
  readonly hosting: Hosting;
  readonly key: string;
  readonly calls: Set<ActorCall>;
  /** Agents that do not hold the key; true if no host after them in the list does either. */
  readonly passed: Map<NodeId, boolean>;
  /** Agents named in answers. */
  readonly named: Set<NodeId>;
  silentSince: number | undefined;
  pauseMs: number;
  isOver: boolean;
}

export class Claims implements CallHolder {
  readonly #parts: HandoverParts;
  readonly #claims = new Map<string, Claim>();
  readonly #deadlines: TimingWheel<ActorCall>;
  #forced = 0;
  #isStopped = false;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
    this.#deadlines = new TimingWheel(parts.clock, (call) => this.#onDeadline(call));
  }

  /** The number of actors started without an answer from a host that may have held them. */
  get forced(): number {
    return this.#forced;
  }

  /** Holds the call if its key is being claimed. */
  keep(call: ActorCall): boolean {
    const claim = this.#claims.size === 0 ? undefined : this.#claims.get(nameOf(call));
    if (claim !== undefined) this.#hold(claim, call);
    return claim !== undefined;
  }

  /** Holds the call and claims its key. Returns false if no other host can hold the key. */
  begin(call: ActorCall, hosting: Hosting): boolean {
    const claim: Claim = {
      hosting,
      key: call.target.key,
      calls: new Set(),
      passed: new Map(),
      named: new Set(),
      silentSince: undefined,
      pauseMs: PAUSE_MS,
      isOver: false,
    };
    if (this.#isStopped) {
      call.fail(stopped());
      return true;
    }
    if (this.#nextAgent(claim) === undefined && !this.#isTooNew(claim)) return false;
    if (this.#claims.size >= ACTIVATIONS_MAX) {
      call.fail(new GrapevineError("overloaded", "too many actors are moving to this agent"));
      return true;
    }
    this.#claims.set(nameOf(call), claim);
    this.#hold(claim, call);
    this.#ask(claim);
    return true;
  }

  /** Ends the claims for keys that belong to other hosts in the newest view. */
  onView(): void {
    for (const claim of [...this.#claims.values()]) if (!this.#isOwned(claim)) this.#end(claim);
  }

  stop(): void {
    this.#isStopped = true;
    this.#deadlines.stop();
    const claims = [...this.#claims.values()];
    this.#claims.clear();
    for (const claim of claims) {
      claim.isOver = true;
      for (const call of claim.calls) call.fail(stopped());
    }
  }

  /** CallHolder. */
  onGivenUp(call: ActorCall): void {
    this.#deadlines.remove(call);
    call.holder = undefined;
    this.#claims.get(nameOf(call))?.calls.delete(call);
  }

  #isOwned({ hosting, key }: Claim): boolean {
    const { services, view, self } = this.#parts;
    const newest = view();
    const state = services.find(hosting.service, newest);
    return state !== undefined && isOwner(state, newest, key, self, hosting.entry.id);
  }

  #nextAgent(claim: Claim): NodeId | undefined {
    const { services, view, homes } = this.#parts;
    const newest = view();
    const { hosting, key, passed, named } = claim;
    const state = services.find(hosting.service, newest);
    if (state === undefined) return undefined;
    for (const agent of this.#holders(claim, state)) {
      if (!passed.has(agent) && isPresent(newest, agent)) return agent;
    }
    const home = homes.get(hosting.service, key);
    if (home !== undefined) named.add(home.agent);
    for (const agent of named) {
      // An agent missing from the view may be too new to be in it.
      const isGone = newest.members.has(agent) && !isPresent(newest, agent);
      if (!passed.has(agent) && !isGone) return agent;
    }
    return undefined;
  }

  /**
   * Agents that may hold the key according to the newest view, in the order in which to ask them.
   */
  *#holders({ hosting, key, passed }: Claim, state: ServiceState): Iterable<NodeId> {
    const { self, hostings, isSettled } = this.#parts;
    for (const { weight, instance } of state.targets) {
      if (weight === 0 && instance.agent !== self) yield instance.agent;
    }
    const { ring } = state;
    if (isSettled(hosting) && ring.ownerOf(key)?.id === hosting.entry.id) return;
    for (const { id, instance } of ring.preferenceList(key, ring.members.length)) {
      const local = instance.agent === self ? hostings.find(hosting.service, id) : undefined;
      if (local !== undefined && isSettled(local)) return;
      if (instance.agent !== self) yield instance.agent;
      if (passed.get(instance.agent) === true) return;
    }
  }

  #ask(claim: Claim): void {
    if (claim.isOver) return;
    const agent = this.#nextAgent(claim);
    if (agent === undefined) {
      // If the view still shows a draining agent as the owner, a rerouted call would come straight back.
      if (this.#isTooNew(claim) || !this.#isOwned(claim)) this.#askLater(claim);
      else this.#end(claim);
      return;
    }
    const { services, view, send } = this.#parts;
    const newest = view();
    const { hosting, key } = claim;
    const member = newest.members.get(agent);
    if (member === undefined || member.link === "") {
      this.#onSilence(claim, agent);
      return;
    }
    const payload = encodeClaim({
      kind: "claim",
      service: hosting.service,
      key,
      instance: hosting.entry.id,
      ring: services.find(hosting.service, newest)?.ring.version ?? 0,
    });
    send(agent, member.link, payload, ANSWER_MS, (error, reply) => {
      if (claim.isOver) return;
      if (error === undefined) {
        claim.silentSince = undefined;
        this.#onAnswer(claim, agent, reply === undefined ? LATER_ANSWER : decodeAnswer(reply));
      } else if (error.short === "draining" || error.short === "bad_request") {
        // A draining agent has ended its actors before it refuses calls. An old version rejects
        // claims.
        this.#onAnswer(claim, agent, { kind: "free", isSettled: false, others: [] });
      } else this.#onSilence(claim, agent);
    });
  }

  /** Whether there may be new hosts that neither this node nor any agent that answered knows. */
  #isTooNew({ hosting, passed }: Claim): boolean {
    const { clock, view, newsMs } = this.#parts;
    if (clock.now() - hosting.since >= newsMs || view().members.size === 1) return false;
    return ![...passed.values()].includes(true);
  }

  #onAnswer(claim: Claim, agent: NodeId, answer: ClaimAnswer): void {
    const { homes } = this.#parts;
    const { hosting, key, passed, named } = claim;
    if (answer.kind === "later") {
      this.#askLater(claim);
      return;
    }
    if (answer.kind === "lives") {
      homes.set(hosting.service, key, { agent, instance: answer.instance });
      this.#end(claim);
      return;
    }
    if (homes.get(hosting.service, key)?.agent === agent) homes.delete(hosting.service, key);
    passed.set(agent, answer.isSettled);
    for (const other of answer.others) if (other !== this.#parts.self) named.add(other);
    claim.pauseMs = PAUSE_MS;
    this.#ask(claim);
  }

  #onSilence(claim: Claim, agent: NodeId): void {
    const now = this.#parts.clock.now();
    claim.silentSince ??= now;
    if (now - claim.silentSince >= SILENCE_MS) {
      this.#forced += 1;
      claim.passed.set(agent, false);
      claim.silentSince = undefined;
    }
    this.#askLater(claim);
  }

  #askLater(claim: Claim): void {
    const { clock } = this.#parts;
    clock.at((clock.now() + claim.pauseMs) as Millis, () => this.#ask(claim));
    claim.pauseMs = Math.min(2 * claim.pauseMs, PAUSE_MS_MAX);
  }

  /**
   * Starts the actor here if this host still owns the key and it is free; otherwise reroutes its
   * calls.
   */
  #end(claim: Claim): void {
    const { hostings, homes, hand, reroute } = this.#parts;
    const { hosting, key, calls } = claim;
    const { service, entry } = hosting;
    claim.isOver = true;
    this.#claims.delete(`${service}/${key}`);
    const isFree =
      homes.get(service, key)?.instance === undefined &&
      this.#isOwned(claim) &&
      hostings.find(service, entry.id) === hosting;
    for (const call of calls) {
      this.#deadlines.remove(call);
      call.holder = undefined;
      if (call.stage === "over") continue;
      if (isFree) hand(call, hosting.backend);
      else reroute(call);
    }
  }

  #hold(claim: Claim, call: ActorCall): void {
    if (claim.calls.size >= HELD_PER_KEY_MAX) {
      const what = `${claim.calls.size} messages wait for ${describe(call)}`;
      call.fail(new GrapevineError("overloaded", `${what}, which is moving to this agent`));
      return;
    }
    claim.calls.add(call);
    call.holder = this;
    this.#deadlines.add(call, this.#parts.clock.now());
  }

  #onDeadline(call: ActorCall): void {
    this.onGivenUp(call);
    const why = "its previous host did not release it in time";
    const what = `${describe(call)} did not begin at its new host: ${why}`;
    call.fail(new GrapevineError("deadline_exceeded", what, { executed: "no" }));
  }
}

function nameOf({ target }: ActorCall): string {
  return `${target.service}/${target.key}`;
}

function describe({ target }: ActorCall): string {
  return `${actorTypeOf(target.service)}/${target.key}`;
}

function stopped(): GrapevineError {
  return new GrapevineError("draining", "this node has stopped");
}
