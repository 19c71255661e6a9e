/** A report as one page that loads nothing and runs nothing. */
import type { Report } from "../../agent/audit/report.ts";
import { escaped } from "../../observe/format.ts";
import { describePeriod, type Row, type Section, textOf } from "./sections.ts";

const STYLE = `
body { font: 14px/1.5 system-ui, sans-serif; color: #1b1b19; max-width: 80rem; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin-bottom: 0; }
h2 { font-size: 1.15rem; margin: 2rem 0 0; }
p { margin: .25rem 0 .75rem; color: #54534d; }
.incomplete { color: #8f1d1b; font-weight: 600; }
nav { display: flex; flex-wrap: wrap; gap: .25rem 1.25rem; }
a { color: #1f55c4; }
section { overflow-x: auto; }
table { border-collapse: collapse; min-width: 50%; }
th, td { text-align: left; vertical-align: top; padding: .3rem 1rem .3rem 0; border-bottom: 1px solid #e4e3de; }
.number { text-align: right; font-variant-numeric: tabular-nums; }
@media print { nav { display: none; } body { font-size: 10px; } tr { break-inside: avoid; } }
`;

export function formatHtml(report: Report, sections: readonly Section[]): string {
  const { trustDomain, namespace, madeBy, isComplete } = report;
  const title = escaped(`Audit report: ${trustDomain}${namespace && `, namespace ${namespace}`}`);
  const links = sections.map(({ name, title: text, rows }) => {
    return `<a href="#${name}">${text} (${rows.length})</a>`;
  });
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<style>${STYLE}</style>
</head>
<body>
<main>
<h1>${title}</h1>
<p${isComplete ? "" : ' class="incomplete"'}>${escaped(describePeriod(report))}</p>
<p>Made by the agent ${escaped(madeBy)}. Times and days are in UTC.</p>
<nav>${links.join("\n")}</nav>
${sections.map(formatSection).join("\n")}
</main>
</body>
</html>
`;
}

function formatSection({ name, title, note, columns, rows }: Section): string {
  const alignment = (field: string) =>
    typeof rows[0]?.[field] === "number" ? ' class="number"' : "";
  const fields = Object.keys(columns);
  const head = fields.map((field) => `<th scope="col"${alignment(field)}>${columns[field]}</th>`);
  const cells = (row: Row) =>
    fields.map((field) => `<td${alignment(field)}>${escaped(textOf(row[field]))}</td>`).join("");
  const body = rows.map((row) => `<tr>${cells(row)}</tr>`).join("\n");
  const table = `<table>\n<thead><tr>${head.join("")}</tr></thead>\n<tbody>\n${body}\n</tbody>\n</table>`;
  return `<section id="${name}">\n<h2>${title}</h2>\n<p>${escaped(note)}</p>\n${rows.length === 0 ? "<div>None.</div>" : table}\n</section>`;
}
