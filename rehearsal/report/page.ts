/** The report as one file: results, charts, and the agents' dashboard, answered from recorded frames. */
import { pageFiles } from "../../dashboard/page-files.ts";
import { escaped, formatClock } from "../../observe/format.ts";
import type { Scenario } from "../files/scenario-file.ts";
import type { Sights } from "../onlooker.ts";
import type { Rehearsal, Variant } from "../rehearse.ts";
import { CHARTS, drawChart } from "./chart.ts";
import * as words from "./words.ts";

const STYLE = `
.rehearsal { max-width: 1180px; margin: 0 auto; padding: 20px 24px; display: grid; gap: 14px; }
.rehearsal > *, .rehearsal article > * { min-width: 0; }
.rehearsal .simulated { background: var(--warn-tint); padding: 8px 12px; border-radius: 6px; }
.rehearsal article { background: var(--panel); border: 1px solid var(--line); border-radius: 8px;
  padding: 14px 16px; display: grid; gap: 8px; }
.rehearsal .scrolls { overflow-x: auto; }
.rehearsal table { width: 100%; border-collapse: collapse; }
.rehearsal th, .rehearsal td { text-align: left; padding: 3px 16px 3px 0; white-space: nowrap; }
.rehearsal .charts { display: grid; gap: 16px;
  grid-template-columns: repeat(auto-fit, minmax(min(300px, 100%), 1fr)); }
.rehearsal svg { width: 100%; font-size: 11px; fill: var(--soft); }
.rehearsal .fault { fill: var(--warn-tint); }
.rehearsal .grid { stroke: var(--line); }
.rehearsal .band { fill: var(--dim); opacity: 0.3; }
.rehearsal .mean { fill: none; stroke: var(--ink); stroke-width: 1.5; }
.rehearsal .fails { color: var(--bad); }
.rehearsal .depends { color: var(--warn); }`;

/** Runs in the page, before the dashboard. It opens at the moment of the gravest verdict. */
const REPLAY = `
const sights = JSON.parse(document.getElementById("sights").textContent);
if (location.hash === "") location.replace("#/?at=" + new Date(sights.verdictAtMs).toISOString());
window.fetch = async (address) => {
  const { pathname, searchParams } = new URL(address, "http://rehearsal");
  const at = Number(searchParams.get("at") ?? Infinity);
  const frame = sights.frames.findLast(({ atMs }) => atMs <= at) ?? sights.frames[0];
  const body = pathname === "/v1/mesh/timeline" ? sights.timeline : frame.answers[pathname];
  return Response.json(body ?? { detail: "A rehearsal does not record this" }, { status: body ? 200 : 404 });
};`;

function article(title: string, variant: Variant, rehearsal: Rehearsal): string {
  const variants = words.variantsOf(rehearsal).map((each) => each.variant);
  const cells = (tag: string, texts: readonly string[]) =>
    `<tr>${texts.map((text) => `<${tag}>${escaped(text)}</${tag}>`).join("")}</tr>`;
  const titles = words.COLUMNS.map((column) => column.title);
  const rows = words.rowsOf(variant).map((row) => words.COLUMNS.map(({ cell }) => cell(row)));
  const notes = [
    ...words.describeCauses(variant),
    ...words.describeGuesses(variant),
    ...variant.warnings,
  ];
  const expectations = variant.expectations.map((expectation) => {
    const { judgement } = expectation;
    const text = escaped(words.describeExpectation(expectation, rehearsal.seeds.length));
    return `<p><b class="${judgement}">${words.JUDGEMENT_WORDS[judgement]}</b> ${text}</p>`;
  });
  const charts = CHARTS.map((chart) => {
    const svg = drawChart(chart, variant, variants, rehearsal);
    return `<figure><figcaption>${chart.title}</figcaption>${svg}</figure>`;
  });
  return `<article><h2>${escaped(title || "What clients saw")}</h2>
<div class="scrolls" tabindex="0"><table><thead>${cells("th", titles)}</thead>
<tbody>${rows.map((row) => cells("td", row)).join("")}</tbody></table></div>
${notes.map((note) => `<p>${escaped(note)}</p>`).join("")}${expectations.join("")}
<div class="charts">${charts.join("")}</div></article>`;
}

function dashboard(sights: Sights, script: string): string {
  return `<div id="dashboard"></div>
<script type="application/json" id="sights">${JSON.stringify(sights).replaceAll("<", "\\u003c")}</script>
<script>${REPLAY}</script>
<script type="module">${script.replaceAll("</script", "<\\/script")}</script>`;
}

export function isDashboardBuilt(): boolean {
  return pageFiles() !== undefined;
}

/** `rehearsal` was watched for the dashboard. The page loads nothing. */
export function renderPage(rehearsal: Rehearsal, scenario: Scenario): string {
  const files = Object.entries(pageFiles() ?? {});
  const file = (ending: string) => files.find(([name]) => name.endsWith(ending))?.[1] ?? "";
  const { name, seeds, sights } = rehearsal;
  const articles = words
    .variantsOf(rehearsal)
    .map(({ title, variant }) => article(title, variant, rehearsal));
  const isShown = sights !== undefined && sights.frames.length > 0;
  const below = `<p>Below is the dashboard of ${escaped(sights?.seenFrom ?? "")} in the first run${
    rehearsal.before === null ? "" : " after the change"
  }. By its clock, the faults begin at ${formatClock(sights?.faultsAtMs ?? 0)}.</p>`;
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,"><title>Rehearsal: ${escaped(name)}</title>
<style>${file(".css")}${STYLE}</style></head>
<body><section class="rehearsal" aria-label="Rehearsal">
<p class="simulated"><b>Simulated.</b> Nothing on this page has happened to a real mesh.
Figures are means over ${seeds.length} seeds, with their range.</p>
<div><h1>${escaped(name)}</h1><p>${escaped(words.describeScenario(scenario))}.</p></div>
${articles.join("\n")}
${isShown ? below : ""}</section>
${isShown ? dashboard(sights, file(".js")) : ""}
</body></html>
`;
}
