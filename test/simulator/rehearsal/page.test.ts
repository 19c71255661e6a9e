/** The report of a rehearsal in a real browser. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { rehearse } from "../../../rehearsal/rehearse.ts";
import { renderPage } from "../../../rehearsal/report/page.ts";
import { Runner } from "../../../rehearsal/runner.ts";
import { Browser, findBrowser } from "../../browser/chromium.ts";
import { orderOf } from "../../rehearsal/fixture.ts";

const command = findBrowser();
const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
const NAME = '</title><img src="x" onerror="alert(1)">';

it.skipIf(command === undefined)(
  "is one file that loads nothing, without findings by axe",
  async () => {
    const spec = { name: NAME, do: "power west", before: "6s", for: "16s", expect: "errors < 1%" };
    const { file, scenario } = orderOf(read("examples/shop/mesh.yaml"), spec);
    const question = {
      file,
      scenario,
      seeds: [1, 2],
      watch: "dashboard",
      wantsRemedy: true,
    } as const;
    await using runner = new Runner({ threads: 1 });
    const folder = mkdtempSync(join(tmpdir(), "grapevine-page-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(
      join(folder, "page.html"),
      renderPage(await rehearse(question, runner), scenario),
    );

    await using browser = await Browser.start(command as string);
    const page = await browser.open(pathToFileURL(join(folder, "page.html")).href);
    const textOf = (selector: string) =>
      page.evaluate(`document.querySelector("${selector}")?.textContent`);
    await expect.poll(() => textOf("main h1"), { timeout: 60_000 }).toBe("Requests are failing");
    expect(await textOf(".rehearsal h1")).toBe(NAME);
    expect(await page.evaluate(`performance.getEntriesByType("resource").length`)).toBe(0);
    await page.evaluate(`${read("node_modules/axe-core/axe.min.js")}; true`);
    for (const [width, scheme] of [
      [1_440, "light"],
      [390, "dark"],
    ] as const) {
      await page.show(width, 900, scheme);
      const found = await page.evaluate(`axe.run(document).then(({ violations }) =>
      violations.map(({ id, nodes }) => [id, nodes[0].html.slice(0, 200)]))`);
      expect(found).toEqual([]);
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBeLessThanOrEqual(
        width,
      );
    }
    await page.evaluate(`document.querySelector("main a[href*=reviews]").dispatchEvent(
    new MouseEvent("click", { bubbles: true }))`);
    await expect.poll(() => textOf("main h1"), { timeout: 60_000 }).toContain("reviews");
  },
);
