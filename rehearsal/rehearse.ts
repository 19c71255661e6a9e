/** Rehearses a scenario: with every seed, with each guess that matters flipped, and after a change. */
import type { MeshFile } from "./files/mesh-file.ts";
import type { Scenario } from "./files/scenario-file.ts";
import { Mesh } from "./mesh.ts";
import type { Sights, Watch } from "./onlooker.ts";
import { type WeakPoint, weakPoints, withPlacements } from "./placement.ts";
import type { RunOrder, RunResult } from "./run.ts";
import type { Runner } from "./runner.ts";
import type { Second } from "./score.ts";
import { type Judgement, type Summary, summarize, worstOf } from "./summary.ts";

export interface Question {
  readonly file: MeshFile;
  /** The mesh with other policies or further instances. Expectations then judge this one. */
  readonly changed?: MeshFile | undefined;
  readonly scenario: Scenario;
  readonly seeds: readonly number[];
  readonly watch?: Watch | undefined;
  readonly wantsRemedy?: boolean;
}

/** The results for one version of the mesh. */
export interface Variant extends Summary {
  readonly warnings: readonly string[];
  /** For each seed. */
  readonly hashes: readonly string[];
  readonly seconds: readonly (readonly Second[])[];
}

export interface Rehearsal {
  readonly name: string;
  readonly faults: readonly string[];
  readonly beforeMs: number;
  readonly forMs: number;
  readonly afterMs: number;
  readonly seeds: readonly number[];
  readonly judgement: Judgement;
  readonly result: Variant;
  /** Without the changes; null if there are none. */
  readonly before: Variant | null;
  /** Further instances, and the results with them; null unless they help. */
  readonly remedy: { readonly places: readonly WeakPoint[]; readonly result: Variant } | null;
  /** What operators would have seen with the first seed. */
  readonly sights: Sights | undefined;
}

/** The runs that it takes at least. */
export function firstOrders({ file, changed, scenario, seeds }: Question): RunOrder[] {
  const files = changed === undefined ? [file] : [file, changed];
  return files.flatMap((each) => seeds.map((seed) => ({ file: each, scenario, seed })));
}

async function runVariant(question: Question, file: MeshFile, runner: Runner, watch?: Watch) {
  const { scenario, seeds } = question;
  const orders = seeds.map((seed): RunOrder => ({ file, scenario, seed }));
  const usual = await runner.runAll(
    scenario.name,
    orders.map((order, at) => (at === 0 ? { ...order, watch } : order)),
  );
  const { guesses } = new Mesh(file);
  // A run that has not touched a guess would be the same with its other value.
  const needed = guesses.flatMap(({ name }) =>
    orders.flatMap((order, at) =>
      usual[at]?.touched.includes(name) ? { ...order, flipped: name } : [],
    ),
  );
  const results = await runner.runAll(`${scenario.name}, guesses`, needed);
  const flipped = guesses.map((guess) => ({
    guess,
    runs: seeds.map((seed, at) => {
      const found = needed.findIndex(
        (order) => order.seed === seed && order.flipped === guess.name,
      );
      return (results[found] ?? usual[at]) as RunResult;
    }),
  }));
  const variant: Variant = {
    ...summarize({ usual, flipped }, scenario.expectations),
    // A rule that few requests match may stay idle for one seed.
    warnings: (usual[0]?.warnings ?? []).filter((text) =>
      usual.every(({ warnings }) => warnings.includes(text)),
    ),
    hashes: usual.map(({ hash }) => hash),
    seconds: usual.map(({ seconds }) => seconds),
  };
  return { variant, sights: usual[0]?.sights };
}

async function findRemedy(question: Question, file: MeshFile, harm: Variant, runner: Runner) {
  const places = weakPoints(new Mesh(file), question.scenario, harm);
  if (places.length === 0) return null;
  const { variant } = await runVariant(question, withPlacements(file, places), runner);
  const errorsOf = ({ clients }: Variant) => clients.at(-1)?.errors?.mean ?? 0;
  return errorsOf(variant) < errorsOf(harm) / 2 ? { places, result: variant } : null;
}

export async function rehearse(question: Question, runner: Runner): Promise<Rehearsal> {
  const { file, changed, scenario, seeds, watch, wantsRemedy } = question;
  const { name, steps, beforeMs, forMs, afterMs } = scenario;
  const before = changed && (await runVariant(question, file, runner));
  const { variant, sights } = await runVariant(question, changed ?? file, runner, watch);
  return {
    name,
    faults: steps.map(({ text }) => text),
    beforeMs,
    forMs,
    afterMs,
    seeds,
    judgement: worstOf(variant.expectations.map(({ judgement }) => judgement)),
    result: variant,
    before: before?.variant ?? null,
    remedy: wantsRemedy ? await findRemedy(question, changed ?? file, variant, runner) : null,
    sights,
  };
}
