/**
 * The shortcuts of a large sweep. Services from which no call leads to a failure are replaced by their calm
 * latencies; the others keep their full rates. And the traffic of a first run lasts only a few seconds.
 */
import { ALL } from "./files/mesh-rules.ts";
import type { Step } from "./files/phrases.ts";
import type { Mesh } from "./mesh.ts";
import type { Waits } from "./model/evidence.ts";
import type { RunOrder, RunResult } from "./run.ts";

const BEFORE_MS = 1_000;
const SHORT = { requests: 2_000, secondsMin: 4, secondsMax: 10 };

/** Routes and Gateways lead to services that the calls do not name, so what they cover stays. */
export function standInsFor(mesh: Mesh, step: Step, calm: Waits): Waits {
  // A partition hits the services on both of its sides.
  if (step.on === "hosts" && step.verb === "cut") return new Map();
  const hosts = new Set(step.on === "hosts" ? step.hosts : []);
  const routed = JSON.stringify(mesh.policies.filter(({ kind }) => /Route$/.test(String(kind))));
  const known = new Map<string, boolean>();
  const isHit = (name: string): boolean => {
    const { hosts: own = [], steps = [] } = mesh.services.get(name) ?? {};
    const result =
      known.get(name) ??
      ((step.on === "service" && step.service === name) ||
        own.some((host) => hosts.has(host)) ||
        routed.includes(`"name":"${name.split("/").at(-1)}"`) ||
        steps.flat().some(({ to }) => isHit(to)));
    known.set(name, result);
    return result;
  };
  return new Map([...calm].filter(([name, waits]) => waits.length > 0 && !isHit(name)));
}

/** Puts the strained services back, and all that they call. */
export function withoutStrained(mesh: Mesh, standIns: Waits, strained: readonly string[]): Waits {
  const reached = new Set(strained);
  for (const name of reached) {
    for (const { to } of mesh.services.get(name)?.steps.flat() ?? []) reached.add(to);
  }
  return new Map([...standIns].filter(([name]) => !reached.has(name)));
}

/** The traffic ends early, but not the fault, whose end would save the last requests. */
export function shortened(order: RunOrder, { clients }: Mesh): RunOrder {
  const { scenario } = order;
  const perSecond = clients.reduce((sum, client) => sum + client.perSecond, 0);
  const wanted = Math.max(SHORT.secondsMin, Math.ceil(SHORT.requests / perSecond));
  const forMs = Math.min(scenario.forMs, Math.min(wanted, SHORT.secondsMax) * 1_000);
  const steps = scenario.steps.map((step) => ({ ...step, forMs: scenario.forMs }));
  return { ...order, scenario: { ...scenario, steps, beforeMs: BEFORE_MS, forMs } };
}

/**
 * The shares of a short run, as if its second half had gone on until `forMs`. Otherwise, the moment in which a
 * host is lost would outrank a failure that does half as much harm for good.
 */
export function extrapolated(result: RunResult, forMs: number): RunResult {
  const during = result.seconds.slice(BEFORE_MS / 1_000);
  const seen = Math.min(1, (during.length * 1_000) / forMs);
  const secondHalf = during.slice(Math.floor(during.length / 2));
  const sumOf = (count: "sent" | "failed" | "harmed") =>
    secondHalf.reduce((sum, second) => sum + second[count], 0);
  const score = result.scores[ALL];
  if (score === undefined || sumOf("sent") === 0) return result;
  const shareOf = (share: number | null, count: "failed" | "harmed") =>
    seen * (share ?? 0) + ((1 - seen) * sumOf(count)) / sumOf("sent");
  const [errors, harmed] = [shareOf(score.errors, "failed"), shareOf(score.harmed, "harmed")];
  return { ...result, scores: { [ALL]: { ...score, errors, harmed } } };
}
