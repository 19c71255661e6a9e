/** When clients send. They do so at random, and do not slow down when the mesh does. */
import { drawExponential, drawFloat, streamKey } from "../sim/engine/draws.ts";
import { ALL } from "./files/mesh-rules.ts";
import type { Scenario } from "./files/scenario-file.ts";
import type { Client } from "./mesh.ts";

export interface Arrival {
  /** From the start of the traffic. */
  readonly us: number;
  /** Decides all draws for the request. */
  readonly key: number;
}

const ARRIVAL_DRAWS = 0xc11e;

/** The factor by which the client's rate is multiplied, for each stretch of the run. */
export function loadsOf({ name }: Client, { steps, beforeMs, forMs, afterMs }: Scenario) {
  const spans = steps.flatMap((step) => {
    if (step.on !== "clients" || ![name, ALL].includes(step.client)) return [];
    const fromMs = beforeMs + step.atMs;
    return { fromMs, toMs: step.forMs ? fromMs + step.forMs : beforeMs + forMs, by: step.by };
  });
  const edges = [
    0,
    beforeMs + forMs + afterMs,
    ...spans.flatMap(({ fromMs, toMs }) => [fromMs, toMs]),
  ];
  const sorted = [...new Set(edges)].sort((one, other) => one - other);
  return sorted.slice(1).map((toMs, at) => {
    const fromMs = sorted[at] as number;
    const active = spans.filter((span) => span.fromMs <= fromMs && fromMs < span.toMs);
    return { fromMs, toMs, by: active.reduce((product, { by }) => product * by, 1) };
  });
}

function* poisson(
  key: number,
  perSecond: number,
  fromMs: number,
  toMs: number,
): Generator<Arrival> {
  let us = fromMs * 1_000;
  for (let count = 0; perSecond > 0; count += 1) {
    // Nanoseconds, because rounding each gap down would raise high rates.
    us += drawExponential(key, count, 1e9 / perSecond) / 1_000;
    if (us >= toMs * 1_000) return;
    yield { us: Math.round(us), key: streamKey(key, count) };
  }
}

/** Streams in order of time each. More load adds streams, so the usual requests stay the same. */
export function arrivals(client: Client, scenario: Scenario, seed: number): Iterable<Arrival>[] {
  const loads = loadsOf(client, scenario);
  const keyOf = (stream: number) => streamKey(seed, ARRIVAL_DRAWS, client.call.number, stream);
  function* usual(): Generator<Arrival> {
    for (const arrival of poisson(keyOf(0), client.perSecond, 0, loads.at(-1)?.toMs ?? 0)) {
      const by = loads.find(({ toMs }) => arrival.us < toMs * 1_000)?.by ?? 1;
      if (drawFloat(arrival.key, -1) < by) yield arrival;
    }
  }
  const added = loads.map(({ fromMs, toMs, by }, at) =>
    poisson(keyOf(at + 1), client.perSecond * (by - 1), fromMs, toMs),
  );
  return [usual(), ...added];
}
