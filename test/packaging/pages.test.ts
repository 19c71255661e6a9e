/** The rules that all Markdown files follow. links.test.ts follows their links. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { TABLES } from "../../transport/capture/rules.ts";
import { linksOf } from "./links.ts";
import { commandsOf, problemOf } from "./shown-commands.ts";

const WORDS_MAX = 45_000;
const PAGES = execFileSync("git", ["ls-files", "-co", "--exclude-standard", "*.md"])
  .toString()
  .split("\n")
  .filter(existsSync)
  .map((path) => ({ path, text: readFileSync(path, "utf8") }));

async function problemsOf(page: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const shown of await commandsOf(page)) {
    const problem = await problemOf(shown);
    if (problem !== undefined) problems.push(`grapevine ${shown.args.join(" ")}: ${problem}`);
  }
  return problems;
}

describe("the commands that pages show", () => {
  it.each([
    "```sh\ngrapevine membres\n```",
    "```sh\ngrapevine ca\n```",
    "```sh\ngrapevine join    # without an address\n```",
    "```console\n$ grapevine agent --dev \\\n    --egres deny &\n```",
    "```sh\nhost-1$ sudo grapevine dns setup --now\n```",
    "1. Run:\n\n   ```sh\n   cat x | grapevine policy apply -f - --force\n   ```",
    "```sh\nkubectl exec a -- grapevine status extra >out\n```",
    "```sh\nA=b grapevine agent --nothing\n```",
    "Run `grapevine members\n--everything`.",
    "Run `ca issue --renewal FILE`.",
  ])("are refused in %j", async (page) => {
    expect(await problemsOf(page)).toHaveLength(1);
  });

  it("all parse", async () => {
    const found = await Promise.all(PAGES.map(({ text }) => commandsOf(text)));
    expect(found.flat().length).toBeGreaterThan(400);
    const problems = await Promise.all(
      PAGES.map(async ({ path, text }) => (await problemsOf(text)).map((it) => `${path}: ${it}`)),
    );
    expect(problems.flat()).toEqual([]);
  });
});

it("keeps guides and internals short, as `wc -w` counts", () => {
  const counted = PAGES.filter(({ path }) => /^docs\/(?:guides|internals)\//.test(path));
  expect(counted.length).toBeGreaterThan(20);
  expect(counted.flatMap(({ text }) => text.match(/\S+/g)).length).toBeLessThanOrEqual(WORDS_MAX);
});

it("gives every column a heading", () => {
  const heads = PAGES.flatMap(({ path, text }) =>
    (text.match(/^ *\|.*(?=\n *\|[ :]*---)/gm) ?? []).map((head) => `${path}: ${head}`),
  );
  expect(heads.length).toBeGreaterThan(100);
  expect(heads.filter((head) => /\|\s*\|/.test(head))).toEqual([]);
});

it("names only metrics that exist", () => {
  const known = new Set<string>(Object.values(TABLES));
  const metricsIn = (text: string) => text.match(/\b(?:grapevine|process|nodejs)_[a-z]\w+/g) ?? [];
  for (const name of metricsIn(readFileSync("docs/reference/metrics.md", "utf8"))) known.add(name);
  const named = PAGES.flatMap(({ text }) => metricsIn(text));
  expect(named.filter((name) => !known.has(name.replace(/_bucket$/, "")))).toEqual([]);
});

it("answers a newcomer's questions within two links of the README", () => {
  const near = linksOf(".", "README.md").filter((target) => target.endsWith(".md"));
  expect(near).toContain("docs/start.md");
  expect(near.flatMap((page) => linksOf(".", page))).toEqual(
    expect.arrayContaining([
      "docs/guides/troubleshooting.md#why-did-a-request-get-503",
      "docs/guides/policy.md#admit-only-one-caller",
      "docs/guides/operations.md#backup",
      "docs/guides/upgrading.md#upgrade",
    ]),
  );
});
