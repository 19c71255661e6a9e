import { expect, it } from "vitest";
import { actorService } from "../../../core/actors/definition.ts";
import { UnrecordedCalls } from "../../../core/actors/unrecorded-calls.ts";

it("counts calls by type, each of them once", () => {
  const [cart, counter] = [actorService("cart"), actorService("counter")];
  const calls = new UnrecordedCalls();
  for (const type of [cart, cart, counter, cart]) calls.add(type);
  expect(Object.fromEntries(calls.take())).toEqual({ [cart]: 3, [counter]: 1 });
  expect(calls.take().size).toBe(0);
});
