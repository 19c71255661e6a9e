/** An actor answers the same whether it was reloaded or not. */
import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { describe, grow, ODD_VALUES } from "../../../actor-oracle/values.ts";
import { World } from "./world.ts";

type State = Record<string, unknown>;

function setUp(change: (state: State) => unknown, state = (): State => ({ a: [], b: [] })) {
  const world = new World();
  const Box = defineActor(
    "box",
    (ctx) => ({
      change: async () => void change(ctx.state),
      grow: async () => grow(ctx.state),
      look: async () => describe(ctx.state),
      stop: async () => ctx.stop(),
    }),
    { state },
  );
  const host = world.host(Box);
  const calls = async (key: string, ...methods: string[]) => {
    let last: unknown;
    for (const method of methods) last = await world.until(host.call("box", key, method));
    return last;
  };
  return { host, calls };
}

it.each(ODD_VALUES)("with the value %s", async (create) => {
  const { calls } = setUp((state) => (state["a"] = create()));
  const reloaded = await calls("reloaded", "change", "stop", "grow", "stop", "look");
  expect(await calls("resident", "change", "grow", "look")).toBe(reloaded);
});

it.each<[string, (state: State) => unknown]>([
  ["ctx.state.a of box/resident was deleted", (state) => delete state["a"]],
  ["ctx.state.b of box/resident is held in two places", (state) => (state["b"] = state["a"])],
  [
    "ctx.state.a of box/resident has lost its class",
    (state) => (state["a"] = new (class extends Set {})()),
  ],
  ["ctx.state of box/resident has lost getters", (state) => Object.freeze(state)],
])("and warns once that %s", async (warning, change) => {
  const { host, calls } = setUp(change);
  const resident = await calls("resident", "change", "grow", "look");
  expect(await calls("reloaded", "change", "stop", "grow", "stop", "look")).toBe(resident);
  expect(host.problems.map(String)).toEqual([expect.stringContaining(warning)]);
});

it("with an initial state that differs each time", async () => {
  let count = 0;
  const { host, calls } = setUp(
    () => undefined,
    () => ({ id: ++count }),
  );
  expect(await calls("k", "look")).toBe(await calls("k", "stop", "look"));
  expect(`${host.problems}`).toContain("state() of box returns different values");
});

it("or refuses keys that the store could not tell apart", async () => {
  const { calls } = setUp(() => undefined);
  await expect(calls("\ud800", "look")).rejects.toMatchObject({
    short: "bad_request",
    executed: "no",
  });
});

it("also if two actors take the same object into their states", async () => {
  const defaults = { list: [] };
  const { calls } = setUp((state) => (state["a"] = defaults));
  await calls("one", "change");
  const before = await calls("other", "change", "look");
  await calls("one", "grow");
  expect(await calls("other", "look")).toBe(before);
});
