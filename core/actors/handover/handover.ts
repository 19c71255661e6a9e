/**
 * Ensures that each key has only one activation while hosts join and leave. The ring determines the
 * owner of a key. A new owner only starts the actor after every host that may hold it has released
 * it. While the set of hosts is stable, this takes no messages.
 *
 *     absent --call, no host to ask--> active         --key has moved, eager--> ending --> absent
 *     absent --call--> claimed --all free--> active   --key has moved, idle--> stray --idle--> absent
 *                      claimed --"lives at X"--> calls go to X --not there--> claimed
 *
 */

import { GrapevineError } from "../../errors.ts";
import type { CallDone } from "../../link/calls.ts";
import type { Services } from "../../router/services.ts";
import type { Clock } from "../../seams.ts";
import type { NodeId, ServiceKey } from "../../types.ts";
import type { MeshView } from "../../view.ts";
import type { ActorCall } from "../call.ts";
import type { Hosting, Hostings } from "../hostings.ts";
import { Claims } from "./claims.ts";
import { answerClaim } from "./grants.ts";
import { type Home, Homes } from "./homes.ts";
import { decodeMessage } from "./messages.ts";
import { Strays } from "./strays.ts";

/**
 * After this time, every host knows a new one, and has reported which of its keys it still holds.
 */
export const SETTLED_MS = 30_000;

/** Sends a call to another agent's link port. */
export type SendCall = (
  peer: NodeId,
  address: string,
  payload: Uint8Array,
  deadlineMs: number,
  done: CallDone,
) => void;

export interface HandoverOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly view: () => MeshView;
  readonly services: Services;
  readonly hostings: Hostings;
  /** After this time, every node knows a new host. */
  readonly newsMs: number;
  readonly send: SendCall;
  /** Routes a call again because its key belongs to another host. */
  readonly reroute: (call: ActorCall) => void;
  /** Passes a call to the process that hosts its actor, unless a policy refuses it. */
  readonly hand: (call: ActorCall, backend: Hosting["backend"]) => void;
}

/** Shared by the parts of the handover. */
export interface HandoverParts extends HandoverOptions {
  readonly homes: Homes;
  /**
   * Whether the host has offered its type for at least SETTLED_MS, and no member has suspected this
   * node in that time.
   */
  readonly isSettled: (hosting: Hosting) => boolean;
  readonly isHandingOver: () => boolean;
  readonly stray: (service: ServiceKey, key: string) => Hosting | undefined;
}

export class Handover {
  readonly #options: HandoverOptions;
  readonly #parts: HandoverParts;
  readonly #homes: Homes;
  readonly #claims: Claims;
  readonly #strays: Strays;
  #incarnation = 0;
  #accusedAt = Number.NEGATIVE_INFINITY;

  constructor(options: HandoverOptions) {
    this.#options = options;
    const { self, clock, view, hostings } = options;
    const isHandingOver = () => view().leavers.has(self);
    this.#homes = new Homes(clock, view);
    this.#parts = {
      ...options,
      homes: this.#homes,
      isSettled: ({ since }) => clock.now() - Math.max(since, this.#accusedAt) >= SETTLED_MS,
      isHandingOver,
      stray: (service, key) => (isHandingOver() ? undefined : hostings.resident(service, key)),
    };
    this.#claims = new Claims(this.#parts);
    this.#strays = new Strays(this.#parts);
  }

  /** The number of actors started without an answer from a host that may have held them. */
  get forced(): number {
    return this.#claims.forced;
  }

  /**
   * Returns where to deliver a call whose key belongs to this host: to the host itself, or to
   * another process or agent where the actor is still active. Undefined if the call is held until
   * the actor may start.
   */
  locate(call: ActorCall, hosting: Hosting): Hosting | Home | undefined {
    const { service, key } = call.target;
    if (this.#claims.keep(call)) return undefined;
    if (hosting.backend.has(service, key)) return hosting;
    const stray = this.#parts.stray(service, key);
    if (stray !== undefined) return stray;
    const home = this.#homes.get(service, key);
    if (home?.instance !== undefined) return home;
    return this.#claims.begin(call, hosting) ? undefined : hosting;
  }

  /**
   * Returns the process on this agent where the actor is still active, regardless of who owns its
   * key.
   */
  stray(service: ServiceKey, key: string): Hosting | undefined {
    return this.#parts.stray(service, key);
  }

  /**
   * The actor was not at its recorded host. That host is asked again before the actor starts here.
   */
  doubt(service: ServiceKey, key: string): void {
    const home = this.#homes.get(service, key);
    if (home !== undefined) this.#homes.set(service, key, { ...home, instance: undefined });
  }

  onView(view: MeshView): void {
    const incarnation = view.members.get(view.self)?.incarnation ?? 0;
    if (incarnation > this.#incarnation) this.#accusedAt = this.#options.clock.now();
    this.#incarnation = incarnation;
    this.#claims.onView();
    this.#strays.onView(view);
  }

  /** Handles a message for which isHandoverMessage is true. */
  onMessage(peer: NodeId, payload: Uint8Array, respond: CallDone): void {
    const message = decodeMessage(payload);
    if (message === undefined) {
      respond(new GrapevineError("bad_request", "this is not a handover message"), undefined);
    } else if (message.kind === "claim") answerClaim(this.#parts, peer, message, respond);
    else respond(undefined, this.#strays.onNotice(peer, message));
  }

  stop(): void {
    this.#claims.stop();
    this.#strays.stop();
  }
}
