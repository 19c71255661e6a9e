/** Renders docs/reference/cli.md from the declarations that parsing and `--help` use. */
import { COMMON_FLAGS, type Command, type Flag } from "../../cli/command.ts";
import { usageLine } from "../../cli/help.ts";
import { loadCommands } from "../../cli/registry.ts";
import { sentence } from "./json-schema.ts";
import { code, escaped, generatedNote, table } from "./markdown.ts";

const INTRODUCTION = `# Commands

\`grapevine COMMAND --help\` prints what this page says about a command. A command exits with 0 if it succeeds, 1 if it
fails, and 2 if it was used wrongly, unless its section says otherwise. [Errors](errors.md) explains the messages.

Every command takes these flags:
`;

export async function commandsDocument(): Promise<string> {
  const commands = await loadCommands();
  const index = commands.map(({ path, summary }) => [
    `[${code(path.join(" "))}](#grapevine-${path.join("-")})`,
    escaped(summary),
  ]);
  return [
    generatedNote("cli/commands/"),
    INTRODUCTION,
    flagTable(COMMON_FLAGS),
    "## All commands\n",
    table(["command", "purpose"], index),
    ...commands.flatMap(commandSection),
  ].join("\n");
}

function commandSection(command: Command): readonly string[] {
  const { path, summary, details, flags, examples } = command;
  return [
    `## grapevine ${path.join(" ")}\n`,
    `${escaped(sentence(summary))}\n`,
    `\`\`\`text\n${usageLine(command)}\n\`\`\`\n`,
    ...(details === undefined ? [] : [`${escaped(details)}\n`]),
    ...(flags.length === 0 ? [] : [flagTable(flags)]),
    `\`\`\`sh\n${examples.join("\n")}\n\`\`\`\n`,
  ];
}

function flagTable(flags: readonly Flag[]): string {
  return table(
    ["flag", "meaning"],
    flags.map((flag) => [code(spelled(flag)), meaningOf(flag)]),
  );
}

function spelled({ name, short, placeholder = "" }: Flag): string {
  return `${short === undefined ? "" : `-${short}, `}--${name} ${placeholder}`.trimEnd();
}

function meaningOf({ summary, required, fallback, example, variable }: Flag): string {
  const parts = [escaped(sentence(summary))];
  if (required === true) parts.push("Required.");
  if (fallback) parts.push(`Default: ${escaped(fallback)}.`);
  else if (example !== undefined) parts.push(`Example: ${code(example)}.`);
  if (variable !== undefined) parts.push(`Variable: ${code(variable)}.`);
  return parts.join(" ");
}
