import fc from "fast-check";
import { expect, it } from "vitest";
import { readHead, toJsonLine } from "../../../../core/actors/http/request.ts";
import { blankHead } from "../../../../core/http/message.ts";

it("reads any key that is percent-encoded", () => {
  fc.assert(
    fc.property(fc.string({ unit: "binary", minLength: 1 }), (key) => {
      const head = { ...blankHead(), method: "POST", path: `/${encodeURIComponent(key)}/add` };
      expect(readHead(head, "cart", ["add"])).toMatchObject({ key, method: "add" });
    }),
    { seed: 1 },
  );
});

it("writes the values that JSON lacks", () => {
  const value = [
    2n ** 64n,
    new Map([[1, new Set(["a"])]]),
    Buffer.from("hi"),
    Int16Array.of(-1),
    new Date(0),
    new DataView(Uint8Array.of(0, 104, 105).buffer, 1),
    Object.assign(new Error("no"), { code: "E1" }),
  ];
  expect(String(toJsonLine(value))).toBe(
    '["18446744073709551616",[[1,["a"]]],"aGk=",[-1],"1970-01-01T00:00:00.000Z","aGk=",{"name":"Error","message":"no","code":"E1"}]\n',
  );
});
