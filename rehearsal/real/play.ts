/** Plays a scenario on a real mesh, with the arrivals that a simulated run of that seed has. */

import { setTimeout as sleep } from "node:timers/promises";
import { Dialers } from "../../lab/real/dialers.ts";
import { checksCallers } from "../../policies/kinds.ts";
import { drawBelow, drawFloat, mix } from "../../sim/engine/draws.ts";
import { arrivals } from "../arrivals.ts";
import { inputError } from "../files/mesh-file.ts";
import type { HostVerb, Step } from "../files/phrases.ts";
import type { Scenario } from "../files/scenario-file.ts";
import type { Client, Mesh } from "../mesh.ts";
import { inForce } from "../model/policies.ts";
import { type Outcome, type Scores, scoresOf } from "../score.ts";
import { Caller } from "./caller.ts";
import { gatewayPortOf } from "./gateways.ts";
import type { RealHost } from "./real-host.ts";
import type { RealMesh } from "./real-mesh.ts";

const HOSTS_MAX = 12;
const DRAIN_MS_MAX = 10_000;
const WARM_UP_MS = 2_500;

/** Throws if a real run would leave something out. */
export function checkReal({ hosts, services, policies }: Mesh, { steps }: Scenario): void {
  const lacks = Object.entries({
    "a system without /proc": !Dialers.isPossible,
    [`more than ${HOSTS_MAX} hosts`]: hosts.length > HOSTS_MAX,
    "several instances of a service on one host": [...services.values()].some(({ slots }) =>
      slots.some(({ number }) => number > 0),
    ),
    "access policies": policies.some(checksCallers),
    "killing or scaling instances": steps.some(
      (step) => step.on === "service" && ["kill", "scale"].includes(step.verb),
    ),
  }).filter(([, isUsed]) => isUsed);
  if (lacks.length > 0)
    throw inputError(`--real does not support ${lacks.map(([what]) => what).join("; ")}`);
}

/** Resolves with a function that ends the fault. */
async function hit(
  real: RealMesh,
  verb: HostVerb,
  hosts: readonly RealHost[],
): Promise<() => unknown> {
  const forAll = (act: (host: RealHost) => unknown) => Promise.all(hosts.map(act));
  if (verb === "cut") return real.cut(hosts);
  if (verb === "kill" || verb === "restart") {
    await forAll((host) => (verb === "kill" ? host.kill() : host.leave()));
    return () => forAll((host) => host.start());
  }
  await forAll((host) => host.pause());
  if (verb === "freeze") return () => forAll((host) => host.resume());
  // A process that was killed at once would have its kernel tell the others.
  const heal = real.cut(hosts);
  return async () => {
    await forAll((host) => host.kill());
    heal();
    await forAll((host) => host.start());
  };
}

async function begin(real: RealMesh, step: Step): Promise<() => unknown> {
  if (step.on === "clients") return () => undefined;
  const hosts = real.hosts.filter(({ name }) => step.hosts?.includes(name) ?? true);
  if (step.on === "hosts") return await hit(real, step.verb, hosts);
  const trouble = { verb: step.verb as "slow", by: step.by };
  const undos = hosts.map((host) => host.trouble(step.service, trouble));
  return () => undos.map((undo) => undo());
}

function sender(real: RealMesh, caller: Caller, { name, call, via }: Client) {
  const { policies, namespace } = real.mesh;
  const gatewayPort = gatewayPortOf(call, inForce(policies, namespace), namespace);
  const entrances = real.hosts.filter((host) => via.includes(host.name));
  return async (key: number, outcome: Outcome): Promise<void> => {
    const open = entrances.flatMap(({ entrance }) => entrance ?? []);
    const entrance =
      entrances[drawBelow(key, 0, entrances.length)]?.entrance ??
      open[drawBelow(key, 1, open.length)];
    const startedAt = performance.now();
    if (entrance === undefined) outcome.cause = `${name}: no host to enter by`;
    else {
      const isWrite = drawFloat(mix(key, 1), 1) < call.writes;
      outcome.cause = await caller.send(call, entrance, { isWrite, gatewayPort });
    }
    outcome.tookMs = performance.now() - startedAt;
  };
}

export async function playForReal(
  real: RealMesh,
  scenario: Scenario,
  seed: number,
): Promise<Scores> {
  const { beforeMs, forMs, afterMs, steps } = scenario;
  await using caller = new Caller(real.mesh.services);
  const startedAt = performance.now();
  const until = (ms: number) => sleep(Math.max(0, startedAt + ms - performance.now()));
  const outcomes: Outcome[] = [];
  const answers: Promise<void>[] = [];
  const traffic = real.mesh.clients.flatMap((client) => {
    const sendOne = sender(real, caller, client);
    return arrivals(client, scenario, seed).map(async (stream) => {
      for (const { us, key } of stream) {
        if (startedAt + us / 1_000 > performance.now()) await until(us / 1_000);
        const cause = `${client.name}: no answer`;
        const outcome = {
          client: client.name,
          sentMs: us / 1_000,
          tookMs: Number.POSITIVE_INFINITY,
          cause,
        };
        outcomes.push(outcome);
        answers.push(sendOne(key, outcome));
      }
    });
  });
  const faults = steps.map(async (step) => {
    await until(beforeMs + step.atMs);
    const end = await begin(real, step);
    await until(beforeMs + (step.forMs === undefined ? forMs : step.atMs + step.forMs));
    await end();
  });
  await Promise.all([...traffic, ...faults, until(beforeMs + forMs + afterMs)]);
  await Promise.race([Promise.all(answers), sleep(DRAIN_MS_MAX, undefined, { ref: false })]);
  const clients = real.mesh.clients.map(({ name }) => name);
  return scoresOf(outcomes, clients, scenario);
}

/**
 * Processes that compile their code take seconds to answer, and agents remember that for a minute. The mesh
 * that is rehearsed has been running for long.
 */
export async function warmUp(real: RealMesh): Promise<void> {
  const calm = { name: "warm-up", steps: [], expectations: [], beforeMs: 0, afterMs: 0 };
  await playForReal(real, { ...calm, forMs: WARM_UP_MS }, 0);
}
