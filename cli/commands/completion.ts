/** `grapevine completion`: prints a shell completion script. */
import { type Definition, usageError } from "../command.ts";
import { completionScript, isShell, SHELLS } from "../completion.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "print a completion script for a shell",
  positionals: [{ name: SHELLS.join("|"), required: true, complete: SHELLS }],
  examples: [
    'eval "$(grapevine completion bash)"',
    "grapevine completion fish > ~/.config/fish/completions/grapevine.fish",
  ],
  async run(call) {
    const [shell = ""] = call.positionals;
    if (!isShell(shell)) throw usageError(`expects ${SHELLS.join(", ")}, not "${shell}"`);
    const script = completionScript(shell);
    return print(call, { shell, script }, () => script);
  },
};
