import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { runtime, withoutAmbient } from "../../lab/ambient.ts";
import { runPlan } from "../../lab/run-plan.ts";
import { firstDifference, firstDifferingBlock } from "../../sim/compare.ts";
import type { Plan } from "../../sim/plans/plan.ts";
import { drawPlan } from "../../sim/plans/profiles.ts";

const CHILD = `
import { readFileSync } from "node:fs";
import { runPlan } from ${JSON.stringify(new URL("../../lab/run-plan.ts", import.meta.url).href)};
const { report, blocks } = runPlan(JSON.parse(readFileSync(process.argv[1], "utf8")));
process.stdout.write(JSON.stringify({ hash: report.hash, events: report.events, blocks }));
`;
const NODE = fileURLToPath(new URL("../../node_modules/.bin/node", import.meta.url));

const plan: Plan = drawPlan({ profile: "mixed", seed: 11, nodes: 6, minutes: 0.3 });
let directory = "";

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "grapevine-sim-"));
});
afterAll(() => rmSync(directory, { recursive: true }));

function runInChild(given: Plan): { hash: string; events: number; blocks: string[] } {
  const file = join(directory, "plan.json");
  writeFileSync(file, JSON.stringify(given));
  const args = ["--input-type=module", "-e", CHILD, file];
  return JSON.parse(execFileSync(NODE, args, { encoding: "utf8" }));
}

describe("a run", () => {
  it("is the same in two processes, event by event", { timeout: 60_000 }, () => {
    const child = runInChild(plan);
    const { report, blocks } = runPlan(plan);
    expect(child.hash).toBe(report.hash);
    expect(child.events).toBe(report.events);
    expect(firstDifferingBlock(child.blocks, blocks)).toBeUndefined();
  });

  it("differs with another seed", { timeout: 60_000 }, () => {
    const other = { ...plan, seed: plan.seed + 1 };
    expect(runPlan(other).report.hash).not.toBe(runPlan(plan).report.hash);
  });

  it("reports the first event in which it differs from another", { timeout: 60_000 }, () => {
    const atMs = 9_000;
    const event = { atMs, kind: "pause", node: 1, forMs: 4_000, resume: "timers" } as const;
    const calm = { ...plan, events: [] };
    const disturbed = { ...calm, events: [event] };
    const block = firstDifferingBlock(runPlan(calm).blocks, runPlan(disturbed).blocks);
    expect(block).toBeDefined();
    const watch = { watchBlock: block as number };
    const one = runPlan(calm, watch).watched;
    const difference = firstDifference(one, runPlan(disturbed, watch).watched);
    const atUs = Number(difference?.other.split(" ")[0]);
    // One additional event shifts the order of simultaneous ones, possibly from the start.
    expect(atUs).toBeGreaterThanOrEqual(calm.joinMs * 1_000);
    expect(atUs).toBeLessThanOrEqual((calm.joinMs + atMs + 1_000) * 1_000);
  });
});

describe("inside a run", () => {
  it.each([
    ["the wall clock", () => Date.now()],
    ["the wall clock as a date", () => new Date()],
    ["the wall clock as a string", () => Date()],
    ["the machine's clock", () => process.hrtime()],
    ["how long the process has run", () => process.uptime()],
    ["chance", () => Math.random()],
    ["the process's clock", () => performance.now()],
    ["timers", () => setTimeout(() => {}, 1)],
    ["microtasks", () => queueMicrotask(() => {})],
    ["the next tick", () => process.nextTick(() => {})],
    ["deadlines", () => AbortSignal.timeout(1_000)],
  ])("%s cannot be reached, and can be afterwards", (_what, use) => {
    expect(() => withoutAmbient(use)).toThrow("not the same in two runs");
    expect(() => use()).not.toThrow();
  });

  it("dates with an explicit time still work", () => {
    const made = withoutAmbient(() => new Date(42));
    expect(made.getTime()).toBe(42);
    expect(withoutAmbient(() => made instanceof Date)).toBe(true);
    expect(withoutAmbient(() => new Date(2026, 0).getFullYear())).toBe(2026);
  });

  it("a process of the second tier uses only its own time, randomness and timers", async () => {
    const found: unknown[] = [];
    const timers: (readonly [number, () => void])[] = [];
    const environment = {
      wallMs: () => 42,
      random: () => 0.25,
      after: (ms: number, callback: () => void) => {
        timers.push([ms, callback]);
        return { cancel: () => found.push(`cancelled ${ms}`) };
      },
    };
    const use = () => {
      found.push(Date.now(), Math.random(), new Date().toISOString());
      clearTimeout(setTimeout(() => {}, 7));
      setInterval(() => found.push("tick"), 9);
      void Promise.resolve().then(() => found.push("settled"));
    };
    await new Promise<void>((resolve) => {
      setImmediate(() => {
        withoutAmbient(() => {
          runtime.within(environment, use);
          found.push("after");
          runtime.within(environment, () => timers[1]?.[1]());
          expect(() => runtime.within(environment, () => performance.now())).toThrow(
            "not the same",
          );
          expect(() => Date.now()).toThrow("not the same");
        });
        resolve();
      });
    });
    expect(found).toEqual([
      42,
      0.25,
      "1970-01-01T00:00:00.042Z",
      "cancelled 7",
      "settled",
      "after",
      "tick",
    ]);
    expect(timers.map(([ms]) => ms)).toEqual([7, 9, 9]);
  });

  it("the second tier reports promises that do not settle", async () => {
    const environment = { wallMs: () => 0, random: () => 0, after: () => ({ cancel: () => {} }) };
    await Promise.resolve();
    expect(() => runtime.within(environment, () => {})).toThrow("from a macrotask");
  });
});
