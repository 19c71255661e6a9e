import { expect, it } from "vitest";
import manifest from "../../package.json" with { type: "json" };

// packaging/git/main.ts explains why.
it("lists every dependency in bundleDependencies, for installations from a git URL", () => {
  const names = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
  expect(manifest.bundleDependencies.toSorted()).toEqual(names.sort());
});
