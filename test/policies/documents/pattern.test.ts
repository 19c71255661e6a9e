import { expect, it } from "vitest";
import { compilePattern, validatePattern } from "../../../policies/documents/pattern.ts";

it("answers for input that would keep a backtracking matcher busy for years", () => {
  const pattern = compilePattern("(x+x+)+y");
  expect(pattern.fits("x".repeat(10_000))).toBe(false);
  expect(pattern.fits(`${"x".repeat(10_000)}y`)).toBe(true);
});

it("refuses patterns that RE2 does not support, or that would be huge", () => {
  expect(validatePattern("/v[0-9]+(/.*)?")).toBeUndefined();
  expect(validatePattern("a(?=b)")).toMatch(/invalid or unsupported Perl syntax/);
  expect(validatePattern("((a{100}){100}){100}")).toMatch(/invalid repeat count/);
});
