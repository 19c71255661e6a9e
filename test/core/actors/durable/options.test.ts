import { expect, it } from "vitest";
import { referenceTo } from "../../../../agent/actors/reference.ts";
import { defineActor, type Ref, withOptions } from "../../../../core/actors/definition.ts";
import { readDurability } from "../../../../core/actors/durable/options.ts";

const state = () => 0;

it("no option is accepted that would do nothing", () => {
  const read = (options: object) => () => readDurability("box", options);
  expect(read({ batch: true })).toThrow("batch needs the option state");
  expect(read({ state, bacth: true })).toThrow('no option "bacth"');
  expect(read({ state, version: 2 })).toThrow("need each other");
  expect(read({ state, migrate: state })).toThrow("need each other");
  expect(read({ State: state })).toThrow('write "state"');
  expect(read({ state: {} })).toThrow("state is a function");
});

it("durable actors move eagerly and are ended when stuck, by default", () => {
  expect(defineActor("box", () => ({}), { state })).toMatchObject({
    rebalance: "eager",
    stuckMs: 30_000,
  });
});

it("a misspelled idempotency key is refused, and other fields are still ignored", () => {
  const Box = defineActor("box", () => ({}));
  const box = referenceTo({} as never, Box, "k") as Ref<typeof Box>;
  expect(() => box[withOptions]({ idempotency_key: "a" } as object)).toThrow(
    'write "idempotencyKey"',
  );
  expect(() => box[withOptions]({ timeoutMs: 5, label: "a" } as object)).not.toThrow();
});
