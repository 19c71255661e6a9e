import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { stageManual } from "../../packaging/manual.ts";
import { brokenLinks } from "./links.ts";

it("ships a manual whose links work, and names source files instead of linking them", () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-manual-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  stageManual(folder);
  expect(brokenLinks(folder)).toEqual([]);
  const read = (page: string) => readFileSync(join(folder, page), "utf8");
  expect(read("README.md")).toContain("](docs/README.md)");
  expect(read("docs/README.md")).toContain("`examples/bookstore/README.md`");
});
