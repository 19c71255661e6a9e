/** Three hosts run the same keys at once and die, while the store loses and delays requests. */
import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { SeededRandom } from "../../../../core/random.ts";
import type { HostFixture } from "../fixture.ts";
import { World } from "./world.ts";

const SEEDS = Number(process.env["GRAPEVINE_TEST_SEEDS"] ?? 6);
const KEYS = ["a", "b", "c"];
const TRANSFERS = 15;
const FATES = ["lost request", "lost answer", "late"] as const;

function accountType(batch: boolean) {
  const Account = defineActor(
    "account",
    (ctx) => ({
      async pay(to: string, number: number): Promise<number> {
        ctx.send(Account, to).receive(ctx.self.key, number);
        return ctx.state.paid.push(number);
      },
      receive: async (from: string, number: number) => void ctx.state.received.push([from, number]),
      count: async () => ctx.state.paid.length,
    }),
    { state: () => ({ paid: [] as number[], received: [] as [string, number][] }), batch },
  );
  return Account;
}

function chaos(seed: number) {
  const world = new World();
  const random = new SeededRandom(seed);
  const Account = accountType(seed % 2 === 0);
  const live = KEYS.map(() => world.host(Account));
  world.route = () => live[random.below(live.length)] as HostFixture;
  world.fateOf = () => FATES[random.below(20)] ?? "ok";
  const kill = () => {
    live.shift()?.host.stop();
    live.push(world.host(Account));
  };
  for (let at = 0; at < 5; at += 1) world.after(random.below(1_000), kill);
  return { world, random };
}

const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
const numbers = Array.from({ length: TRANSFERS }, (_, at) => at + 1);

it.each(seeds)("nothing is lost, doubled, stale or out of order: seed %i", async (seed) => {
  const { world } = chaos(seed);
  const clients = KEYS.map(async (key, at) => {
    for (const number of numbers) {
      const to = KEYS[(at + 1) % KEYS.length];
      expect(await world.once(`${number}`, ["account", key], "pay", to, number)).toBe(number);
      const count = await world
        .route()
        .call("account", key, "count")
        .catch(() => number);
      expect(count).toBe(number);
    }
  });
  await world.until(Promise.all(clients));
  for (let second = 0; second < 60 && world.messages().length > 0; second += 1)
    await world.clock.pass(1_000);
  for (const [at, key] of KEYS.entries()) {
    const received = numbers.map((number) => [KEYS.at(at - 1), number]);
    expect(world.stateOf("account", key)).toEqual({ paid: numbers, received });
  }
});

it.each(seeds)("what was erased stays erased: seed %i", async (seed) => {
  const { world, random } = chaos(seed);
  await world.until(world.once("secret", ["account", "a"], "pay", "b", -1));
  const calls = numbers.map((number) =>
    world.once(`${number}`, ["account", "a"], "pay", "b", number),
  );
  await world.clock.pass(random.below(100));
  world.memory.tables.erase({ type: "account", key: "a", token: 1 });
  await world.until(Promise.all(calls));
  await world.clock.pass(500);
  expect(
    (world.stateOf("account", "a") as { paid: number[] } | undefined)?.paid ?? [],
  ).not.toContain(-1);
});
