import { expect, it } from "vitest";
import { Route } from "../../../policies/routes/route.ts";
import { validateRoute } from "../../../policies/routes/route-problem.ts";
import { route, to } from "./fixture.ts";

const backendRef = { name: "auth", port: 80 };
const externalAuth = { protocol: "HTTP", backendRef };

it.each([
  [undefined, {}],
  [
    "the filter ExternalAuth is not supported",
    { filters: [{ type: "ExternalAuth", externalAuth }] },
  ],
  ["unknown field", { telepathy: true }],
])("finds %j in a rule with %j", (expected, rule) => {
  const fault = validateRoute(new Route(route([{ ...to("a"), ...rule }])));
  expect(fault?.reason).toBe(expected && "UnsupportedValue");
  expect(fault?.message ?? "").toContain(expected ?? "");
});
