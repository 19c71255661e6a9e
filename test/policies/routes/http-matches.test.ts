import { describe, expect, it } from "vitest";
import { fieldText } from "../../../core/http/syntax.ts";
import type { RoutedRequest } from "../../../core/router/routing.ts";
import type { HttpMatchSpec } from "../../../policies/documents/routes.ts";
import { HttpMatches, readHttpMatch } from "../../../policies/routes/http-matches.ts";
import { modifiedTarget } from "../../../policies/routes/paths.ts";
import { RequestFacts } from "../../../policies/routes/request-facts.ts";

const type = "RegularExpression";

/** Whether a request with this target in UTF-8, and these bytes in X-Name, matches. */
function matches(spec: HttpMatchSpec, target: string, name = ""): boolean {
  const fields: readonly string[] = ["X-Name", name];
  const request = { method: "GET", target: fieldText(target), fields } as RoutedRequest;
  return new HttpMatches([readHttpMatch(spec)]).find(new RequestFacts(request)) === 0;
}

describe("text outside ASCII", () => {
  it.each([
    [".", "é", true],
    ["..", "é", false],
    ["[äö]+", "öä", true],
    ["[ä]+", "ää¤", false],
    ["é{2}", "éé", true],
    ["(?i)É", "é", true],
    ["\\p{Han}.", "語😀", true],
  ])("is matched by character: /%s/ and %s", (value, text, fits) => {
    expect(matches({ headers: [{ type, name: "x-name", value }] }, "/", fieldText(text))).toBe(
      fits,
    );
    expect(matches({ path: { type, value: `/${value}` } }, `/${text}`)).toBe(fits);
    for (const target of [`/?q=${text}`, `/?q=${encodeURIComponent(text)}`]) {
      expect(matches({ queryParams: [{ type, name: "q", value }] }, target)).toBe(fits);
    }
  });

  it("is read as Latin-1 unless it is UTF-8", () => {
    expect(matches({ headers: [{ type, name: "x-name", value: "café" }] }, "/", "caf\xe9")).toBe(
      true,
    );
  });

  it("is equal to its escapes", () => {
    expect(matches({ queryParams: [{ name: "ö", value: "é é" }] }, "/?ö=é+%C3%A9")).toBe(true);
    expect(matches({ path: { type: "Exact", value: "/caf%C3%A9" } }, "/café")).toBe(true);
    expect(matches({ path: { value: "/caf%C3%A9" } }, "/café/menu")).toBe(true);
    const modifier = { type: "ReplacePrefixMatch", replacePrefixMatch: "/bar" } as const;
    expect(modifiedTarget(fieldText("/café/menu?a"), "/caf%C3%A9", modifier)).toBe("/bar/menu?a");
  });
});

it("matches and rewrites a target without regard to its fragment", () => {
  expect(matches({ path: { type: "Exact", value: "/a" } }, "/a#b?c")).toBe(true);
  expect(matches({ queryParams: [{ name: "q", value: "1" }] }, "/a?q=1#b")).toBe(true);
  expect(matches({ queryParams: [{ name: "q", value: "1" }] }, "/a#b?q=1")).toBe(false);
  expect(modifiedTarget("/a#b", "/a", { type: "ReplaceFullPath", replaceFullPath: "/c" })).toBe(
    "/c#b",
  );
});
