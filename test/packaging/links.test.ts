import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { brokenLinks, leadsSomewhere, linksOf, pagesOf } from "./links.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

it("finds links to missing files and headings, and ignores code and other sites", () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-links-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const valid = "[a](SECURITY.md#the-ca-key) [b](SECURITY.md#the-ca-key-1) [c](#top)";
  const ignored = "[d](https://d.example/d.md) `[e](e)`\n```sh\n# comment\nf[0](x)\n```";
  const broken = "[f](gone.md) [g](SECURITY.md#top) [h](#comment)";
  writeFileSync(join(folder, "README.md"), `# Top\n${valid}\n${ignored}\n${broken}\n`);
  writeFileSync(join(folder, "SECURITY.md"), "## The `ca` key\n## The CA: key\n");
  writeFileSync(join(folder, "CHANGELOG.md"), "");
  expect(brokenLinks(folder)).toEqual([
    "README.md: gone.md",
    "README.md: SECURITY.md#top",
    "README.md: README.md#comment",
  ]);
});

it("has no broken link in the manual", () => {
  expect(brokenLinks(ROOT)).toEqual([]);
});

it("lists every page in the index", () => {
  const listed = ["docs/README.md", ...linksOf(ROOT, "docs/README.md")];
  const pages = pagesOf(ROOT).filter((page) => page.startsWith("docs/"));
  expect(pages.filter((page) => !listed.includes(page))).toEqual([]);
});

it("names only pages and headings that exist, in source, messages and charts", () => {
  const files = execFileSync("git", ["ls-files"], { cwd: ROOT, encoding: "utf8" })
    .split("\n")
    .filter((file) => file !== "" && existsSync(join(ROOT, file)) && !file.endsWith(".png"));
  const named = files.flatMap((file) => {
    const targets = readFileSync(join(ROOT, file), "utf8").match(
      /\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g,
    );
    return (targets ?? []).map((target) => ({ file, target }));
  });
  expect(named.length).toBeGreaterThan(30);
  expect(named.filter(({ target }) => !leadsSomewhere(ROOT, target))).toEqual([]);
});
