/**
 * The kinds of faults in a run, as data: which nodes, when, for how long, how severely. Fields
 * added later are optional, so that saved plans still run as before.
 */

import type { PlanEvent } from "./event-check.ts";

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

export type { PlanEvent };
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
