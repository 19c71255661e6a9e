import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { httpMethodsOf, httpTags } from "../../../../core/actors/http/methods.ts";
import type { ServiceView } from "../../../../core/view.ts";

const hostedWith = (...lists: string[][]) =>
  ({ instances: lists.map((list) => ({ tags: httpTags(list) })) }) as unknown as ServiceView;

it("opens the methods that all hosts list, however long the list is", () => {
  const many = Array.from({ length: 60 }, (_, at) => `longMethodName${at}`);
  expect(Object.values(httpTags(many)).every(({ length }) => length <= 256)).toBe(true);
  expect(httpMethodsOf(hostedWith(many, many))).toEqual(many);
  expect(httpMethodsOf(hostedWith(["add", "get"], ["get"]))).toEqual(["get"]);
  expect(httpMethodsOf(hostedWith(["add"], []))).toEqual([]);
});

it.each([
  ["add"],
  [["a,b"]],
  [["grapevine:wake"]],
  [[7]],
  [Array.from({ length: 999 }, (_, at) => `m${at}`)],
])("refuses the option http of case %#", (http) => {
  expect(() => defineActor("cart", () => ({}), { http: http as string[] })).toThrow(/cart: http/);
});
