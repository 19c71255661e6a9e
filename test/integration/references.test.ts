/** Not a unit test, because the page of metrics comes from a running agent. */
import { globSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { GENERATED_PAGES } from "../../packaging/reference/pages.ts";

const read = (path: string) => readFileSync(path, "utf8");

it.each(Object.entries(GENERATED_PAGES))(
  "has a current %s; if not, run `npm run reference`",
  async (path, render) => {
    expect(read(path)).toBe(await render());
  },
);

it("lists the metrics that the source names, also those that an agent creates late", () => {
  const source = globSync("{agent,policies}/**/*.ts").map(read).join("\n");
  const named = source.match(/(?<=")(?:grapevine|process|nodejs)_\w+(?=")/g) ?? [];
  const listed = read("docs/reference/metrics.md").match(/(?<=^\| `)\w+(?=` \| \w+ \|)/gm);
  expect(listed?.sort()).toEqual([...new Set(named)].sort());
});
