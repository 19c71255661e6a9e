/** A report as one CSV table (RFC 4180), whose first column names the section of each row. */
import type { Report } from "../../agent/audit/report.ts";
import { describePeriod, type Section, textOf, type Value } from "./sections.ts";

/**
 * Where a spreadsheet would begin a formula: at the start of a cell, or after a character at which
 * it splits cells in some locales.
 */
const FORMULA = /(^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g;
/** Text that it would turn into a number, a date or a truth value, such as the serial 12e45. */
const LITERAL = /^(?:[\d.][\d\s.,:/%e+-]*|true|false)$/i;
const DATE = /^\d{4}-\d\d-\d\d$/;

export function formatCsv(report: Report, sections: readonly Section[]): string {
  const fields = [...new Set(sections.flatMap(({ columns }) => Object.keys(columns)))];
  const lines: readonly (readonly (Value | undefined)[])[] = [
    ["section", ...fields, "note"],
    ["period", ...fields.map(() => ""), describePeriod(report)],
    ...sections.flatMap(({ name, columns, rows }) =>
      rows.map((row) => [name, ...fields.map((field) => (field in columns ? row[field] : "")), ""]),
    ),
  ];
  return lines.map((line) => `${line.map(cellOf).join(",")}\r\n`).join("");
}

function cellOf(value: Value | undefined): string {
  if (typeof value === "number") return String(value);
  const text = textOf(value);
  const safe = LITERAL.test(text) && !DATE.test(text) ? `'${text}` : text.replace(FORMULA, "$1'");
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
