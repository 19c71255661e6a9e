/** Handles actor calls and handover messages that other agents send over their links. */
import { GrapevineError } from "../errors.ts";
import type { CallDone } from "../link/calls.ts";
import type { Clock } from "../seams.ts";
import type { NodeId } from "../types.ts";
import type { ActorCall, CallTracker } from "./call.ts";
import { CallTargets } from "./call-targets.ts";
import type { CopyChecks } from "./copies/copy-checks.ts";
import { isMarkQuestion } from "./copies/messages.ts";
import { Delays } from "./delays.ts";
import type { Handover } from "./handover/handover.ts";
import { isHandoverMessage } from "./handover/messages.ts";
import { receiveCall } from "./link-call.ts";
import { decodeCall } from "./wire.ts";

export interface PeerCallsOptions {
  readonly clock: Clock;
  readonly handover: Handover;
  readonly copyChecks: CopyChecks;
  /** Passes the call to a host on this agent, or answers who owns the actor. */
  readonly take: (call: ActorCall) => void;
  readonly report: (problem: GrapevineError) => void;
}

export class PeerCalls {
  readonly #options: PeerCallsOptions;
  readonly #targets = new CallTargets();
  readonly #delays = new Map<NodeId, Delays>();
  readonly #tracker: CallTracker = {
    onSettled: () => {
      this.#inFlight -= 1;
    },
  };
  #inFlight = 0;

  constructor(options: PeerCallsOptions) {
    this.#options = options;
  }

  /** Calls that have not been answered yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /**
   * A link to the peer opened or closed, so the next call may come from a restarted agent with
   * another clock.
   */
  onLinkChange(peer: NodeId): void {
    this.#delays.delete(peer);
  }

  onCall(peer: NodeId, payload: Uint8Array, deadlineLeftMs: number, respond: CallDone): void {
    const { clock, handover, take, report } = this.#options;
    if (isHandoverMessage(payload)) {
      handover.onMessage(peer, payload, respond);
      return;
    }
    if (isMarkQuestion(payload)) {
      this.#options.copyChecks.onQuestion(peer, payload, respond);
      return;
    }
    const decoded = decodeCall(payload);
    if (decoded === undefined) {
      respond(new GrapevineError("bad_request", "this is not an actor call"), undefined);
      return;
    }
    const { head, args } = decoded;
    const call = receiveCall(this.#targets.of(head.service, head.key), head, args, {
      now: clock.now(),
      deadlineLeftMs,
      delays: this.#delaysOf(peer),
      peer,
      listener: "link",
      respond,
      report,
    });
    if (call === undefined) return;
    call.tracker = this.#tracker;
    this.#inFlight += 1;
    // The call was forwarded and came back, so the actor has ended at its recorded host.
    if (head.forwards > 0) handover.doubt(head.service, head.key);
    take(call);
  }

  #delaysOf(peer: NodeId): Delays {
    const known = this.#delays.get(peer);
    if (known !== undefined) return known;
    const delays = new Delays();
    this.#delays.set(peer, delays);
    return delays;
  }
}
