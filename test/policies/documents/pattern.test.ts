import { expect, it } from "vitest";
import { compilePattern, validatePattern } from "../../../policies/documents/pattern.ts";

it("takes no longer for input that would keep a backtracking matcher busy for years", () => {
  const pattern = compilePattern("(x+x+)+y");
  const startedAt = performance.now();
  expect(pattern.fits("x".repeat(10_000))).toBe(false);
  expect(pattern.fits(`${"x".repeat(10_000)}y`)).toBe(true);
  expect(performance.now() - startedAt).toBeLessThan(1_000);
});

it("refuses patterns that RE2 does not support, or that would be huge", () => {
  expect(validatePattern("/v[0-9]+(/.*)?")).toBeUndefined();
  expect(validatePattern("a(?=b)")).toMatch(/invalid or unsupported Perl syntax/);
  expect(validatePattern("((a{100}){100}){100}")).toMatch(/invalid repeat count/);
});
