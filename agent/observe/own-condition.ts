/** The condition of this agent, for other agents that ask and for its own dashboard. */

import type { Clock } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import type { LocalInstance, MeshView } from "../../core/view.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import type {
  BrokenInstance,
  Condition,
  Doubt,
  HostCondition,
  UnreachedAddress,
} from "../../observe/report.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import type { DescriptorUse } from "../telemetry/descriptors.ts";

/** Rows of each kind in one answer. */
const ROWS_MAX = 500;
const DELAYS_MS = 30_000;

/** The event-loop delays of the last half minute. */
export class RecentDelays {
  readonly #delays: { readonly at: Millis; readonly delayMs: number }[] = [];

  add(delayMs: number, now: Millis): void {
    this.#drop(now);
    this.#delays.push({ at: now, delayMs });
  }

  sumMs(now: Millis): number {
    this.#drop(now);
    return Math.round(this.#delays.reduce((sum, { delayMs }) => sum + delayMs, 0));
  }

  #drop(now: Millis): void {
    while ((this.#delays[0]?.at ?? now) < now - DELAYS_MS) this.#delays.shift();
  }
}

export interface ConditionSources {
  readonly node: MeshNode<LocalInstance>;
  readonly data: () => DataSnapshot;
  readonly clock: Clock;
  readonly startedMs: number;
  readonly delays: RecentDelays;
  readonly descriptors: (() => DescriptorUse) | undefined;
  /** Why the agent is not ready. */
  readonly reasons: () => readonly string[];
  readonly actorHosts: () => readonly HostCondition[];
  readonly unreached: () => readonly UnreachedAddress[];
}

export function ownCondition(sources: ConditionSources): Condition {
  const { node, data, clock, startedMs, delays, descriptors, reasons } = sources;
  const use = descriptors?.();
  const view = node.view();
  const { requests, links } = data();
  const doubts: Doubt[] = [];
  for (const member of view.members.values()) {
    if (member.state === "alive" || doubts.length >= ROWS_MAX) continue;
    doubts.push({ name: nameOfMember(member), state: member.state });
  }
  const breakers: BrokenInstance[] = [];
  const waiting = new Map<string, number>();
  for (const { service, instance, agent, breaker, inFlight } of requests.targets) {
    if (breaker !== "closed" && breakers.length < ROWS_MAX) {
      breakers.push({ service, instance, state: breaker });
    }
    const member = view.members.get(agent);
    if (inFlight === 0 || member === undefined || member.self) continue;
    const name = nameOfMember(member);
    waiting.set(name, (waiting.get(name) ?? 0) + inFlight);
  }
  return {
    wallMs: Math.round(clock.wall()),
    startedMs,
    links,
    delayMs: delays.sumMs(clock.now()),
    descriptors: use?.open ?? 0,
    descriptorsMax: use?.max ?? 0,
    unready: reasons().join(", "),
    unreached: sources.unreached(),
    doubts,
    detours: detoursOf(node, view),
    breakers,
    waiting: [...waiting].slice(0, ROWS_MAX).map(([agent, count]) => ({ agent, count })),
    actorHosts: sources.actorHosts().slice(0, ROWS_MAX),
    activations: node.actors
      .activations()
      .slice(0, ROWS_MAX)
      .map(({ service, instance, activations }) => ({ service, instance, count: activations })),
  };
}

function detoursOf({ control }: MeshNode<LocalInstance>, { members }: MeshView) {
  const detours: Condition["detours"][number][] = [];
  control.withMembership((membership, now) => {
    for (const { id, ms } of membership.detours(now)) {
      const member = members.get(id);
      if (member === undefined || detours.length >= ROWS_MAX) continue;
      detours.push({ agent: nameOfMember(member), ms: Math.round(ms) });
    }
  });
  return detours;
}
