/** node measure.ts ROUNDS SECONDS, in a new network namespace: sends the rows to its parent. */
import { execFile, execFileSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { cpuMicros } from "../harness/processes.ts";
import { Measurements, type Row } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import { add, type Subject, startSubjects } from "./subjects.ts";

const COUNTERS = [64, 1];
const WARM_UP_SECONDS = 6;
const SCRIPT = fileURLToPath(new URL("add.lua", import.meta.url));

/** Reading a counter adds 1 to it. */
async function sumOf(subject: Subject, counters: number): Promise<number> {
  const totals = await Promise.all(Array.from({ length: counters }, (_, key) => add(subject, key)));
  return totals.reduce((sum, total) => sum + total);
}

async function load(subject: Subject, counters: number, seconds: number) {
  const before = await sumOf(subject, counters);
  const cpuBefore = cpuMicros(subject.pids);
  const { stdout } = await promisify(execFile)("wrk", [
    ...["-t1", `-c${counters}`, `-d${seconds}`, "--timeout", "30", "-s", SCRIPT],
    ...[`http://127.0.0.1:${subject.port}`, "--", subject.prefix, `${counters}`, subject.host],
  ]);
  const cpuUs = cpuMicros(subject.pids) - cpuBefore;
  const [answered = 0, failed, elapsedUs = 0] = (stdout.trim().split("\n").at(-1) ?? "")
    .split(" ")
    .map(Number);
  // Requests that were under way at the end are counted, but not answered.
  const unanswered = (await sumOf(subject, counters)) - before - counters - answered;
  if (failed !== 0 || unanswered < 0 || unanswered > 2 * counters) {
    throw new Error(`${subject.name} has failed, or is off by ${unanswered}:\n${stdout}`);
  }
  return { perSecond: (answered * 1e6) / elapsedUs, cpuUsPerOp: cpuUs / answered };
}

async function measure(rounds: number, seconds: number): Promise<Row[]> {
  await using running = new AsyncDisposableStack();
  const subjects = await startSubjects(running);
  for (const subject of subjects) {
    process.stderr.write(`warming up ${subject.name}\n`);
    await load(subject, Math.max(...COUNTERS), WARM_UP_SECONDS);
  }
  const measurements = new Measurements();
  for (const counters of COUNTERS) {
    const which = { case: `${counters} at a time`, unit: "requests/s", better: "higher" } as const;
    for (const [subject, round] of inTurn(subjects, rounds)) {
      process.stderr.write(`${which.case}, round ${round + 1}: ${subject.name}\n`);
      const { perSecond, cpuUsPerOp } = await load(subject, counters, seconds);
      measurements.add(subject.name, which, perSecond, cpuUsPerOp);
    }
  }
  return measurements.rows();
}

if (Object.keys(networkInterfaces()).length > 0) throw new Error("the namespace is not a new one");
execFileSync("ip", ["link", "set", "lo", "up"]);
process.send?.({
  rows: await measure(Number(process.argv[2]), Math.ceil(Number(process.argv[3]))),
});
