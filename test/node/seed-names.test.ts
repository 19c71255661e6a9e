import { expect, it } from "vitest";
import { SeededRandom } from "../../core/random.ts";
import type { Millis } from "../../core/types.ts";
import { type Resolved, SeedNames } from "../../node/seed-names.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

const NAME = "seeds.test:1";
const REFUSED = { kind: "refused", detail: "refused" } as const;

async function resolving(first: Resolved) {
  const clock = new VirtualClock();
  const [dns, seeds, outcomes] = [{ answer: first }, new Set<string>(), [] as string[]];
  const names = new SeedNames({
    clock,
    random: new SeededRandom(1),
    resolve: (_name, done) => clock.at((clock.now() + 1) as Millis, () => done(dns.answer)),
    isOwn: (address) => address === "own:1",
    isAlone: () => false,
    seeds: {
      join: (address) => seeds.add(address),
      removeSeed: (address) => seeds.delete(address),
    },
    onOutcome: (_name, failure) => outcomes.push(failure?.detail ?? "connected"),
  });
  names.addName(NAME);
  await clock.pass(10);
  return { clock, dns, names, outcomes, seeds: () => [...seeds].sort() };
}

it("a name stands for all its addresses but the node's own, and follows changes", async () => {
  const { clock, dns, names, seeds } = await resolving(["own:1", "a:1", "b:1", "given:1"]);
  names.addAddress("given:1");
  expect(seeds()).toEqual(["a:1", "b:1", "given:1"]);
  dns.answer = ["b:1", "c:1"];
  await clock.pass(11_000);
  expect(seeds()).toEqual(["b:1", "c:1", "given:1"]);
  dns.answer = { kind: "unreachable", detail: "no server" };
  await clock.pass(60_000);
  expect(seeds()).toEqual(["b:1", "c:1", "given:1"]);
});

it("a name has failed only once all its addresses have", async () => {
  const { names, outcomes } = await resolving(["a:1", "b:1"]);
  names.onDialed("a:1", { kind: "rejected", detail: "another mesh" });
  expect(outcomes).toEqual([]);
  names.onDialed("b:1", REFUSED);
  names.onDialed("b:1", undefined);
  expect(outcomes).toEqual(["another mesh", "connected"]);
});

it("a name without other hosts says why", async () => {
  expect((await resolving(["own:1"])).outcomes).toEqual(["it is this agent itself"]);
  expect((await resolving({ kind: "unreachable", detail: "unknown" })).outcomes).toEqual([
    "unknown",
  ]);
});

it("of many addresses a few are dialled at a time, until one answers", async () => {
  const { clock, names, seeds } = await resolving(
    Array.from({ length: 100 }, (_, at) => `h${at}:1`),
  );
  for (let round = 0; round < 100 && !seeds().includes("h77:1"); round += 1) {
    expect(seeds()).toHaveLength(16);
    for (const address of seeds()) names.onDialed(address, REFUSED);
    await clock.pass(10_010);
  }
  expect(seeds()).toContain("h77:1");
});
