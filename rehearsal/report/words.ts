/** The results of a rehearsal in words, for the terminal and the page alike. */
import { formatDuration, listNames } from "../../observe/format.ts";
import { describeDuration, describeFault } from "../../sim/faults/phrases.ts";
import { ALL } from "../files/mesh-rules.ts";
import type { Step } from "../files/phrases.ts";
import type { Scenario } from "../files/scenario-file.ts";
import type { Rehearsal, Variant } from "../rehearse.ts";
import type { ClientSummary, ExpectationSummary, Range } from "../summary.ts";

const CAUSES_SHOWN = 3;
const CAUSE_SHARE_MIN = 0.05;

/** Rounding never hides a failure, or a success. */
export function percent(share: number): string {
  if (share > 0 && share < 0.0005) return "<0.1%";
  return share < 1 && share >= 0.9995 ? ">99.9%" : `${(share * 100).toFixed(1)}%`;
}

/** "1.2% (0.4% to 2.0%)". */
export function describeRange(range: Range | null, format: (value: number) => string): string {
  if (range === null) return "-";
  const [mean, min, max] = [format(range.mean), format(range.min), format(range.max)];
  if (min === max) return mean;
  const unit = /[^\d.]*$/.exec(max)?.[0] ?? "";
  const isSameUnit = unit !== "" && /[^\d.]*$/.exec(min)?.[0] === unit;
  return `${mean} (${isSameUnit ? min.slice(0, -unit.length) : min} to ${max})`;
}

export const COLUMNS: readonly { title: string; cell(client: ClientSummary): string }[] = [
  { title: "client", cell: ({ client }) => client },
  { title: "requests", cell: ({ requests }) => `${requests}` },
  { title: "errors", cell: ({ errors }) => describeRange(errors, percent) },
  { title: "p50", cell: ({ p50 }) => describeRange(p50, formatDuration) },
  { title: "p99", cell: ({ p99 }) => describeRange(p99, formatDuration) },
  {
    title: "recovery",
    cell: ({ recovery, unrecovered }) =>
      unrecovered > 0
        ? "not by the end"
        : describeRange(recovery, (ms) => `${Math.ceil(ms / 1_000)} s`),
  },
];

/** The sum is left out if there is only one client. */
export function rowsOf({ clients }: Pick<Variant, "clients">): readonly ClientSummary[] {
  return clients.length > 2 ? clients : clients.filter(({ client }) => client !== ALL);
}

function describeStep(step: Step, scenarioMs: number): string {
  const forMs = step.forMs ?? scenarioMs - step.atMs;
  const time = `for ${describeDuration(forMs)}`;
  if (step.on === "clients") {
    const who = step.client === ALL ? "all clients send" : `the client ${step.client} sends`;
    return `${who} ${step.by} times as much ${time}`;
  }
  if (step.on === "service") {
    const { service, hosts, verb, by } = step;
    const what = {
      slow: `is ${by} times slower`,
      fail: `fails ${percent(by)} of its requests`,
      hang: "hangs",
      kill: "is down",
      scale: `has ${by} ${by === 1 ? "instance" : "instances"}`,
    }[verb];
    return `${service}${hosts ? ` on ${listNames(hosts)}` : ""} ${what} ${time}`;
  }
  const { verb, hosts } = step;
  const nodes = hosts.length > 5 ? [...hosts.slice(0, 4), `${hosts.length - 4} more`] : hosts;
  if (verb === "cut") return describeFault({ kind: "partition", oneWay: false, nodes, forMs });
  if (verb === "freeze" || verb === "restart") return describeFault({ kind: verb, nodes, forMs });
  return describeFault({ kind: "crash", how: verb, nodes, forMs });
}

export function describeScenario({ steps, forMs }: Scenario): string {
  const described = steps.map((step) => {
    const when = step.atMs === 0 ? "" : `after ${describeDuration(step.atMs)}, `;
    return when + describeStep(step, forMs);
  });
  return described.join("; ") || `nothing goes wrong for ${describeDuration(forMs)}`;
}

export function describeCauses({ causes }: Variant): string[] {
  const shown = causes
    .slice(0, CAUSES_SHOWN)
    .filter(({ share }, at) => at === 0 || share >= CAUSE_SHARE_MIN);
  const parts = shown.map(({ cause, share }) => `${cause} (${Math.ceil(share * 100)}%)`);
  return parts.length === 0 ? [] : [`Failures began at ${parts.join(", ")}.`];
}

export function describeGuesses({ guesses }: Variant): string[] {
  const moving = guesses.filter(({ moves }) => moves.length > 0);
  const lines = moving.map(({ name, used, tried, moves }) => {
    const results = moves.map(({ client, errors, p99 }) => {
      const latency = p99 === null ? "" : `, p99 ${describeRange(p99, formatDuration)}`;
      return `${client} has ${describeRange(errors, percent)} errors${latency}`;
    });
    return `Guess: if ${name} is ${tried} and not ${used}, ${results.join("; ")}.`;
  });
  const others = guesses.length - moving.length;
  if (others === 0) return lines;
  const which = `${others} ${moving.length > 0 ? "other " : ""}`;
  return [
    ...lines,
    `${which}${others === 1 ? "guess does" : "guesses do"} not move these results much.`,
  ];
}

export const JUDGEMENT_WORDS = { holds: "PASS", fails: "FAIL", depends: "UNSURE" } as const;

export function describeExpectation(expectation: ExpectationSummary, seeds: number): string {
  const { text, judgement, seedsHeld, guesses, missedBy } = expectation;
  if (judgement === "holds") return text;
  const reasons = [
    `missed by ${listNames(missedBy)}`,
    ...(seedsHeld % seeds === 0 ? [] : [`holds for ${seedsHeld} of ${seeds} seeds`]),
    ...(guesses.length === 0 ? [] : [`depends on ${listNames(guesses)}`]),
  ];
  return `${text}: ${reasons.join("; ")}`;
}

/** The versions of the mesh, in the order in which they are shown. */
export function variantsOf({ before, result, remedy }: Rehearsal) {
  const variants =
    before === null
      ? [{ title: "", variant: result }]
      : [
          { title: "Before the change", variant: before },
          { title: "After the change", variant: result },
        ];
  if (remedy === null) return variants;
  const why = remedy.places.map((place) => place.why).join("; ");
  const flags = remedy.places.map(({ service, hosts }) => `--place ${service}@${hosts.join(",")}`);
  return [
    ...variants,
    { title: `Weak point: ${why}. With ${flags.join(" ")}`, variant: remedy.result },
  ];
}
