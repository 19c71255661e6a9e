import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { readDurability } from "../../../../core/actors/durable/options.ts";

const state = () => 0;

it("no option is accepted that would do nothing", () => {
  const read = (options: object) => () => readDurability("box", options);
  expect(read({ batch: true })).toThrow("batch needs the option state");
  expect(read({ state, bacth: true })).toThrow('no option "bacth"');
  expect(read({ state, version: 2 })).toThrow("need each other");
  expect(read({ state, migrate: state })).toThrow("need each other");
  expect(read({ state: {} })).toThrow("state is a function");
});

it("durable actors move eagerly and are ended when stuck, by default", () => {
  expect(defineActor("box", () => ({}), { state })).toMatchObject({
    rebalance: "eager",
    stuckMs: 30_000,
  });
});
