/**
 * The exec check: runs a program and passes on exit code 0. It runs in its own process group, so
 * that a timeout also kills its children. The run ends once the program has exited and its output
 * is closed, so background children count as a hang.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { messageOf } from "../../../core/errors.ts";
import { describeTarget } from "../registration.ts";
import type { CheckResult, CheckTask } from "./run-check.ts";

/** Part of the output kept for the message. */
const OUTPUT_BYTES_MAX = 256;

export function checkExec(
  command: readonly string[],
  task: CheckTask,
  signal: AbortSignal,
): Promise<CheckResult> {
  const [program = "", ...args] = command;
  return new Promise((resolve) => {
    if (signal.aborted) return resolve({ ok: false, message: messageOf(signal.reason) });
    let child: ChildProcess;
    try {
      child = spawn(program, args, {
        detached: true,
        stdio: ["ignore", "pipe", "pipe"],
        env: {
          ...process.env,
          GRAPEVINE_INVITE: undefined,
          GRAPEVINE_SERVICE: task.service,
          GRAPEVINE_INSTANCE: task.instance,
          GRAPEVINE_ADDRESS: describeTarget(task.target),
        },
      });
    } catch (error) {
      return resolve({ ok: false, message: `cannot start ${program}: ${messageOf(error)}` });
    }
    const output = keepOutput(child);
    const finish = (ok: boolean, reason: string) => {
      signal.removeEventListener("abort", onAbort);
      const said = output();
      resolve({ ok, message: said === "" ? reason : `${reason}: ${said}` });
    };
    const onAbort = () => {
      killGroup(child);
      finish(false, messageOf(signal.reason));
    };
    signal.addEventListener("abort", onAbort, { once: true });
    child.on("error", (error) => finish(false, `cannot start ${program}: ${messageOf(error)}`));
    child.on("close", (code, killedBy) => {
      finish(code === 0, code === null ? `killed by ${killedBy}` : `exit code ${code}`);
    });
  });
}

/**
 * Kills the whole group, even if the program has exited and only its children hold the output open.
 */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {
    // ESRCH: the group has just exited.
  }
  child.stdout?.destroy();
  child.stderr?.destroy();
  child.unref();
}

function keepOutput(child: ChildProcess): () => string {
  let kept = "";
  const keep = (chunk: Buffer) => {
    if (kept.length < OUTPUT_BYTES_MAX) kept += chunk.toString("latin1");
  };
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", keep);
    stream?.on("error", () => undefined);
  }
  return () => {
    const text = Buffer.from(kept.slice(0, OUTPUT_BYTES_MAX), "latin1").toString();
    return text.replace(/[\p{Cc}\s]+/gu, " ").trim();
  };
}
