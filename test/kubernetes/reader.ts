/** Runs a guide's commands, and minds what their reader would: a command that fails, and any complaint on the screen. */
import type { Host, Lab, RunOptions } from "./lab.ts";

/** Words in capitals are the titles of columns. */
export const COMPLAINT = /^.*\b(?:[Ww]arn(?:ing)?|[Ee]rror|fatal|fail(?:ed|ing)|deprecated)\b.*$/gm;

/** Gives the standard output. */
export async function runAsReader(
  lab: Lab,
  host: Host,
  script: string,
  env: RunOptions["env"] = {},
): Promise<string> {
  const shell = ["bash", "-euo", "pipefail", "-c", script];
  const { code, stdout, stderr } = await lab.attempt(host, shell, { env });
  if (code !== 0) throw new Error(`${script}\nended with ${code}: ${stderr}${stdout}`);
  const complaints = `${stdout}\n${stderr}`.match(COMPLAINT);
  if (complaints !== null) throw new Error(`${script}\ncomplains: ${complaints.join("\n")}`);
  return stdout;
}
