/** Says in words what went wrong in a run, and how to see it again. */
import { CheckFailure } from "./check-failure.ts";
import { formatRunName } from "./options.ts";
import type { RunResult } from "./run.ts";
import type { Line } from "./story.ts";

interface Finding {
  /** The run as its seed gave it, and with the fewest faults. */
  readonly first: RunResult;
  readonly least: RunResult;
  readonly isRepeatable: boolean;
}

const EVENTS_SHOWN = 30;
const NOT_REPEATABLE =
  "The run went differently when it was repeated, so it may not replay. Actors and scenario must " +
  "not use real I/O, or variables that outlive a run.";

export function failureOf({ first, least, isRepeatable }: Finding): CheckFailure {
  const { violation, name, faults, story } = least;
  const replay = formatRunName(name);
  const concerned = story.filter(({ actor }) => !actor || actor === (violation?.actor ?? actor));
  const shown = concerned.slice(-EVENTS_SHOWN);
  const ofAll = faults.length < first.faults.length ? ` (of ${first.faults.length} at first)` : "";
  const ofActor = violation?.actor === undefined ? "" : ` around ${violation.actor}`;
  const paragraphs = [
    `Seed ${name.seed} fails at ${seconds(least.report.virtualMs)}: ${violation?.text}`,
    faults.length === 0 ? "It fails without any fault." : section(`Faults${ofAll}`, faults),
    section(`${shown.length < concerned.length ? "Last events" : "Events"}${ofActor}`, shown),
    isRepeatable ? "" : NOT_REPEATABLE,
    `To repeat this run, add to the options of check(): replay: "${replay}"`,
  ];
  const message = paragraphs.filter(Boolean).join("\n\n");
  return new CheckFailure(message, name.seed, replay, violation?.cause);
}

function section(title: string, lines: readonly Line[]): string {
  const rows = lines.map(({ atMs, text }) => `${seconds(atMs).padStart(11)}  ${text}`);
  return rows.length === 0 ? "" : [`${title}:`, ...rows].join("\n");
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}
