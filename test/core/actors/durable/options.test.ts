import { expect, it, vi } from "vitest";
import { referenceTo } from "../../../../agent/actors/reference.ts";
import { defineActor, type Ref, withOptions } from "../../../../core/actors/definition.ts";
import { readDurability } from "../../../../core/actors/durable/options.ts";
import { HostFixture } from "../fixture.ts";

const state = () => 0;

it("no option is accepted that would do nothing", () => {
  const read = (options: object) => () => readDurability("box", options);
  expect(read({ state, bacth: true })).toThrow('no option "bacth"');
  expect(read({ state, version: 2 })).toThrow("need each other");
  expect(read({ state, migrate: state })).toThrow("need each other");
  expect(read({ state: {} })).toThrow("state is a function");
});

it.each([{ version: 2 }, { migrate: state }, { batch: true }, { staleReads: [] }])(
  "%o without state gets a warning, because programs of earlier releases may pass it",
  (options) => {
    const { problems } = new HostFixture([defineActor("box", () => ({}), options as object)]);
    expect(`${problems}`).toContain(`box ignores ${Object.keys(options)}`);
  },
);

it("a missing method in http gets one warning, and the others work", async () => {
  const Box = defineActor("box", () => ({ get: async () => 1 }), { http: ["get", "gte"] });
  const host = new HostFixture([Box]);
  expect([await host.call("box", "a", "get"), await host.call("box", "b", "get")]).toEqual([1, 1]);
  expect(host.problems.map(String)).toEqual([expect.stringContaining('no method "gte"')]);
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
