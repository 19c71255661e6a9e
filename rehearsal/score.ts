/** What clients saw in one run. Simulated and real runs are scored alike. */
import { ALL } from "./files/mesh-rules.ts";
import type { Scenario } from "./files/scenario-file.ts";

/** Of the requests that were in progress during the faults. Null where there is none to measure. */
export interface Score {
  readonly requests: number;
  readonly errors: number | null;
  /** The share that failed, or succeeded later than the threshold that the run was given. */
  readonly harmed: number | null;
  /** Milliseconds, of those that succeeded. */
  readonly p50: number | null;
  readonly p95: number | null;
  readonly p99: number | null;
  /** From the end of the faults until errors are as rare as before; null if they stay. */
  readonly recovery: number | null;
  /** Null without requests after the faults. */
  readonly hasRecovered: boolean | null;
}

/** The requests of all clients that were sent in one second. */
export interface Second {
  readonly sent: number;
  readonly failed: number;
  /** Failed or late, as in a Score. */
  readonly harmed: number;
  readonly p99Ms: number | null;
}

export interface Scores {
  /** By client, and for ALL. */
  readonly scores: Readonly<Record<string, Score>>;
  readonly seconds: readonly Second[];
  /** Failed requests during the faults, by cause. */
  readonly causes: Readonly<Record<string, number>>;
}

/** A request counts as failed until it succeeds, so that those lost with their host count, too. */
export interface Outcome {
  readonly client: string;
  /** From the start of the traffic. */
  readonly sentMs: number;
  tookMs: number;
  cause: string | undefined;
}

/** A second is as good as a calm one while its errors stay within this factor. */
const CALM_FACTOR = 3;

function quantiles(outcomes: readonly Outcome[]): (share: number) => number | null {
  const good = outcomes.filter(({ cause }) => cause === undefined);
  const times = Float64Array.from(good, ({ tookMs }) => tookMs).sort();
  return (share) => times[Math.floor(share * times.length)] ?? null;
}

function failuresIn(outcomes: readonly Outcome[]): number {
  return outcomes.reduce((sum, { cause }) => sum + Number(cause !== undefined), 0);
}

function bySecond(outcomes: readonly Outcome[], fromMs: number, forMs: number): Outcome[][] {
  const seconds = Array.from({ length: Math.ceil(forMs / 1_000) }, (): Outcome[] => []);
  for (const each of outcomes) seconds[Math.floor((each.sentMs - fromMs) / 1_000)]?.push(each);
  return seconds;
}

/** When each fault lasts, from the start of the traffic. A scenario without faults counts whole. */
function spansOf({ steps, beforeMs, forMs }: Scenario) {
  const timings = steps.length > 0 ? steps : [{ atMs: 0, forMs }];
  return timings.map((step) => ({
    fromMs: beforeMs + step.atMs,
    toMs: beforeMs + (step.forMs === undefined ? forMs : step.atMs + step.forMs),
  }));
}

function recoveryOf(all: readonly Outcome[], scenario: Scenario) {
  const { beforeMs, forMs, afterMs } = scenario;
  const overMs = Math.max(...spansOf(scenario).map(({ toMs }) => toMs));
  const calm = all.filter(({ sentMs, tookMs }) => sentMs + tookMs < beforeMs);
  const usual = failuresIn(calm) / Math.max(1, calm.length);
  const seconds = bySecond(all, overMs, beforeMs + forMs + afterMs - overMs);
  const lastBad = seconds.findLastIndex(
    (second) => failuresIn(second) > Math.ceil(CALM_FACTOR * usual * second.length),
  );
  const lastUsed = seconds.findLastIndex(({ length }) => length > 0);
  const hasRecovered = lastUsed < 0 ? null : lastBad < lastUsed;
  return { recovery: hasRecovered ? (lastBad + 1) * 1_000 : null, hasRecovered };
}

/** `lateMs`: by client, from when on a success counts as harm. */
export function scoresOf(
  outcomes: readonly Outcome[],
  clients: readonly string[],
  scenario: Scenario,
  lateMs: Readonly<Record<string, number>> = {},
): Scores {
  const { beforeMs, forMs, afterMs } = scenario;
  const spans = spansOf(scenario);
  const isDuring = ({ sentMs, tookMs }: Outcome) =>
    spans.some(({ fromMs, toMs }) => sentMs + tookMs >= fromMs && sentMs < toMs);
  const limits = new Map(Object.entries(lateMs));
  const isHarmed = ({ cause, tookMs, client }: Outcome) =>
    cause !== undefined || tookMs > (limits.get(client) ?? Number.POSITIVE_INFINITY);
  const scoreOf = (all: readonly Outcome[]): Score => {
    const during = all.filter(isDuring);
    const [quantile, requests] = [quantiles(during), during.length];
    return {
      requests,
      errors: requests === 0 ? null : failuresIn(during) / requests,
      harmed: requests === 0 ? null : during.filter(isHarmed).length / requests,
      p50: quantile(0.5),
      p95: quantile(0.95),
      p99: quantile(0.99),
      ...recoveryOf(all, scenario),
    };
  };
  const byClient = Map.groupBy(outcomes, ({ client }) => client).set(ALL, outcomes as Outcome[]);
  const failed = outcomes.filter((each) => each.cause !== undefined && isDuring(each));
  const causes = [...Map.groupBy(failed, ({ cause }) => cause)];
  return {
    scores: Object.fromEntries(
      [...new Set(clients), ALL].map((name) => [name, scoreOf(byClient.get(name) ?? [])]),
    ),
    seconds: bySecond(outcomes, 0, beforeMs + forMs + afterMs).map((second) => ({
      sent: second.length,
      failed: failuresIn(second),
      harmed: second.filter(isHarmed).length,
      p99Ms: quantiles(second)(0.99),
    })),
    causes: Object.fromEntries(causes.map(([cause, { length }]) => [cause, length])),
  };
}
