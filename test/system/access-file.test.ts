import { execFileSync } from "node:child_process";
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { AccessFile, type Output, openOutput } from "../../agent/telemetry/access-file.ts";
import { AccessLines } from "../../agent/telemetry/access-line.ts";
import type { WallMillis } from "../../core/types.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

function setUp(open: (path: string) => Output) {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-access-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "access.log");
  const dropped = { lines: 0, why: "" };
  const log = new AccessFile(open(path), {
    onDropped: (lines, why) => Object.assign(dropped, { lines: dropped.lines + lines, why }),
  });
  const add = (count: number) => {
    for (let at = 0; at < count; at += 1) log.add(decisionRecord({}));
  };
  return { path, log, dropped, add };
}

const linesIn = (path: string) => readFileSync(path, "utf8").split("\n").length - 1;

it("keeps whatever a client has sent inside one line of JSON", () => {
  const lines = new AccessLines();
  const text = fc.oneof(fc.constantFrom("a", '"\n', "\\"), fc.string({ unit: "binary" }));
  const fields = fc.record({
    path: text,
    authority: text,
    method: text,
    remote: text,
    claimedCaller: fc.option(text),
    startedWallMs: fc.nat(2_000).map((ms) => (1_800_000_000_000 + ms) as WallMillis),
    durationMs: fc.nat().map((micros) => micros / 1_000),
    grpcStatus: fc.option(fc.nat(16)),
  });
  fc.assert(
    fc.property(fields, ({ startedWallMs, ...rest }) => {
      const line = lines.format(decisionRecord({ startedWallMs, ...rest }));
      expect(line.indexOf("\n")).toBe(line.length - 1);
      expect(JSON.parse(line)).toMatchObject({
        ...rest,
        time: new Date(startedWallMs).toISOString(),
      });
    }),
    { seed: 1, numRuns: 500 },
  );
});

it("loses no line in a rotation", async () => {
  const { path, log, dropped, add } = setUp(openOutput);
  add(1_000);
  renameSync(path, `${path}.1`);
  log.replace(openOutput(path));
  add(1_000);
  await log.close();
  expect([linesIn(path) + linesIn(`${path}.1`), dropped.lines]).toEqual([2_000, 0]);
  expect(linesIn(path)).toBeGreaterThanOrEqual(1_000);
});

it.skipIf(process.platform !== "linux")("counts the lines that a full disk refuses", async () => {
  const { log, dropped, add } = setUp(() => openOutput("/dev/full"));
  add(500);
  await log.close();
  expect(dropped).toEqual({ lines: 500, why: expect.stringContaining("ENOSPC") });
});

it("begins a new line after one that was cut off", async () => {
  let text = "";
  const script = [10, new Error("full")];
  const write: Output["write"] = (bytes, done) => {
    const step = script.shift() ?? bytes.length;
    if (step instanceof Error) return done(step, 0);
    text += bytes.subarray(0, step);
    done(null, step);
  };
  const { log, dropped, add } = setUp(() => ({ write, close() {} }));
  add(200);
  await log.close();
  const [torn, ...whole] = text.trimEnd().split("\n");
  expect([torn?.length, whole.map((line) => JSON.parse(line)).length + dropped.lines]).toEqual([
    10, 200,
  ]);
});

it("drops lines instead of waiting for a reader that has stopped", async () => {
  const { log, dropped, add } = setUp((path) => {
    execFileSync("mkfifo", [path]);
    expect(() => openOutput(path)).toThrow(/--access-log: cannot open .*ENXIO/);
    const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    onTestFinished(() => closeSync(reader));
    return openOutput(path);
  });
  add(20_000);
  expect([dropped.lines > 5_000, dropped.why]).toEqual([true, "it is written too slowly"]);
  await log.close();
});
