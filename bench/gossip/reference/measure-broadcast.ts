/** Runs a plan with a measured broadcast: the model, or the real GossipSub class. */

import { runtime } from "../../../lab/ambient.ts";
import { runPlanInSlices } from "../../../lab/run-plan.ts";
import { Gossip } from "../../../sim/node/gossip.ts";
import type { Plan } from "../../../sim/plans/plan.ts";
import type { Report, Simulation } from "../../../sim/simulation.ts";
import { MeasuredBroadcast } from "./measured-broadcast.ts";
import { RealGossip } from "./real.ts";
import type { BroadcastFigures } from "./statistics.ts";

/** Samples start this long after the last node has started, once the mesh has settled. */
const SETTLE_MS = 5_000;

export interface BroadcastRun {
  readonly report: Report;
  /** The rolling hash after each block of events. */
  readonly blocks: readonly string[];
  readonly figures: BroadcastFigures;
  /** CPU time of the run alone. */
  readonly cpuMs: number;
}

/** `isWhole` continues after the last sample until the plan is healed and fully judged. */
export async function measureBroadcast(
  plan: Plan,
  kind: "model" | "gossipsub",
  sampleEveryMs: number,
  isWhole = false,
): Promise<BroadcastRun> {
  let measured: MeasuredBroadcast | undefined;
  let simulation: Simulation | undefined;
  const times = {
    fromMs: plan.joinMs + SETTLE_MS,
    untilMs: plan.joinMs + plan.virtualMs - SETTLE_MS,
    everyMs: sampleEveryMs,
  };
  const before = process.cpuUsage();
  await runPlanInSlices(
    plan,
    {
      onProgress: (running) => {
        simulation = running;
      },
      broadcast: (world, paths) => {
        const inner =
          kind === "model"
            ? new Gossip(world, paths)
            : new RealGossip(world, runtime, plan.isFormed === true);
        measured = new MeasuredBroadcast(world, inner, times);
        return measured;
      },
    },
    () => !isWhole && measured?.isCounted === true,
  );
  const { user, system } = process.cpuUsage(before);
  if (simulation === undefined || measured === undefined)
    throw new Error("assertion failed: it ran");
  return {
    report: simulation.report(),
    blocks: simulation.fleet.world.blocks,
    figures: measured.figures(),
    cpuMs: (user + system) / 1_000,
  };
}
