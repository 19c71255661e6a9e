/**
 * How clients experience a service in trouble: four instances of 250 requests per second behind
 * each subject, and clients that do not slow down. Parts for `--only`: "refuses" and "queues" are a
 * burst of three times the capacity at instances that answer 503 beyond it, or queue requests;
 * "small" is the latter with few requests; "fails" is one of the four in trouble.
 */
import type { ChildProcess } from "node:child_process";
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { ask, firstMessage, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import type { LoadOrder, LoadResult, Second } from "./client.ts";
import type { Behavior } from "./service.ts";
import { type Subject, startAgents, startProxies } from "./subjects.ts";

/** Requests per second before and after a burst, and during it, for a capacity of 1,000. */
const USUAL = 600;
const BURST = 3_000;
const BURST_WORKERS = 10;
const BURST_FROM = 1;
const BURST_TO = 5;
const AFTER_S = 7;
const FAILING_S = 5;
const WELL: Behavior = { workers: 10, queueMax: 10, trouble: "none" };
const TROUBLES = ["answers 500", "hangs", "fails 30%"] as const;

interface Part {
  readonly name: string;
  readonly behavior: Behavior;
  readonly rates: readonly number[];
  /** Adds the results of a run. */
  readonly record: (add: Add, load: LoadResult) => void;
}

type Add = (what: string, unit: string, better: "higher" | "lower", value: number) => void;

function burstRates(share = 1): readonly number[] {
  const rates = [
    ...Array<number>(BURST_FROM).fill(USUAL),
    ...Array<number>(BURST_TO - BURST_FROM).fill(BURST),
    ...Array<number>(AFTER_S).fill(USUAL),
  ];
  return rates.map((rate) => rate * share);
}

function recordBurst(calmAfterS: number): Part["record"] {
  return (add, { GET, POST }) => {
    const all = GET.map(([sent, good], at): Second => {
      return [sent + (POST[at]?.[0] ?? 0), good + (POST[at]?.[1] ?? 0)];
    });
    const burst = all.slice(BURST_FROM, BURST_TO);
    const good = burst.reduce((sum, second) => sum + second[1], 0) / burst.length;
    add("answered during the burst", "req/s", "higher", good);
    add(
      `failed later than ${calmAfterS} s after it`,
      "%",
      "lower",
      failed(all.slice(BURST_TO + calmAfterS)),
    );
  };
}

const PARTS: readonly Part[] = [
  {
    name: "refuses",
    behavior: { workers: BURST_WORKERS, queueMax: 10, trouble: "none" },
    rates: burstRates(),
    record: recordBurst(3),
  },
  {
    name: "queues",
    behavior: { workers: BURST_WORKERS, queueMax: 1e9, trouble: "none" },
    rates: burstRates(),
    record: recordBurst(5),
  },
  {
    name: "small: a fifth of everything, queues",
    behavior: { workers: BURST_WORKERS / 5, queueMax: 1e9, trouble: "none" },
    rates: burstRates(1 / 5),
    record: recordBurst(5),
  },
  ...TROUBLES.map((trouble) => ({
    name: `fails: one of four ${trouble}`,
    behavior: { workers: 10, queueMax: 10, trouble },
    rates: Array(FAILING_S).fill(500),
    record: (add: Add, { GET, POST }: LoadResult) => {
      add("GET, failed after the first second", "%", "lower", failed(GET.slice(1)));
      add("POST, failed after the first second", "%", "lower", failed(POST.slice(1)));
    },
  })),
];

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  await using fleet = new Fleet();
  const service = place.fork(new URL("service.ts", import.meta.url));
  const { ports } = await firstMessage<{ ports: number[] }>(service);
  const client = place.fork(new URL("client.ts", import.meta.url));
  const { subjects: proxies, skipped, versions } = await startProxies(place, ports);
  const [auto, observe] = await startAgents(fleet, ports);
  const subjects = [auto, ...proxies, observe];
  for (const subject of subjects) await load(client, subject, [USUAL]);
  const measurements = new Measurements();
  const parts = PARTS.filter(({ name }) => name.startsWith(options.only ?? ""));
  if (parts.length === 0) throw new Error(`there is no part ${options.only}`);
  for (const part of parts) {
    for (const [subject, round] of inTurn(subjects, options.rounds ?? 1)) {
      await ask(service, { ...part.behavior, isFresh: true });
      const result = await load(client, subject, part.rates);
      await ask(service, { ...WELL, isFresh: true });
      const run = `${part.name}, round ${round + 1}: ${subject.name}`;
      part.record((what, unit, better, value) => {
        options.progress(`${run}: ${what}: ${value.toFixed(1)} ${unit}`);
        const which = { case: `${part.name}; ${what}`, unit, better };
        measurements.add(subject.name, which, value);
      }, result);
    }
  }
  return { rows: measurements.rows(), skipped, versions, notes: NOTES };
}

function load(
  client: ChildProcess,
  { port, host }: Subject,
  rates: readonly number[],
): Promise<LoadResult> {
  const order: LoadOrder = { port, host, rates };
  return ask<LoadResult>(client, order);
}

/** In percent. */
function failed(seconds: readonly Second[]): number {
  const sent = seconds.reduce((sum, second) => sum + second[0], 0);
  const good = seconds.reduce((sum, second) => sum + second[1], 0);
  return (100 * (sent - good)) / sent;
}

const NOTES = [
  "half of the requests GET, half POST; clients give up after 2 s",
  "four instances of 250 req/s",
  `bursts: ${BURST} req/s for ${BURST_TO - BURST_FROM} s, ${USUAL} req/s before and after`,
  "failing instances: 500 req/s",
  "peers: one proxy without encryption; Grapevine: two agents with an encrypted link",
];
