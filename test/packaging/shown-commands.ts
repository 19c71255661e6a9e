/** Finds the `grapevine` commands that a page shows, and gives them to the real parser. */
import { readArguments } from "../../cli/arguments.ts";
import { findCommand, loadCommands } from "../../cli/registry.ts";

export interface ShownCommand {
  /** Without the word `grapevine`. */
  readonly args: readonly string[];
  /** Prose may name a command without the arguments that it needs. */
  readonly isMention: boolean;
}

const BLOCK = /^ *```(\w*)\n(.*?)^ *```/gms;
const SHELLS = ["", "sh", "bash", "console"];
/** Where a shell expects a program: after a prompt, an operator, a keyword, `--` or a variable. */
const START =
  /(?:^\s*|[$#|&;('"]\s*|\b(?:sudo|npx|until|do|then) |-- |\b[A-Z_]+=\S+ )grapevine (?=\S)/g;
const WORD = /^\s*((?:'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s'"|&;<>()])+)/;

export async function commandsOf(page: string): Promise<readonly ShownCommand[]> {
  const lines = [...page.matchAll(BLOCK)]
    .filter(([, language = ""]) => SHELLS.includes(language))
    .flatMap(([, , text = ""]) => typedLines(text));
  const spans = page.replace(BLOCK, "").match(/`[^`]+`/g) ?? [];
  const paths = (await loadCommands()).map(({ path }) => path.join(" "));
  const mentions = spans.map((span) => {
    const text = span.slice(1, -1).replace(/\s+/g, " ");
    // Prose often leaves the program out, as in `ca issue --renew`.
    const isShort = text.includes(" -") && paths.some((path) => text.startsWith(`${path} `));
    return isShort ? `grapevine ${text}` : text;
  });
  return [
    ...lines.flatMap(invocationsIn).map((args) => ({ args, isMention: false })),
    ...mentions.flatMap(invocationsIn).map((args) => ({ args, isMention: true })),
  ];
}

/** Undefined if the parser accepts the command. */
export async function problemOf({ args, isMention }: ShownCommand): Promise<string | undefined> {
  if (isMention && args[0] === "COMMAND") return undefined;
  try {
    const { command, rest } = await findCommand(args);
    if (command !== undefined) readArguments(command, rest);
    else if (!isMention && !rest.includes("--help") && !rest.includes("--version")) {
      return "the command is incomplete";
    }
    return undefined;
  } catch (error) {
    const [problem = ""] = (error as Error).message.split("\n");
    return isMention && /is missing$|needs a value/.test(problem) ? undefined : problem;
  }
}

/** In a block with prompts, the other lines are output. */
function typedLines(block: string): readonly string[] {
  const lines = block.replaceAll("\\\n", " ").split("\n");
  const hasPrompts = /^[\w-]*\$ /m.test(block);
  return lines.filter((line) => !hasPrompts || /^[\w-]*[$#>] /.test(line));
}

function invocationsIn(line: string): readonly (readonly string[])[] {
  return [...line.matchAll(START)].map(({ index, 0: start }) =>
    wordsOf(line.slice(index + start.length)),
  );
}

/** Up to the next operator, redirection or comment. */
function wordsOf(text: string): readonly string[] {
  const [taken, word] = WORD.exec(text.replace(/^\s*(?:#|\d>|…).*/, "")) ?? [];
  if (taken === undefined || word === undefined) return [];
  return [word.replace(/['"]/g, ""), ...wordsOf(text.slice(taken.length))];
}
