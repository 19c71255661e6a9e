/** Draws what operators do while the faults last: they change policies and revoke certificates. */
import { Draws } from "../engine/draws.ts";
import type { PlanEvent } from "./event.ts";

/** Few, so that operators on both sides of a partition change the same one. */
const POLICIES = ["p0", "p1", "p2"];
const OPERATIONS_PER_MINUTE = 8;
const NODES_MAX = 64;

/**
 * Half of the small meshes have operators. Those whose clocks jump have none: a policy that is
 * accepted in the future rightly waits for that time, which may be after the run.
 */
export function drawOperations(
  seed: number,
  { nodes, virtualMs }: { readonly nodes: number; readonly virtualMs: number },
  faults: readonly PlanEvent[],
): readonly PlanEvent[] {
  const draws = new Draws(seed, 0x09e7a);
  if (nodes > NODES_MAX || !draws.chance(0.5)) return [];
  if (faults.some(({ kind }) => kind === "clock")) return [];
  const count = Math.ceil((virtualMs / 60_000) * OPERATIONS_PER_MINUTE);
  return Array.from({ length: count }, (): PlanEvent => {
    const place = {
      atMs: draws.between(0, Math.max(0, virtualMs - 1_000)),
      node: draws.between(0, nodes - 1),
    };
    if (draws.chance(0.3)) return { ...place, kind: "revoke" };
    return { ...place, kind: "apply", policy: draws.pick(POLICIES), isDeletion: draws.chance(0.2) };
  });
}
