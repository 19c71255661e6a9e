/** Prints the result of a command as JSON or as text. */

import type { Unheard } from "../observe/contract.ts";
import { describeUnheard } from "../observe/format.ts";
import type { Call } from "./command.ts";

/** Prints `value` with --json, otherwise `text`. Returns exit code 0. */
export function print(call: Call, value: unknown, text: () => string): number {
  call.terminal.out(call.json ? `${JSON.stringify(value, null, 2)}\n` : text());
  return 0;
}

export function warn({ terminal }: Call, warnings: string | readonly string[]): void {
  for (const warning of [warnings].flat()) terminal.err(`grapevine: warning: ${warning}\n`);
}

/** `consequence`: what the missing answers mean for the result, such as "callers may be missing". */
export function warnOfUnheard(
  call: Call,
  unheard: Partial<Unheard> | undefined,
  consequence: string,
): void {
  const who = describeUnheard(unheard ?? {});
  if (who !== "") warn(call, `${who}; ${consequence}`);
}
