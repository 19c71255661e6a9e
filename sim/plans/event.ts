/**
 * The kinds of faults in a run, as data: which nodes, when, for how long, how severely. Fields
 * added later are optional, so that saved plans still run as before.
 */

import type { ResumeOrder } from "../engine/lane.ts";

export const BYZANTINE_BEHAVIOURS = [
  "garbage",
  "replay",
  "flood",
  "accuse",
  "equivocate",
  "forge",
  "withhold",
  /** Forwards no broadcast messages, but is honest otherwise. */
  "suppress",
  /** Lies in syncs, so that others look for differences that do not exist. */
  "digest",
  /** Signed but invalid documents, which must not harm any reader. */
  "poison",
  /** Signed documents of the maximum size and above. */
  "huge",
  /** Signed documents from far in the future. */
  "future",
  /** Repeatedly reports one member dead, because its address refuses connections. */
  "bury",
  /** Accuses one member of lives that it never had. */
  "impossible",
  /** Announces invented members: keys without a certificate. */
  "phantom",
  /** Announces a different address to each neighbour. */
  "split",
  /** Is silent towards half of its neighbours, and as a helper never reaches any member. */
  "selective",
] as const;
export type ByzantineBehaviour = (typeof BYZANTINE_BEHAVIOURS)[number];

/** "lost" keeps only the key. "rolled back" restores the state of the last start. */
export type DiskFate = "kept" | "lost" | "rolled back";

/** `atMs` counts from the time at which the last node started to join. */
export type PlanEvent = {
  readonly atMs: number;
} /** The process dies, and starts again after `forMs` (0: only when everything is healed). */ & (
  | {
      readonly kind: "crash";
      readonly node: number;
      readonly forMs: number;
      /** "kill": the machine stays up and resets connections. "power": silence. */
      readonly how: "kill" | "power";
      readonly disk: DiskFate;
    }
  /** A whole zone loses power, or its connection to the other zones. */
  | {
      readonly kind: "zone";
      readonly zone: number;
      readonly forMs: number;
      readonly how: "power" | "cut";
    }
  /** These nodes start only now, all at once. */
  | { readonly kind: "join"; readonly nodes: readonly number[] }
  /** Leaves gracefully and starts again after `forMs`. */
  | {
      readonly kind: "leave";
      readonly node: number;
      readonly forMs: number;
      readonly version: string;
    }
  | {
      readonly kind: "pause";
      readonly node: number;
      readonly forMs: number;
      readonly resume: ResumeOrder;
    }
  /** Every event of the process takes this long. */
  | {
      readonly kind: "slow";
      readonly node: number;
      readonly forMs: number;
      readonly costUs: number;
    }
  /**
   * The process alternately gets the CPU for `runMs`, and does not get it for `blockMs` on average.
   */
  | {
      readonly kind: "starve";
      readonly node: number;
      readonly forMs: number;
      readonly blockMs: number;
      readonly runMs: number;
      /** Cost of each event within a slice. */
      readonly costUs: number;
      readonly resume: ResumeOrder;
    }
  /** Applications on the node send this many more requests. */
  | {
      readonly kind: "overload";
      readonly node: number;
      readonly forMs: number;
      readonly requestsPerSecond: number;
    }
  /** Cuts `left` off from all others; with `oneWay`, only its outgoing packets are lost. */
  | {
      readonly kind: "partition";
      readonly left: readonly number[];
      readonly forMs: number;
      readonly oneWay: boolean;
    }
  | {
      readonly kind: "path";
      readonly from: readonly number[];
      readonly to: readonly number[];
      readonly forMs: number;
      readonly clog: boolean;
      readonly loss: number;
      readonly delayMs: number;
      readonly jitterMs: number;
      readonly bytesPerSecond: number;
      /** Share of the broadcast's messages that are duplicated. */
      readonly duplicates?: number;
    }
  /** The paths of one node after another are clogged, then opened in a different order. */
  | { readonly kind: "swizzle"; readonly nodes: readonly number[]; readonly forMs: number }
  | { readonly kind: "reset"; readonly node: number; readonly other: number }
  /** Both machines restart with each other's addresses. */
  | {
      readonly kind: "swap";
      readonly node: number;
      readonly other: number;
      readonly forMs: number;
    }
  /** A middlebox between the two loses their connections; neither end is notified. */
  | { readonly kind: "half-open"; readonly node: number; readonly other: number }
  /** An operator sets the wall clock, and the clock runs at a different rate from now on. */
  | {
      readonly kind: "clock";
      readonly node: number;
      readonly stepMs: number;
      readonly driftPpm?: number;
    }
  /**
   * "full" (the default): writes fail, and whatever depends on them is not acknowledged. "slow": a
   * sync takes a second. "torn": a power failure leaves partial writes of data that was not synced.
   */
  | {
      readonly kind: "disk";
      readonly node: number;
      readonly forMs: number;
      readonly mode?: "full" | "slow" | "torn";
    }
  /** The application on the node fails, is slow, or never responds. */
  | {
      readonly kind: "application";
      readonly node: number;
      readonly forMs: number;
      readonly mode: "errors" | "slow" | "hangs";
    }
  /** The instances on the node drop their connections, or refuse new ones. Only with `wire`. */
  | {
      readonly kind: "sockets";
      readonly node: number;
      readonly forMs: number;
      readonly mode: "drops" | "refuses";
    }
  | {
      readonly kind: "byzantine";
      readonly node: number;
      readonly forMs: number;
      readonly behaviour: ByzantineBehaviour;
    }
  /** A second process with the node's key on another machine. */
  | { readonly kind: "clone"; readonly node: number; readonly forMs: number }
  | {
      readonly kind: "register";
      readonly node: number;
      readonly service: string;
      readonly id: string;
    }
  | {
      readonly kind: "deregister";
      readonly node: number;
      readonly service: string;
      readonly id: string;
    }
  /** An operator changes or deletes a policy through the node's agent. */
  | {
      readonly kind: "apply";
      readonly node: number;
      readonly policy: string;
      readonly isDeletion: boolean;
    }
  /** An operator gives the node's agent a list that revokes one more retired machine. */
  | { readonly kind: "revoke"; readonly node: number }
);
export type PlanEventKind = PlanEvent["kind"];

/** The nodes that an event names; none for a zone, which is identified by its number. */
export function nodesOf(event: PlanEvent): readonly number[] {
  switch (event.kind) {
    case "partition":
      return event.left;
    case "path":
      return [...event.from, ...event.to];
    case "reset":
    case "half-open":
    case "swap":
      return [event.node, event.other];
    case "join":
    case "swizzle":
      return event.nodes;
    case "zone":
      return [];
    default:
      return [event.node];
  }
}

/** Returns the event with every node renumbered. */
export function renumberedEvent(event: PlanEvent, to: (node: number) => number): PlanEvent {
  switch (event.kind) {
    case "partition":
      return { ...event, left: event.left.map(to) };
    case "path":
      return { ...event, from: event.from.map(to), to: event.to.map(to) };
    case "reset":
    case "half-open":
    case "swap":
      return { ...event, node: to(event.node), other: to(event.other) };
    case "join":
    case "swizzle":
      return { ...event, nodes: event.nodes.map(to) };
    case "zone":
      return event;
    default:
      return { ...event, node: to(event.node) };
  }
}
