import { expect, it, vi } from "vitest";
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
  expect(read({ state: {} })).toThrow("state is a function");
});

it("durable actors move eagerly and are ended when stuck, by default", () => {
  expect(defineActor("box", () => ({}), { state })).toMatchObject({
    rebalance: "eager",
    stuckMs: 30_000,
  });
});

it("a misspelled option gets a warning, because programs of earlier releases may pass it", () => {
  using emit = vi.spyOn(process, "emitWarning").mockReturnValue();
  const Box = defineActor("box", () => ({}), { State: state } as object);
  expect(Box.warning).toContain('write "state"');
  const box = referenceTo({} as never, Box, "k") as Ref<typeof Box>;
  box[withOptions]({ idempotency_key: "a" } as object);
  box[withOptions]({ idempotency_key: "b" } as object);
  box[withOptions]({ timeoutMs: 5, label: "a" } as object);
  expect(emit.mock.calls.map(([text]) => text)).toEqual([
    'withOptions ignores the option "idempotency_key"; write "idempotencyKey"',
  ]);
});
