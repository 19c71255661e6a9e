/**
 * How a node leaves without losing a request: it announces `leaving`, refuses new work, hands its
 * actors over while peers can still reach it, finishes what runs, and announces `left`.
 */
import type { Actors } from "../core/actors/actors.ts";
import type { Links } from "../core/link/links.ts";
import type { Requests } from "../core/router/requests.ts";
import type { Clock } from "../core/seams.ts";
import type { Millis } from "../core/types.ts";
import type { ControlLoop } from "../membership/control-loop.ts";

/**
 * Listeners for this host's clients close this long before the drain timeout, or a quarter of it, if
 * requests are still running then: connections may last for hours, and new ones wait meanwhile.
 */
const LISTENERS_CLOSED_MS_MAX = 1_500;
/** How often a leaving node checks whether its requests have finished. */
const DRAIN_CHECK_MS = 20;
/** For requests that this host's clients had sent when their listeners stopped listening. */
const LAST_REQUESTS_MS = 100;
/** Lets the last message reach the peers before the connections close. */
const SPREAD_MS = 150;

export interface LeavingParts extends LeavingData {
  readonly clock: Clock;
  readonly control: Pick<ControlLoop, "withMembership">;
  readonly actors: Pick<Actors, "drain" | "inbound">;
}

/** The data path, in one thread or several. */
export interface LeavingData {
  readonly gate: { readonly inFlight: number; drain(): void };
  readonly links: Pick<Links, "drain">;
  /** True once no requests from peers run here, after gate.drain(). */
  readonly isInboundIdle: () => boolean;
  /** Requests of this host's applications that are not over. */
  readonly requests: Pick<Requests, "inFlight" | "remaining">;
}

/** `served` and `done` are those of MeshNode.leave. */
export function leaveGracefully(
  parts: LeavingParts,
  drainTimeoutMs: number,
  served: (stopped: () => void) => void,
  done: (cutOff: number) => void,
): void {
  const { clock, control, gate, actors, links, isInboundIdle, requests } = parts;
  control.withMembership((membership, now, output) => membership.setLeaving(now, output));
  const start = clock.now();
  const lateFrom = start + drainTimeoutMs - Math.min(drainTimeoutMs / 4, LISTENERS_CLOSED_MS_MAX);
  const remaining = requests.remaining();
  gate.drain();
  let areLinksTold = false;
  let areActorsIdle = false;
  // The next hosts must be able to reach this node until every key has been handed over.
  actors.drain(() => {
    areActorsIdle = true;
    links.drain(clock.now(), () => {
      areLinksTold = true;
    });
  });
  let isServedTold = false;
  let stoppedAt: Millis | undefined;
  const check = () => {
    const now = clock.now();
    const isServed = areLinksTold && isInboundIdle() && areActorsIdle && actors.inbound === 0;
    if (!isServedTold && ((isServed && remaining() === 0) || now >= lateFrom)) {
      isServedTold = true;
      served(() => {
        stoppedAt = clock.now();
      });
    }
    const isQuiet = now - (stoppedAt ?? now) >= LAST_REQUESTS_MS && requests.inFlight === 0;
    const isDone = isServed && isQuiet;
    if (!isDone && now - start < drainTimeoutMs) {
      clock.at((now + DRAIN_CHECK_MS) as Millis, check);
      return;
    }
    const cutOff = requests.inFlight + gate.inFlight + actors.inbound;
    control.withMembership((membership, when, output) => membership.leave(when, output));
    clock.at((now + SPREAD_MS) as Millis, () => done(cutOff));
  };
  check();
}
