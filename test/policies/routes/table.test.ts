import { expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import { Route } from "../../../policies/routes/route.ts";
import { guardSpellings } from "../../../policies/routes/spellings.ts";
import { TABLES } from "../../../policies/routes/table.ts";
import { request, route, to } from "./fixture.ts";

it.each([
  ["HTTPRoute", true],
  ["TCPRoute", false],
] as const)("decides a plain path of a %s alike with and without its guard", (kind, hasPaths) => {
  const table = TABLES[kind]([new Route(route([to("v1")], { kind }))], new SeededRandom(1));
  const guarded = guardSpellings(table, [table]);
  expect(guarded !== table).toBe(hasPaths);
  for (const each of [table, guarded]) {
    expect(each.decide(request("/a"))).toMatchObject({ backend: { service: "shop/v1" } });
  }
});
