/** Builds a Prometheus with an OTLP receiver, which Debian's lacks. It takes a few minutes, and needs Go. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BUILT } from "./programs.ts";

const COMMAND = "github.com/prometheus/prometheus/cmd/prometheus";
const VERSION = "v0.316.0";
const STEP_MS_MAX = 300_000;
/** No service discovery and no optimization: both only lengthen the build. */
const FLAGS = ["-tags", "remove_all_sd", "-gcflags=all=-N -l", "-ldflags=-s -w"];

/** Never fails: the test that needs the program is left out without it. */
export function buildPrometheus(): void {
  const cwd = mkdtempSync(join(tmpdir(), "grapevine-prometheus-"));
  mkdirSync(BUILT, { recursive: true });
  process.stdout.write("Building what the tests need: prometheus3\n");
  // `go install` refuses modules with replace directives, so a module of our own requires it.
  const steps = [
    ["mod", "init", "build"],
    ["get", "-tool", `${COMMAND}@${VERSION}`],
    ["build", ...FLAGS, "-o", join(BUILT, "prometheus3"), COMMAND],
  ];
  for (const step of steps) {
    if (spawnSync("go", step, { cwd, stdio: "ignore", timeout: STEP_MS_MAX }).status !== 0) break;
  }
  rmSync(cwd, { recursive: true, force: true });
}
