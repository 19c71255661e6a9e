/** Formats the verdict on the mesh: a line, then each finding with its reason and remedy. */
import type { Finding, Level, Verdict } from "../observe/contract.ts";
import { formatClock, troubleshootingOf } from "../observe/format.ts";
import type { Style, Terminal } from "./terminal.ts";
import { printable, wrap } from "./text-table.ts";

export const LEVEL_STYLES: Readonly<Record<Level, Style>> = {
  ok: "green",
  warning: "yellow",
  critical: "red",
};
/** For terminals without colours. */
export const LEVEL_MARKS: Readonly<Record<Level, string>> = {
  ok: " ",
  warning: "~",
  critical: "!",
};

export function formatVerdict(
  { level, headline, summary, findings }: Verdict,
  terminal: Pick<Terminal, "style" | "columns">,
): string {
  const title = `${headline}.`;
  const said = wrap(`${title} ${printable(summary)}`, terminal.columns).join("\n");
  const painted = `${terminal.style(LEVEL_STYLES[level], title)}${said.slice(title.length)}\n`;
  return [painted, ...findings.map((finding) => formatFinding(finding, terminal))].join("\n");
}

function formatFinding(
  { level, title, reason, remedy, since, rule }: Finding,
  { style, columns }: Pick<Terminal, "style" | "columns">,
): string {
  const mark = style(LEVEL_STYLES[level], LEVEL_MARKS[level]);
  const when = `since ${formatClock(since)}`;
  const room = columns - when.length - 4;
  const [first = "", ...rest] = wrap(printable(title), room);
  const lines = [
    `${mark} ${style("bold", first)}${" ".repeat(Math.max(0, room - first.length))}  ${when}`,
    ...rest.map((line) => `  ${style("bold", line)}`),
    ...wrap(printable(reason), columns - 2).map((line) => `  ${line}`),
    ...wrap(`fix: ${printable(remedy)}`, columns - 2).map((line) => `  ${line}`),
    `  see: ${printable(troubleshootingOf(rule))}`,
  ];
  return `${lines.join("\n")}\n`;
}
