/** Sums up the runs of one mesh: ranges over seeds, the guesses that move them, and expectations. */
import { ALL } from "./files/mesh-rules.ts";
import { type Expectation, MEASURES, type Measure } from "./files/phrases.ts";
import type { Guess } from "./mesh.ts";
import type { Score, Scores } from "./score.ts";

export interface Range {
  readonly mean: number;
  readonly min: number;
  readonly max: number;
}

/** Errors are shares, the rest milliseconds. Null if no seed had anything to measure. */
export interface ClientSummary extends Readonly<Record<Measure, Range | null>> {
  readonly client: string;
  /** In one run, on average. */
  readonly requests: number;
  /** Seeds in which errors lasted until the end of the run. */
  readonly unrecovered: number;
}

export interface GuessSummary extends Guess {
  /** The clients whose errors or latency differ with the second value, and their results then. */
  readonly moves: readonly ClientSummary[];
}

export type Judgement = "holds" | "fails" | "depends";

export interface ExpectationSummary {
  readonly text: string;
  readonly judgement: Judgement;
  /** Seeds for which it holds with the guesses as they are. */
  readonly seedsHeld: number;
  /** The guesses whose second value changes that. */
  readonly guesses: readonly string[];
  /** The clients that miss it in some run. */
  readonly missedBy: readonly string[];
}

export interface Summary {
  readonly clients: readonly ClientSummary[];
  /** Where the failed requests failed, the most frequent first. */
  readonly causes: readonly { readonly cause: string; readonly share: number }[];
  readonly guesses: readonly GuessSummary[];
  readonly expectations: readonly ExpectationSummary[];
}

/** One run for each seed, with the guesses as they are, and with each one flipped. */
export interface Runs {
  readonly usual: readonly Scores[];
  readonly flipped: readonly { readonly guess: Guess; readonly runs: readonly Scores[] }[];
}

/** A guess moves a result if errors change by a point, or a latency by a fifth. */
const ERRORS_MOVED = 0.01;
const LATENCY_MOVED = 1.2;

export function rangeOf(values: readonly (number | null)[]): Range | null {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return null;
  const mean = known.reduce((sum, value) => sum + value, 0) / known.length;
  return { mean, min: Math.min(...known), max: Math.max(...known) };
}

export function clientsOf(runs: readonly Scores[]): ClientSummary[] {
  return Object.keys(runs[0]?.scores ?? {}).map((client) => {
    const scores = runs.map((run) => run.scores[client] as Score);
    const ranges = MEASURES.map((measure) => [
      measure,
      rangeOf(scores.map((each) => each[measure])),
    ]);
    return {
      client,
      requests: Math.round(rangeOf(scores.map(({ requests }) => requests))?.mean ?? 0),
      ...(Object.fromEntries(ranges) as Record<Measure, Range | null>),
      unrecovered: scores.filter(({ hasRecovered }) => hasRecovered === false).length,
    };
  });
}

function isMoved(usual: ClientSummary, other: ClientSummary): boolean {
  const differ = (measure: "p50" | "p99") => {
    const [one, two] = [usual[measure]?.mean ?? 0, other[measure]?.mean ?? 0];
    return Math.max(one, two) > LATENCY_MOVED * Math.min(one, two);
  };
  const points = Math.abs((usual.errors?.mean ?? 0) - (other.errors?.mean ?? 0));
  return points >= ERRORS_MOVED || differ("p50") || differ("p99");
}

/** What cannot be measured does not hold: a client without a success has no latency. */
function missesIn({ scores }: Scores, { client, measure, bound, isInclusive }: Expectation) {
  const clients =
    client === undefined ? Object.keys(scores).filter((name) => name !== ALL) : [client];
  return clients.filter((name) => {
    const value = scores[name]?.[measure] ?? Number.POSITIVE_INFINITY;
    return isInclusive ? value > bound : value >= bound;
  });
}

function judge(expectation: Expectation, { usual, flipped }: Runs): ExpectationSummary {
  const held = (runs: readonly Scores[]) =>
    runs.filter((run) => missesIn(run, expectation).length === 0).length;
  const all = [...usual, ...flipped.flatMap(({ runs }) => runs)];
  const [seedsHeld, allHeld] = [held(usual), held(all)];
  return {
    text: expectation.text,
    judgement: allHeld === all.length ? "holds" : allHeld === 0 ? "fails" : "depends",
    seedsHeld,
    guesses: flipped.filter(({ runs }) => held(runs) !== seedsHeld).map(({ guess }) => guess.name),
    missedBy: [...new Set(all.flatMap((run) => missesIn(run, expectation)))],
  };
}

export function causesOf(runs: readonly Scores[]): Summary["causes"] {
  const counts = new Map<string, number>();
  for (const [cause, count] of runs.flatMap(({ causes }) => Object.entries(causes))) {
    counts.set(cause, (counts.get(cause) ?? 0) + count);
  }
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  return [...counts]
    .map(([cause, count]) => ({ cause, share: count / total }))
    .sort((one, other) => other.share - one.share);
}

export function summarize(runs: Runs, expectations: readonly Expectation[]): Summary {
  const clients = clientsOf(runs.usual);
  return {
    clients,
    causes: causesOf(runs.usual),
    guesses: runs.flipped.map(({ guess, runs: others }) => ({
      ...guess,
      moves: clientsOf(others).filter(
        (other, at) => other.client !== ALL && isMoved(clients[at] as ClientSummary, other),
      ),
    })),
    expectations: expectations.map((expectation) => judge(expectation, runs)),
  };
}

export function worstOf(judgements: readonly Judgement[]): Judgement {
  return (["fails", "depends"] as const).find((each) => judgements.includes(each)) ?? "holds";
}
