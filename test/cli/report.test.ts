import { expect, it } from "vitest";
import type { Report } from "../../agent/audit/report.ts";
import { formatCsv } from "../../cli/report/csv.ts";
import { formatHtml } from "../../cli/report/html.ts";
import type { Section } from "../../cli/report/sections.ts";

const MARKUP = `</td><script>alert("x")</script><img src='x'>&amp;`;

function reportWith(text: string): [Report, Section[]] {
  const period = { from: "A", allSince: "A", until: "B" };
  const evidence = [{ agent: text, problem: "it is dead" }];
  const report = { trustDomain: text, namespace: text, madeBy: text, period, evidence };
  const section = {
    name: "egress",
    title: "",
    note: "",
    columns: { host: "" },
    rows: [{ host: text }],
  };
  return [report as unknown as Report, [section]];
}

it("shows markup as text wherever it stands in the page", () => {
  const tagsOf = (text: string) => formatHtml(...reportWith(text)).match(/<[^>]*>/g);
  expect(tagsOf(MARKUP)).toEqual(tagsOf("plain"));
  expect(formatHtml(...reportWith(MARKUP))).toContain("&#60;/td&#62;&#60;script&#62;");
});

it.each([
  ["=1+1", "'=1+1"],
  ["+cmd", "'+cmd"],
  ["-2+3", "'-2+3"],
  ["@SUM(A1)", "'@SUM(A1)"],
  [" =1", "' =1"],
  ["paths /a;=1+1", `"paths /a;'=1+1"`],
  ['a,"b"\n=1', `"a,""b""\n'=1"`],
  ["12e45", "'12e45"],
  ["1-2", "'1-2"],
  ["true", "'true"],
  ["shop/orders", "shop/orders"],
  ["2027-01-15", "2027-01-15"],
])("writes %j for a spreadsheet as %j", (text, cell) => {
  expect(
    formatCsv(...reportWith(text))
      .split("\r\n")
      .at(-2),
  ).toBe(`egress,${cell},`);
});
