import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import { seeds } from "../../support/seeds.ts";
import { forwarded, route } from "./fixture.ts";

/** For each request in turn: the index of its backend, and whether it was copied. */
function outcomes(seed: number, weights: readonly number[], percent: number, count: number) {
  const backendRefs = weights.map((weight, at) => ({ name: `b${at}`, port: 80, weight }));
  const requestMirror = { backendRef: { name: "copy", port: 80 }, percent };
  const document = route([{ backendRefs, filters: [{ type: "RequestMirror", requestMirror }] }]);
  const routes = new CompiledRouting([document], new SeededRandom(seed));
  return Array.from({ length: count }, () => {
    const { backend, mirrors } = forwarded(routes, "/");
    return {
      backend: Number(backend.service.slice("shop/b".length)),
      isCopied: mirrors.length > 0,
    };
  });
}

/**
 * Hoeffding's bound, which also holds for draws without replacement. A fair split exceeds it in one
 * of 10^10 samples.
 */
function expectShare(hits: readonly boolean[], share: number): void {
  const slack = Math.sqrt(12 * hits.length);
  expect(Math.abs(hits.filter(Boolean).length - share * hits.length)).toBeLessThan(slack);
}

describe("a client that sends two requests in turn", () => {
  it.each([5, 25, 50])(
    "has both of them seen by a canary and a mirror of %i percent",
    (percent) => {
      const all = outcomes(1, [100 - percent, percent], percent, 2_000);
      for (const turn of [0, 1]) {
        const own = all.filter((_, at) => at % 2 === turn);
        expect(own.filter(({ backend }) => backend === 1).length).toBeGreaterThan(percent * 7);
        expect(own.filter(({ isCopied }) => isCopied).length).toBeGreaterThan(percent * 7);
      }
    },
  );
});

it("gives exactly one request of every twenty to a canary of 5%", () => {
  const all = outcomes(1, [95, 5], 0, 400);
  for (let at = 0; at < all.length; at += 20) {
    expect(all.slice(at, at + 20).filter(({ backend }) => backend === 1)).toHaveLength(1);
  }
});

it.each(seeds(5))("keeps cycles exact and is fair to every step of a client, seed %i", (seed) => {
  const random = new SeededRandom(seed).fork("case");
  const weights = Array.from({ length: 2 + random.below(3) }, (_, at) =>
    at === 0 ? 1 + random.below(4) : random.below(5),
  );
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const scale = [1, 5, 1_000][random.below(3)] as number;
  const percent = [5, 10, 25, 33, 50][random.below(5)] as number;
  const period = [2, 4, total, 2 + random.below(6)][random.below(4)] as number;
  const scaled = weights.map((weight) => weight * scale);
  const all = outcomes(seed, scaled, percent, 1_000 * period);

  for (let at = 0; at + total <= all.length; at += total) {
    const got = weights.map(() => 0);
    for (const { backend } of all.slice(at, at + total)) (got[backend] as number) += 1;
    expect(got).toEqual(weights);
  }
  for (let at = 0; at < all.length; at += 100) {
    expect(all.slice(at, at + 100).filter(({ isCopied }) => isCopied)).toHaveLength(percent);
  }
  const steps = Array.from({ length: period }, (_, step) =>
    all.filter((_, at) => at % period === step),
  );
  for (const own of steps) {
    for (const [index, weight] of weights.entries()) {
      const hits = own.map(({ backend }) => backend === index);
      expectShare(hits, weight / total);
    }
  }
  // The mirror must not resonate with the split either.
  for (const own of [...steps, all.filter(({ backend }) => backend === 0)]) {
    const hits = own.map(({ isCopied }) => isCopied);
    expectShare(hits, percent / 100);
  }
});
