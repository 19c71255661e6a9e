/** `grapevine report`: writes a report for an auditor. */
import { writeFileSync } from "node:fs";
import { extname } from "node:path";
import type { Report } from "../../agent/audit/report.ts";
import {
  type Call,
  type Definition,
  pathFlag,
  repeatedFlag,
  usageError,
  valueFlag,
} from "../command.ts";
import { warn } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import { formatCsv } from "../report/csv.ts";
import { formatHtml } from "../report/html.ts";
import { describePeriod, SECTION_NAMES, sectionsOf } from "../report/sections.ts";

const FORMATS = ["html", "json", "csv"];
/** Agents that do not answer take a second each, sixteen at a time. */
const TIMEOUT_MS = 120_000;

export const command: Definition = {
  summary: "write a report for an auditor: who may call what, and who did",
  details:
    "Also lists unused permissions, unprotected services, regions, egress, certificates and the " +
    "signers of policies. It is based on daily totals, which every agent keeps for 90 days.",
  flags: [
    pathFlag("output", "FILE", "file to write; standard output by default", { short: "o" }),
    valueFlag("format", FORMATS.join("|"), "by default as the file's name says, or else html", {
      complete: FORMATS,
    }),
    valueFlag("namespace", "NAMESPACE", "only this namespace"),
    valueFlag("days", "N", "days to cover, including today", { fallback: "90" }),
    repeatedFlag("section", "NAME", `only this table: ${SECTION_NAMES.join(", ")}`, {
      complete: SECTION_NAMES,
    }),
  ],
  examples: [
    "grapevine report -o report.html",
    "grapevine report --namespace shop --section unused -o unused.csv",
  ],
  async run(call) {
    const { values, terminal } = call;
    const [file, format, wanted] = [values.one("output"), formatOf(call), values.many("section")];
    const unknown = wanted.find((name) => !SECTION_NAMES.some((known) => known === name));
    if (unknown !== undefined) {
      throw usageError(`--section: expects one of ${SECTION_NAMES.join(", ")}, not "${unknown}"`);
    }
    const path = file === undefined ? undefined : outputFile("report", file, terminal.folder);
    const query = new URLSearchParams();
    for (const name of ["namespace", "days"]) {
      const value = values.one(name);
      if (value !== undefined) query.set(name, value);
    }
    const report = await call.agent().get(`/v1/report?${query}`, {
      timeoutMs: TIMEOUT_MS,
    });
    const { namespace, regions, signers } = report;
    if (namespace !== "" && regions.length === 0) {
      const lack = signers.length === 0 ? "and no policy" : "with instances, only policies";
      warn(call, `the namespace ${namespace} has no service ${lack}`);
    }
    const text = render(report, format, wanted);
    if (path === undefined) terminal.out(text);
    else writing("report", path, () => writeFileSync(path, text, { mode: 0o600 }));
    const wrote = file === undefined ? "" : `wrote ${file}. `;
    if (wrote !== "" || !report.isComplete) {
      terminal.err(`grapevine: ${wrote}${describePeriod(report)}\n`);
    }
    return 0;
  },
};

function formatOf({ values, json }: Call): string {
  const given = values.one("format") ?? (json ? "json" : undefined);
  if (given !== undefined && !FORMATS.includes(given)) {
    throw usageError(`--format: expects html, json or csv, not "${given}"`);
  }
  if (json && given !== "json") throw usageError("give either --json or --format");
  const output = values.one("output") ?? "";
  if (FORMATS.includes(output)) {
    throw usageError(`--output names a file; did you mean --format ${output}?`);
  }
  const ending = extname(output).slice(1).toLowerCase();
  return given ?? (FORMATS.includes(ending) ? ending : "html");
}

function render(report: Report, format: string, wanted: readonly string[]): string {
  const isOmitted = (name: string) =>
    wanted.length > 0 && !wanted.includes(name) && SECTION_NAMES.some((known) => known === name);
  if (format === "json") {
    const fields = Object.entries(report).filter(([name]) => !isOmitted(name));
    return `${JSON.stringify(Object.fromEntries(fields), null, 2)}\n`;
  }
  const sections = sectionsOf(report).filter(({ name }) => !isOmitted(name));
  return format === "csv" ? formatCsv(report, sections) : formatHtml(report, sections);
}
