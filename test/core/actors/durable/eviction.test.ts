import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { World } from "./world.ts";

const Counter = defineActor("counter", (ctx) => ({ add: async () => ++ctx.state.total }), {
  state: () => ({ total: 0 }),
});

it("a host serves more durable keys within their idle time than it can keep active", async () => {
  const world = new World();
  world.activationsMax = 20;
  const { host } = world.host(Counter);
  for (const total of [1, 2]) {
    for (let key = 0; key < 100; key += 1) {
      expect(await world.until(world.once(`${total}`, ["counter", `${key}`], "add"))).toBe(total);
      expect(host.activations).toBeLessThanOrEqual(20);
    }
  }
  expect(world.clock.now()).toBeLessThan(10_000);
});
