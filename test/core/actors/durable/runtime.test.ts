import { expect, it } from "vitest";
import { DurableRuntime } from "../../../../core/actors/durable/runtime.ts";
import { ABSENT } from "../../../../core/actors/store/contract.ts";
import { MemoryStore } from "../../../../core/actors/store/memory-store.ts";
import { SeededRandom } from "../../../../core/random.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { commitOf, messageTo } from "../store/contract.ts";

function setUp() {
  const clock = new VirtualClock();
  const store = new MemoryStore({ clock, later: queueMicrotask });
  const [woken, problems]: [string[], string[]] = [[], []];
  const runtime = new DurableRuntime({
    store,
    clock,
    random: new SeededRandom(1),
    later: queueMicrotask,
    defer: () => Promise.withResolvers(),
    call: ({ target }) => woken.push(target.key),
    report: ({ short }) => problems.push(short),
  });
  runtime.addType("shop/cart");
  runtime.resume();
  return { clock, store, runtime, woken, problems };
}

it("wakes the receiver of a waiting message again and again, until it is paused", async () => {
  const { clock, store, runtime, woken } = setUp();
  store.tables.commit([commitOf("ada", ABSENT, 1, { sent: [messageTo("bob", "hi")] })]);
  await clock.pass(3_100);
  expect(woken).toEqual(["bob", "bob"]);
  runtime.pause();
  await clock.pass(10_000);
  expect([woken.length, clock.pending]).toEqual([2, 0]);
});

it("reports each outage of its store once, even while nobody calls", async () => {
  const { clock, store, problems } = setUp();
  for (const [from, to] of [
    ["active", "sealed"],
    ["sealed", "active"],
    ["active", "sealed"],
  ] as const) {
    store.tables.setStatus({ from, to, counterpart: "" });
    await clock.pass(2_000);
  }
  expect(problems).toEqual(["store_sealed", "store_sealed"]);
});

it("gives different tokens than an earlier process with the same seed", () => {
  const [first, second] = [setUp(), setUp()];
  second.clock.sleep(1);
  const tokens = [first, second].map(({ runtime }) => runtime.newToken());
  expect([new Set(tokens).size, tokens.every(Number.isSafeInteger)]).toEqual([2, true]);
});
