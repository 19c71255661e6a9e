/** Runs the steps of a plan on this host, or prints them as a shell script. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import type { HostFiles, Step } from "./resolvers.ts";

export const THIS_HOST: HostFiles = {
  platform: process.platform,
  read: (path) => {
    try {
      return readFileSync(path, "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
  exists: existsSync,
};

/** Throws `forbidden` or `storage_failed`; the message lists the remaining steps. */
export function carryOut(steps: readonly Step[]): void {
  for (const [index, step] of steps.entries()) {
    const failure = attempt(step);
    if (failure === undefined) continue;
    const left = shellScript(steps.slice(index));
    const isDenied = failure.code === "EACCES" || failure.code === "EPERM";
    throw new GrapevineError(
      isDenied ? "forbidden" : "storage_failed",
      `${failure.message}${isDenied ? " (run this with sudo)" : ""}. Remaining steps:\n${left}`,
    );
  }
}

interface Failure {
  readonly code: string | undefined;
  readonly message: string;
}

function attempt(step: Step): Failure | undefined {
  try {
    if (step.kind === "run") return run(step.command);
    if (step.kind === "remove") {
      rmSync(step.path);
      return undefined;
    }
    mkdirSync(dirname(step.path), { recursive: true });
    // Written in place, not renamed: the file may be a mount (in containers) or a symbolic link.
    writeFileSync(step.path, step.text);
    return undefined;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return { code, message };
  }
}

function run([file = "", ...args]: readonly string[]): Failure | undefined {
  const { error, status, stderr } = spawnSync(file, args, { encoding: "utf8" });
  if (error === undefined && status === 0) return undefined;
  const why = error?.message ?? (stderr.trim() || `exit code ${status}`);
  return { code: undefined, message: `\`${[file, ...args].join(" ")}\` failed: ${why}` };
}

export function shellScript(steps: readonly Step[]): string {
  return steps.map(shellLines).join("");
}

function shellLines(step: Step): string {
  switch (step.kind) {
    case "run":
      return `${step.command.join(" ")}\n`;
    case "remove":
      return `rm ${step.path}\n`;
    case "write":
      return `mkdir -p ${dirname(step.path)}\ncat > ${step.path} <<'END'\n${step.text}END\n`;
    default:
      return step satisfies never;
  }
}
