/** The dashboard in a real browser, with simulated meshes of various kinds. */
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Millis } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import { pageFiles } from "../../dashboard/page-files.ts";
import { SimulatedMesh } from "../observe/simulated-mesh.ts";
import { Browser, findBrowser, type Page } from "./chromium.ts";
import { largeMesh, serveDashboard } from "./simulated-dashboard.ts";
import { until } from "./timing.ts";

const command = findBrowser();
if (command === undefined) {
  process.stderr.write("test/browser: skipped, there is no browser: apt-get install chromium\n");
}

let browser: Browser | undefined;
beforeAll(async () => {
  if (command !== undefined) browser = await Browser.start(command);
});
afterAll(async () => {
  await browser?.[Symbol.asyncDispose]();
});

const AXE = readFileSync(
  new URL("../../node_modules/axe-core/axe.min.js", import.meta.url),
  "utf8",
);
const SIZES = [
  [1_440, 900],
  [800, 1_000],
  [390, 800],
] as const;
const HEADING = `(document.querySelector("main h1")?.textContent ?? "")`;

async function violations(page: Page): Promise<unknown> {
  await page.evaluate(`${AXE}; true`);
  return await page.evaluate(`axe.run(document, { resultTypes: ["violations"] }).then(
    ({ violations }) => violations.map(({ id, nodes }) => [id, nodes[0].html.slice(0, 200)]))`);
}

/** A shop on three nodes with one failing and one slow instance. */
function troubledShop(): SimulatedMesh {
  const nodes = ["fra-1", "fra-2", "ams-1"];
  const mesh = new SimulatedMesh(nodes, [
    { name: "web", nodes, calls: ["cart"] },
    { name: "cart", nodes },
  ]);
  mesh.run(120, 20);
  mesh.event("fra-1", "breaker.open", "cart-ams-1", "default/cart");
  mesh.run(20, 20, ({ instance }) => (instance === "cart-ams-1" ? { status: 500 } : {}));
  return mesh;
}

it("is small", () => {
  const files = pageFiles();
  if (files === undefined) throw new Error("not built: npm run dashboard");
  const bytes = Object.values(files).reduce((sum, text) => sum + gzipSync(text).length, 0);
  expect(bytes).toBeLessThan(60 * 1024);
});

describe.skipIf(command === undefined)("the dashboard in a browser", () => {
  it("names the culprit at every window size, without findings by axe", async () => {
    const listener = await serveDashboard(troubledShop());
    const page = await (browser as Browser).open(`http://${listener.address}/`);
    await until(page, `${HEADING} === "Requests are failing"`);
    expect(await page.evaluate(`document.querySelector(".findings h2").textContent`)).toMatch(
      /^cart-ams-1 fails \d+% of its requests$/,
    );
    for (const [width, height] of SIZES) {
      for (const scheme of ["light", "dark"] as const) {
        await page.show(width, height, scheme);
        for (const view of ["", "service/default/cart", "requests", "nodes", "events"]) {
          await page.evaluate(`location.hash = "#/${view}"`);
          await until(page, `document.querySelector("main table")`);
          const where = `${view} ${width} ${scheme}`;
          expect([where, await violations(page)]).toEqual([where, []]);
          const isWide = "document.documentElement.scrollWidth > innerWidth";
          expect([where, await page.evaluate(isWide)]).toEqual([where, false]);
        }
      }
    }
    expect(page.errors).toEqual([]);
    await listener.close();
  });

  it("leads from the policies to one's history and its rollback", async () => {
    const listener = await serveDashboard(troubledShop());
    const page = await (browser as Browser).open(`http://${listener.address}/`);
    await until(page, `${HEADING} === "Requests are failing"`);
    await page.press("5");
    await until(page, `document.querySelector("main td .tag")?.textContent === "revoked"`);
    await page.evaluate(`document.querySelector("main td a").click()`);
    await until(page, `${HEADING} === "HTTPRoute default/cart"`);
    expect(await page.evaluate(`document.querySelector("main .copy code").textContent`)).toBe(
      "grapevine policy rollback httproute/cart --namespace default --to 1",
    );
    expect(await violations(page)).toEqual([]);
    expect(page.errors).toEqual([]);
    await listener.close();
  });

  it("leads from a finding to its entry in the manual", async () => {
    const listener = await serveDashboard(troubledShop());
    const page = await (browser as Browser).open(`http://${listener.address}/`);
    await until(page, `${HEADING} === "Requests are failing"`);
    await page.evaluate(`document.querySelector(".findings .help-link").click()`);
    await until(page, `${HEADING} === "The finding instance_errors"`);
    expect(await page.evaluate(`document.querySelector("main").textContent`)).toContain(
      "grapevine maintenance on NAME --instance ID",
    );
    expect(await violations(page)).toEqual([]);
    expect(page.errors).toEqual([]);
    await listener.close();
  });

  it("can be used with the keyboard alone", async () => {
    const listener = await serveDashboard(troubledShop());
    const page = await (browser as Browser).open(`http://${listener.address}/`);
    await until(page, `${HEADING} === "Requests are failing"`);
    await page.press("ArrowLeft");
    await until(page, `location.hash.includes("at=")`);
    for (let step = 0; step < 20; step += 1) await page.press("ArrowLeft");
    await until(page, `${HEADING} === "The mesh is healthy"`);
    await page.press("l");
    await until(page, `${HEADING} === "Requests are failing"`);
    await page.press("3");
    await until(page, `location.hash === "#/nodes" && ${HEADING} === "Nodes"`);
    await page.press("/");
    await until(page, `document.activeElement.matches("dialog input")`);
    for (const letter of "cart") await page.press(letter);
    await until(page, `document.querySelectorAll("dialog li").length === 1`);
    await page.press("Enter");
    await until(page, `${HEADING} === "cart"`);
    await listener.close();
  });

  it("folds its graph, and lists all of 500 services on 200 nodes", async () => {
    const mesh = largeMesh(200, 500);
    mesh.run(60, 20, ({ to }) => (to === "default/search" ? { status: 500 } : {}));
    const listener = await serveDashboard(mesh);
    const page = await (browser as Browser).open(`http://${listener.address}/`);
    await until(page, `${HEADING} === "Requests are failing"`, 30_000);
    expect(await page.evaluate(`document.querySelectorAll(".graph .node").length`)).toBe(18);
    await page.evaluate(`document.querySelector(".more").click()`);
    await until(page, `document.querySelectorAll(".services tbody tr").length === 500`);
    await listener.close();
  });

  it("explains what to do without services, with half of the nodes gone, and without its agent", async () => {
    const empty = new SimulatedMesh(["fra-1"], []);
    empty.run(10, 0);
    const first = await serveDashboard(empty);
    const page = await (browser as Browser).open(`http://${first.address}/`);
    await until(page, `${HEADING} === "One node, no services yet"`);
    await first.close();
    await until(
      page,
      `document.querySelector("[role=alert]")?.textContent.includes("has not answered since")`,
    );

    const half = largeMesh(12, 12);
    half.run(60, 20);
    for (const [at, member] of [...half.members.values()].entries()) {
      if (at % 2 === 1) half.members.set(member.name, dead(member, half.nowMs));
    }
    half.changeView();
    half.run(10, 20);
    const second = await serveDashboard(half);
    const other = await (browser as Browser).open(`http://${second.address}/`);
    await until(
      other,
      `document.querySelector(".findings h2")?.textContent === "6 nodes are dead"`,
    );
    expect(await other.evaluate(`document.querySelector("footer").textContent`)).toContain(
      "did not answer",
    );
    await second.close();
  });
});

function dead(member: MemberView, nowMs: number): MemberView {
  return { ...member, state: "dead", since: (nowMs - 1_800_000_000_000) as Millis };
}
