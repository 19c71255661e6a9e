import { expect, it } from "vitest";
import { defineActor } from "../../index.ts";
import { check } from "../../testing/index.ts";

async function itemsOf(stream: AsyncIterable<number>) {
  const items: number[] = [];
  for await (const item of stream) items.push(item);
  return items;
}

const Room = defineActor(
  "room",
  (ctx) => {
    const lines = ctx.topic<number>("lines");
    return {
      async say(line: number) {
        ctx.state.lines.push(line);
        lines.publish(line);
      },
      async watch(from: number) {
        ctx.state.visits += 1;
        return lines.subscribe(ctx.state.lines.slice(from));
      },
    };
  },
  { state: () => ({ lines: [] as number[], visits: 0 }) },
);

const Range = defineActor("range", (ctx) => ({
  upTo: async (last: number) =>
    ctx.stream(async function* () {
      for (let number = 1; number <= last; number += 1) yield number;
    }),
  sum: async (): Promise<number> =>
    (await itemsOf(await ctx.actor(Range, "other").upTo(4))).reduce((a, b) => a + b),
}));

it("scenarios and actors read streams", async () => {
  await check({ actors: [Range], seeds: 2, faults: [] }, async (mesh) => {
    expect(await itemsOf(await mesh.actor(Range, "k").upTo(3))).toEqual([1, 2, 3]);
    expect(await mesh.actor(Range, "k").sum()).toBe(10);
  });
});

it("a subscriber that calls again after each fault sees every line once", async () => {
  await check({ actors: [Room], seeds: 8 }, async (mesh) => {
    const said = Array.from({ length: 15 }, (_, line) => line);
    const seen: number[] = [];
    const read = async () => {
      for await (const line of await mesh.actor(Room, "lobby").watch(seen.length)) {
        if (seen.push(line) === said.length) return;
      }
    };
    const listen = async () => {
      while (seen.length < said.length) await read().catch(() => mesh.sleep(200));
    };
    const listening = listen();
    for (const line of said) await mesh.untilDone(Room, "lobby").say(line);
    await listening;
    expect(seen).toEqual(said);
  });
});
