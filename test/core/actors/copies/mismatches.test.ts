import { expect, it } from "vitest";
import { Mismatches } from "../../../../core/actors/copies/mismatches.ts";
import { actorService } from "../../../../core/actors/definition.ts";
import { GrapevineError } from "../../../../core/errors.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const CART = actorService("cart");
const ERROR = new GrapevineError("store_mismatch", "they differ");

it("a mismatch lasts while any evidence does, and is reported once", () => {
  const clock = new VirtualClock();
  const reports: GrapevineError[] = [];
  const mismatches = new Mismatches(clock, (problem) => reports.push(problem));
  mismatches.set("marks", new Map([[CART, ERROR]]));
  const since = mismatches.sinceOf(CART);
  clock.advance(1_000);
  mismatches.set("identity", new Map([[CART, ERROR]]));
  mismatches.set("marks", new Map());
  expect([mismatches.of(CART), mismatches.sinceOf(CART), reports]).toEqual([ERROR, since, [ERROR]]);
  mismatches.set("identity", new Map());
  expect(mismatches.of(CART)).toBeUndefined();
});

it("a refusal is forgotten once that host is admitted", () => {
  const mismatches = new Mismatches(new VirtualClock(), () => undefined);
  for (const instance of ["a-1", "a-1", "a-2"]) mismatches.refuse(CART, instance, ERROR);
  expect(mismatches.refusals()).toHaveLength(2);
  mismatches.onAdmitted(CART, "a-1");
  expect(mismatches.refusals()).toMatchObject([{ instance: "a-2" }]);
});
