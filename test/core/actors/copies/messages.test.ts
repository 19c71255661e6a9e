import fc from "fast-check";
import { expect, it } from "vitest";
import {
  decodeAnswer,
  decodeQuestion,
  encodeQuestion,
} from "../../../../core/actors/copies/messages.ts";
import { decodeCall } from "../../../../core/actors/wire.ts";

it("a question round-trips, and does not decode as an actor call", () => {
  const question = { asked: "a1", asker: "b2", token: 2 ** 48 - 1, isApart: true };
  expect(decodeQuestion(encodeQuestion(question))).toEqual(question);
  expect(decodeCall(encodeQuestion(question))).toBeUndefined();
  expect(decodeQuestion(encodeQuestion({ ...question, asker: "a b" }))).toBeUndefined();
});

it("random bytes are neither a question nor an answer", () => {
  const property = fc.property(fc.uint8Array(), (bytes) => {
    expect([decodeQuestion(bytes), decodeAnswer(bytes)]).toEqual([undefined, "silent"]);
  });
  fc.assert(property, { seed: 1 });
});
