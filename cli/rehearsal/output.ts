/** Prints rehearsals. */
import type { Scenario } from "../../rehearsal/files/scenario-file.ts";
import type { Rehearsal, Variant } from "../../rehearsal/rehearse.ts";
import * as words from "../../rehearsal/report/words.ts";
import type { Judgement } from "../../rehearsal/summary.ts";
import type { Style, Terminal } from "../terminal.ts";
import { formatTable, printable, wrap } from "../text-table.ts";
import { LEVEL_MARKS, LEVEL_STYLES } from "../verdict.ts";

export const EXIT_CODES: Readonly<Record<Judgement, number>> = { holds: 0, fails: 1, depends: 3 };
export const EXIT_CODES_HELP =
  "Exits with 0 if the expectations hold for every seed and guess, 1 if one fails for all, 3 if " +
  "that depends on a seed or a guess, and 2 for bad input.";

const STYLES: Readonly<Record<Judgement, Style>> = {
  holds: "green",
  fails: "red",
  depends: "yellow",
};
const FINDINGS_SHOWN = 3;

export function paragraph(text: string, { columns }: Terminal, indent = ""): string {
  return wrap(printable(text), columns - indent.length - 2)
    .map((line, at) => `${indent}${at === 0 ? "" : "  "}${line}\n`)
    .join("");
}

export function formatClients(variant: Pick<Variant, "clients">, { style }: Terminal): string {
  const columns = words.COLUMNS.map(({ title, cell }) => ({
    title: title.toUpperCase(),
    right: title === "requests",
    cell,
  }));
  return formatTable(words.rowsOf(variant), columns, style);
}

function formatVariant(variant: Variant, seeds: number, terminal: Terminal): string {
  const notes = [...words.describeCauses(variant), ...words.describeGuesses(variant)];
  const expectations = variant.expectations.map((expectation) => {
    const word = words.JUDGEMENT_WORDS[expectation.judgement];
    const text = paragraph(`${word} ${words.describeExpectation(expectation, seeds)}`, terminal);
    return terminal.style(STYLES[expectation.judgement], word) + text.slice(word.length);
  });
  const lines = notes.map((note) => paragraph(note, terminal));
  return [formatClients(variant, terminal), ...lines, ...expectations].join("");
}

function formatStatus({ sights }: Rehearsal, terminal: Terminal): string[] {
  if (sights?.verdict === undefined) return [];
  const { headline, summary, findings } = sights.verdict;
  const seconds = Math.round((sights.verdictAtMs - sights.faultsAtMs) / 1_000);
  const lines = findings.slice(0, FINDINGS_SHOWN).map(({ level, title }) => {
    return `  ${terminal.style(LEVEL_STYLES[level], LEVEL_MARKS[level])} ${printable(title)}\n`;
  });
  const title = `After ${seconds} s, \`grapevine status\` on ${sights.seenFrom} would say`;
  const said = paragraph(`${headline}. ${summary}`, terminal, "  ");
  return [`${terminal.style("bold", title)}\n${said}${lines.join("")}`];
}

export function formatRehearsal(
  rehearsal: Rehearsal,
  scenario: Scenario,
  terminal: Terminal,
): string {
  const { name, seeds, result } = rehearsal;
  const bold = (text: string) => terminal.style("bold", paragraph(text, terminal).trimEnd());
  const runs = seeds.length === 1 ? "one seed" : `mean and range of ${seeds.length} seeds`;
  const what = paragraph(`Simulated, ${runs}: ${words.describeScenario(scenario)}.`, terminal);
  const parts = words
    .variantsOf(rehearsal)
    .flatMap(({ title, variant }) => [
      (title && `${bold(title)}\n`) + formatVariant(variant, seeds.length, terminal),
      ...(variant === result ? formatStatus(rehearsal, terminal) : []),
    ]);
  return [`${bold(name)}\n${what}`, ...parts].join("\n");
}

/** The frames of the dashboard are for the page only. */
export function toJson({ sights, ...rehearsal }: Rehearsal) {
  return { ...rehearsal, verdict: sights?.verdict ?? null };
}
