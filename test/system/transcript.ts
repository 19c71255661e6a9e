/** Reads the sessions that the manual shows, and compares their output with that of a real one. */

export interface Step {
  readonly command: string;
  /** What the manual shows below it. */
  readonly output: string;
}

/** What differs from run to run. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/pid=\d+/g, "pid=PID"],
  [/\b[0-9a-f]{16}\b/g, "REQUEST"],
  [/(?:\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d(?:\.\d+Z)?/g, "TIME"],
  [/alive +\w+ +127\.0\.0\.1:\d+ +\w{8} [\d.]+/g, "alive AGE ADDRESS ID VERSION"],
  [/[\d.]+ ms, TIME/g, "DURATION, TIME"],
  [/(errors on|send|web fails) [\d.]+/g, "$1 RATE"],
];

/** In a `console` block, "$ " begins a command. A final backslash or a following "> " continues it. */
export function stepsOf(page: string): readonly Step[] {
  const blocks = [...page.matchAll(/^```console\n(.*?)^```$/gms)].map(([, text]) => text);
  const steps = blocks.join("").split(/^\$ /m).slice(1);
  return steps.map((step) => {
    const [typed = ""] = /^(?:.*\\\n)*.*(?:\n> .*)*/.exec(step) ?? [];
    return { command: typed.replace(/^> /gm, ""), output: step.slice(typed.length).trim() };
  });
}

/** The blocks whose first line is a comment with the name of a file. */
export function filesOf(page: string): ReadonlyMap<string, string> {
  const blocks = page.matchAll(/^```\w+\n((?:#|\/\/) ([\w.]+\.\w+)\n.*?)^```$/gms);
  return new Map([...blocks].map(([, content = "", name = ""]) => [name, content]));
}

/** Terminals of other widths break lines elsewhere, so all white space counts alike. */
export function normalized(text: string): string {
  const spaced = text.replace(/\s+/g, " ").trim();
  return VARYING.reduce((rest, [varying, name]) => rest.replace(varying, name), spaced);
}

/** Matches normalized output. "…" stands for any text. */
export function patternOf(shown: string): RegExp {
  const pieces = normalized(shown).split("…");
  const literals = pieces.map((piece) => piece.trim().replace(/[^\w ]/g, "\\$&"));
  return new RegExp(`^${literals.join(".*")}$`);
}
