/**
 * The CPU time of real agents for many policies and instances, which must grow in proportion to their
 * number. `--only` takes `instances` or a shape of policies.ts (default: routes and instances);
 * `--nodes` is the larger number of policies.
 */
import type { PolicyObject } from "../../core/policy.ts";
import { keyOfObject } from "../../policies/kinds.ts";
import { type AgentProcess, Fleet } from "../../test/support/fleet.ts";
import { eventually } from "../../test/support/polling.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { callApi } from "../harness/local-api.ts";
import { cpuMicros } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { SHAPES } from "./policies.ts";

const POLICIES = 8_000;
const INSTANCES = [100, 1_000];
const SAMPLED = 100;
const SPREAD_MS_MAX = 120_000;

type Note = (what: string, ms: number) => void;

async function cpuMs(agent: AgentProcess, work: () => Promise<unknown>): Promise<number> {
  const before = cpuMicros([agent.pid]);
  await work();
  return (cpuMicros([agent.pid]) - before) / 1_000;
}

const change = (agent: AgentProcess, method: string, objects: object[]) =>
  callApi(agent, method, "/v1/policies", { objects });

function versionsPath(object: PolicyObject): string {
  const { group, kind, namespace, name } = keyOfObject(object, "default");
  return `/v1/policies/versions?${new URLSearchParams({ group, kind, namespace, name })}`;
}

async function measurePolicies(objects: PolicyObject[], note: Note): Promise<void> {
  await using fleet = new Fleet();
  const first = await fleet.agent("a");
  note("apply", await cpuMs(first, () => change(first, "PUT", objects)));
  note("list", await cpuMs(first, () => callApi(first, "GET", "/v1/policies")));
  first.child.kill("SIGTERM");
  await first.exited;
  const a = await fleet.agent("a");
  note("start", cpuMicros([a.pid]) / 1_000);
  note("start, by the clock", a.readyMs);
  const b = await fleet.agent("b", { join: a.bind });
  const versionsOf = (agent: AgentProcess, path: string) =>
    callApi(agent, "GET", path).then(String);
  // They arrive in any order, so a sample stands for all. Listing them would cost more than receiving.
  const step = Math.ceil(objects.length / SAMPLED);
  const sample = objects.filter((_, at) => at % step === 0).map(versionsPath);
  const arrival = async () => {
    for (const path of sample) {
      const wanted = await versionsOf(a, path);
      await eventually(
        path,
        SPREAD_MS_MAX,
        () => versionsOf(b, path),
        (has) => has === wanted,
      );
    }
  };
  await arrival();
  note("start of a new agent, until it has them", cpuMicros([b.pid]) / 1_000);
  const atPeer = await cpuMs(b, async () => {
    note("delete", await cpuMs(a, () => change(a, "DELETE", objects)));
    await arrival();
  });
  note("delete, at a peer", atPeer);
}

async function measureInstances(count: number, note: Note): Promise<void> {
  await using fleet = new Fleet();
  const agent = await fleet.agent("a");
  const register = async () => {
    for (let at = 0; at < count; at += 1) {
      const body = { ports: [{ port: 10_000 + at }] };
      const path = `/v1/services/default/s${at % 50}/i${at}`;
      await callApi(agent, "PUT", path, body);
    }
  };
  note("register one by one", await cpuMs(agent, register));
}

export async function run({ only, nodes = POLICIES, progress }: BenchOptions): Promise<Outcome> {
  const measurements = new Measurements();
  const noteFor = (part: string, count: number): Note => {
    return (what, ms) => {
      progress(`${count} ${part}, ${what}: ${ms.toFixed(0)} ms`);
      measurements.add(`${count}`, { case: `${part}: ${what}`, unit: "ms", better: "lower" }, ms);
    };
  };
  for (const part of only === undefined ? ["routes", "instances"] : [only]) {
    if (part === "instances") {
      for (const count of INSTANCES) await measureInstances(count, noteFor(part, count));
      continue;
    }
    const shape = SHAPES[part];
    if (shape === undefined) {
      throw new Error(`--only takes instances, ${Object.keys(SHAPES).join(", ")}`);
    }
    for (const count of [Math.ceil(nodes / 8), nodes]) {
      const objects = Array.from({ length: count }, (_, at) => shape(at));
      await measurePolicies(objects, noteFor(part, count));
    }
  }
  const notes = ["CPU time of one agent's process, unless the case says otherwise"];
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}
