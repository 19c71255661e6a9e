import fc from "fast-check";
import { expect, it } from "vitest";
import { PathTemplates } from "../../../policies/privacy/path-templates.ts";

it.each([
  ["/users/me", "/users/me"],
  ["/users/jane@example.org?token=1/2", "/users/{id}"],
  ["/users/me/orders/7", "/users/{id}/orders/{order}"],
  ["/static/a/b.css", "/static/*"],
  ["/", "/"],
  ["/users/", undefined],
  ["/users/7/", undefined],
  ["/static", undefined],
  ["*", undefined],
])("records %s as %s", (path, template) => {
  const all = ["/", "/users/{id}", "/users/me", "/users/{id}/orders/{order}", "/static/*"];
  expect(new PathTemplates(all).find(path)).toBe(template);
});

it("finds a matching template whenever there is one", () => {
  // "Aa" and "BB" have the same hash.
  const pathOf = (...segments: string[]) =>
    fc
      .array(fc.constantFrom(...segments), { minLength: 1, maxLength: 4 })
      .map((all) => `/${all.join("/")}`);
  const template = fc.tuple(pathOf("Aa", "BB", "{id}"), fc.constantFrom("", "/", "/*"));
  const fits = (pattern: string, path: string) =>
    new RegExp(`^${pattern.replace("*", ".*").replaceAll("{id}", "[^/]+")}$`).test(path);
  fc.assert(
    fc.property(fc.array(template), pathOf("Aa", "BB", "x", ""), (pairs, path) => {
      const templates = pairs.map((pair) => pair.join(""));
      const fitting = templates.filter((each) => fits(each, path));
      expect(fitting.length > 0 ? fitting : [undefined]).toContain(
        new PathTemplates(templates).find(path),
      );
    }),
    { seed: 1, numRuns: 1_000 },
  );
});
