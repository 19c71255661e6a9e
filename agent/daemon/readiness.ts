/**
 * Readiness, for load balancers, service managers and operators. Unreachable peers do not matter:
 * the first agent, or one that is cut off, serves what it knows. Peers that refuse this agent do
 * matter, because waiting does not help.
 */
import type { CloseReason } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import type { Readiness } from "../telemetry/admin.ts";
import type { AgentParts } from "./parts.ts";

/** Peers are dialled at least once a minute, so an older refusal no longer applies. */
const REFUSAL_MS = 3 * 60_000;

/** Tracks whether peers refuse this agent's certificate or cluster when it dials them. */
export class Refusals {
  #newest: { readonly address: string; readonly why: string; readonly at: Millis } | undefined;

  onDialed(address: string, failure: CloseReason | undefined, now: Millis): void {
    const why = failure?.refusal;
    if (why !== undefined) this.#newest = { address, why, at: now };
    else if (this.#newest?.address === address) this.#newest = undefined;
  }

  /** A description of the latest refusal; undefined if there was none recently. */
  newest(now: Millis): string | undefined {
    if (this.#newest === undefined || now - this.#newest.at > REFUSAL_MS) return undefined;
    return `${this.#newest.address} refuses this agent: ${this.#newest.why}`;
  }
}

type Watched = Pick<AgentParts, "node" | "expiry" | "state" | "planes" | "clock">;

export function readinessOf(parts: Watched, isStarted: boolean): Readiness {
  const { node, expiry, state, planes, clock } = parts;
  const isConnected = planes.control.snapshot().connections.length > 0;
  const fault = state.fault();
  const reasons = [
    isStarted ? undefined : "the agent is starting",
    node.isLeaving ? "draining" : undefined,
    expiry.isOver ? "certificate expired" : undefined,
    node.control.absence,
    fault === undefined ? undefined : `cannot write to the data directory: ${fault}`,
    // A single misconfigured peer must not make an agent unready that works with the others, and a peer
    // that refuses an expired certificate adds nothing to the line above.
    isConnected || expiry.isOver ? undefined : planes.refusals.newest(clock.now()),
  ].filter((reason) => reason !== undefined);
  return { ready: reasons.length === 0, reasons };
}
