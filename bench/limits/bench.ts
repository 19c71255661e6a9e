/**
 * A service on two hosts with a limit of 100 requests per second in total, which receives 300: how
 * many get through if they are spread evenly over both hosts, and if they all arrive at one. Each
 * host has a proxy in front of its instance. nginx and HAProxy must be configured with half of the
 * limit each; agents divide it themselves.
 */

import { readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { Fleet } from "../../test/support/fleet.ts";
import { freePort } from "../../test/support/ports.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { findProgram, versionOf } from "../harness/machine.ts";
import { cpuMicros, Workplace } from "../harness/processes.ts";
import { Measurements, type Skipped } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";

const LIMIT = 100;
const ASKED = 300;
const STEP_MS = 10;
const DEFAULT_ROUNDS = 3;
const DEFAULT_SECONDS = 4;
/** Time to use up bursts, and for agents to move the limit to where it is needed. */
const WARM_UP_SECONDS = 3;

interface Subject {
  readonly name: string;
  readonly pids: readonly number[];
  /** The address at which each host accepts requests. */
  readonly hosts: readonly { readonly port: number; readonly host: string }[];
}

const PEERS = [
  { name: "nginx", file: "nginx.conf", version: "-v", args: ["-e", "stderr", "-c"] },
  { name: "haproxy", file: "haproxy.cfg", version: "-v", args: ["-db", "-q", "-f"] },
] as const;

const CASES = [
  { case: "evenly spread over both hosts", shares: [0.5, 0.5] },
  { case: "everything at one host", shares: [1, 0] },
] as const;

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  await using fleet = new Fleet();
  const servicePort = await fleet.server((_request, response) => response.end("ok"));
  const skipped: Skipped[] = [];
  const versions: Record<string, string> = {};
  const subjects = [await startAgents(fleet, servicePort)];
  for (const peer of PEERS) {
    const program = findProgram(peer.name);
    if (program === undefined) {
      const why = `${peer.name} is not installed: apt-get install ${peer.name}`;
      skipped.push({ subject: peer.name, why });
      continue;
    }
    versions[peer.name] = versionOf(program, peer.version);
    subjects.push(await startPeer(place, program, peer, servicePort));
  }
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  const seconds = options.seconds ?? DEFAULT_SECONDS;
  for (const [subject, round] of inTurn(subjects, rounds)) {
    options.progress(`round ${round + 1} of ${rounds}: ${subject.name}`);
    for (const { case: name, shares } of CASES) {
      await passed(subject, shares, WARM_UP_SECONDS);
      const before = cpuMicros(subject.pids);
      const startedAt = performance.now();
      const count = await passed(subject, shares, seconds);
      const lasted = (performance.now() - startedAt) / 1_000;
      const cpuUs = (cpuMicros(subject.pids) - before) / (ASKED * seconds);
      const what = { case: name, unit: "% of the limit", better: "higher" } as const;
      measurements.add(subject.name, what, (100 * count) / (LIMIT * lasted), cpuUs);
    }
  }
  const notes = [
    `a limit of ${LIMIT} requests/s on two hosts, ${ASKED} requests/s sent; CPU per request sent`,
    "configurations of the peers: bench/limits/peers/",
  ];
  return { rows: measurements.rows(), skipped, versions, notes };
}

async function startAgents(fleet: Fleet, servicePort: number): Promise<Subject> {
  const one = await fleet.agent("one");
  const two = await fleet.agent("two", { join: one.bind });
  const agents = [one, two];
  for (const [at, agent] of agents.entries()) {
    const ports = [{ port: servicePort }];
    await fleet.api(agent, "PUT", `/v1/services/default/bench/host-${at}`, { ports });
  }
  const file = join(fleet.directory, "limit.json");
  const policy = {
    apiVersion: "grapevine.dev/v1",
    kind: "RateLimit",
    metadata: { name: "bench", namespace: "default" },
    spec: { targetRefs: [{ name: "bench" }], limit: { requests: LIMIT } },
  };
  writeFileSync(file, JSON.stringify(policy));
  const { code, stderr } = await fleet.command(one, ["policy", "apply", "-f", file]);
  if (code !== 0) throw new Error(`cannot apply the limit: ${stderr}`);
  return {
    name: "grapevine",
    pids: agents.map(({ pid }) => pid),
    hosts: agents.map(({ proxy }, at) => ({
      port: Number(proxy.split(":").at(-1)),
      host: `host-${at}.bench.default.mesh`,
    })),
  };
}

async function startPeer(
  place: Workplace,
  program: string,
  { name, file, args }: (typeof PEERS)[number],
  servicePort: number,
): Promise<Subject> {
  const template = readFileSync(new URL(`peers/${file}`, import.meta.url), "utf8");
  const hosts: { port: number; host: string }[] = [];
  const pids: number[] = [];
  for (const _share of [1, 2]) {
    const port = await freePort();
    const values: Record<string, string> = {
      DIRECTORY: place.directory,
      PORT: `${port}`,
      RATE: `${LIMIT / 2}`,
      SERVICE_PORT: `${servicePort}`,
    };
    const path = join(place.directory, `${port}-${file}`);
    writeFileSync(
      path,
      template.replace(/@([A-Z_]+)@/g, (_, key: string) => values[key] ?? ""),
    );
    pids.push(await place.serve(program, [...args, path], port));
    hosts.push({ port, host: "bench" });
  }
  return { name, pids, hosts };
}

/** Sends requests at a steady rate regardless of the responses; returns how many got through. */
async function passed(
  { hosts }: Subject,
  shares: readonly number[],
  seconds: number,
): Promise<number> {
  using agent = Object.assign(new http.Agent({ keepAlive: true, maxSockets: 64 }), {
    [Symbol.dispose]: () => agent.destroy(),
  });
  const answers: Promise<number>[] = [];
  const owed = shares.map(() => 0);
  const startedAt = performance.now();
  for (let lastAt = startedAt; lastAt - startedAt < seconds * 1_000; ) {
    await new Promise((resolve) => setTimeout(resolve, STEP_MS));
    const now = Math.min(performance.now(), startedAt + seconds * 1_000);
    for (const [at, share] of shares.entries()) {
      owed[at] = (owed[at] as number) + (share * ASKED * (now - lastAt)) / 1_000;
      for (; (owed[at] as number) >= 1; (owed[at] as number) -= 1) {
        answers.push(statusOf(agent, hosts[at] as Subject["hosts"][number]));
      }
    }
    lastAt = now;
  }
  const statuses = await Promise.all(answers);
  const others = statuses.filter((status) => status !== 200 && status !== 429);
  if (others.length > 0) throw new Error(`${others.length} answers were neither 200 nor 429`);
  return statuses.filter((status) => status === 200).length;
}

function statusOf(
  agent: http.Agent,
  { port, host }: { readonly port: number; readonly host: string },
): Promise<number> {
  return new Promise((resolve, reject) => {
    const url = { agent, port, host: "127.0.0.1", path: `http://${host}/`, headers: { host } };
    const request = http.get(url, (response) => {
      response.resume();
      response.once("end", () => resolve(response.statusCode ?? 0));
    });
    request.once("error", reject);
  });
}
