import fc from "fast-check";
import { expect, it } from "vitest";
import { Mailbox } from "../../../core/actors/mailbox.ts";

it("a mailbox behaves like a list", () => {
  const step = fc.tuple(fc.constantFrom("push", "unshift", "shift"), fc.nat(150));
  const property = fc.property(fc.array(step), (steps) => {
    const [mailbox, list] = [new Mailbox<number>(), [] as number[]];
    const [got, expected]: [unknown[], unknown[]] = [[], []];
    for (const [name, times] of steps) {
      for (let time = 0; time < times; time += 1) {
        const item = got.length;
        got.push(mailbox[name](item), mailbox.isEmpty);
        const result = list[name](item);
        expected.push(name === "shift" ? result : undefined, list.length === 0);
      }
    }
    expect(got).toEqual(expected);
  });
  fc.assert(property, { seed: 1 });
});
