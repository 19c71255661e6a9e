import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { AuditLog, type AuditLogOptions } from "../../../agent/audit/audit-log.ts";
import { hashOf, type Link, NO_HASH } from "../../../agent/audit/entry.ts";
import { AUDIT_RETENTION, segmentName } from "../../../agent/audit/segments.ts";
import { verifyLog } from "../../../agent/audit/verify.ts";

const DAY_MS = 86_400_000;
const START_MS = 1_800_000_000_000;

function setUp(options: Partial<AuditLogOptions> = {}) {
  const root = mkdtempSync(join(tmpdir(), "grapevine-audit-"));
  const folder = join(root, "audit");
  const state = { nowMs: START_MS, faults: [] as (string | undefined)[] };
  const logs: AuditLog[] = [];
  onTestFinished(async () => {
    for (const log of logs) await log.close();
    rmSync(root, { recursive: true });
  });
  const open = () => {
    const onFault = (fault: string | undefined) => state.faults.push(fault);
    logs.push(new AuditLog({ folder, wall: () => state.nowMs, onFault, ...options }));
    return logs.at(-1) as AuditLog;
  };
  const file = join(folder, segmentName(1));
  const lines = () => readFileSync(file, "utf8").trimEnd().split("\n");
  const verify = (head?: Link, at = state.nowMs) => {
    const heads = head === undefined ? [] : [{ ...head, at, witnesses: ["b"] }];
    return verifyLog(folder, { heads, silent: [], notAsked: [] }, state.nowMs, options.retention);
  };
  return { root, folder, file, state, open, lines, verify };
}

async function fill(log: AuditLog, count: number): Promise<Link> {
  for (let number = 0; number < count; number += 1) log.record("command", { number });
  return (await log.flush()) as Link;
}

/** What an intruder does to hide an edit. */
function rechained(lines: readonly string[]): string[] {
  let prev = NO_HASH;
  return lines.map((line, at) => {
    const text = JSON.stringify({ ...JSON.parse(line), seq: at + 1, prev });
    prev = hashOf(text);
    return text;
  });
}

it("writes format 1, and continues the chain after a restart", async () => {
  const { open, lines, verify } = setUp();
  const first = open();
  first.record("command", { text: 'a "line"\nbreak' });
  await first.close();
  const head = await fill(open(), 1);
  expect(lines()[0]).toBe(
    `{"v":1,"seq":1,"time":"2027-01-15T08:00:00.000Z","type":"command","details":{"text":"a \\"line\\"\\nbreak"},"prev":"${NO_HASH}"}`,
  );
  expect(await verify(head)).toMatchObject({ result: "intact", entries: 3, gaps: [] });
  expect((await verify()).result).toBe("unwitnessed");
});

it("finds every change, removal and reordering before a head, also with a mended chain", async () => {
  const { file, open, lines, verify } = setUp();
  const head = await fill(open(), 12);
  const original = lines();
  const place = fc.nat(original.length - 1);
  const edits = fc.oneof(
    place.map((at) => original.with(at, (original[at] as string).replace("command", "c0mmand"))),
    fc
      .tuple(place, fc.integer({ min: 1, max: 12 }))
      .map(([at, count]) => original.toSpliced(at, count)),
    fc.tuple(place, place).map(([from, to]) => original.toSpliced(to, 0, original[from] as string)),
    fc.shuffledSubarray(original, { minLength: original.length }),
  );
  const check = async (edited: string[], isMended: boolean) => {
    fc.pre(original.some((line, at) => line !== edited[at]));
    writeFileSync(
      file,
      (isMended ? rechained(edited) : edited).map((line) => `${line}\n`).join(""),
    );
    expect((await verify(head)).result).toBe("broken");
  };
  await fc.assert(fc.asyncProperty(edits, fc.boolean(), check), { seed: 1, numRuns: 200 });
});

it("names the place of a change, even without a head", async () => {
  const { file, open, lines, verify } = setUp();
  await fill(open(), 4);
  writeFileSync(file, `${lines().join("\n").replace('"number":1', '"number":7')}\n`);
  expect((await verify()).problems).toEqual(["000000000001.ndjson:3: entry 2 or 3 was changed"]);
});

it("cuts off a line that a crash left unfinished, and records the gap", async () => {
  const { file, open, lines, verify } = setUp();
  await fill(open(), 2);
  appendFileSync(file, '{"v":1,"seq":3,"ti');
  const head = await fill(open(), 1);
  expect(await verify(head)).toMatchObject({ result: "intact", gaps: [3] });
  expect(JSON.parse(lines()[2] as string).details.lost).toBeNull();
});

it("holds entries while it cannot write, and records how many it lost", async () => {
  const { root, folder, state, open, lines, verify } = setUp({ waitingMax: 3 });
  const log = open();
  await fill(log, 1);
  renameSync(folder, join(root, "away"));
  writeFileSync(folder, "");
  expect(await fill(log, 10)).toBeUndefined();
  rmSync(folder);
  renameSync(join(root, "away"), folder);
  const head = await log.flush();
  expect(state.faults).toEqual([expect.stringContaining("EEXIST"), undefined]);
  expect(await verify(head)).toMatchObject({ result: "intact", entries: 5, gaps: [5] });
  expect(JSON.parse(lines()[4] as string).details.lost).toBe(7);
});

it("stays within its size, and tells expiry from the removal of files", async () => {
  const retention = { ...AUDIT_RETENTION, segmentBytes: 1_000, bytesMax: 5_000 };
  const { folder, open, verify } = setUp({ retention });
  const log = open();
  const early = await fill(log, 1);
  for (let round = 0; round < 20; round += 1) await fill(log, 3);
  const head = await fill(log, 1);
  const files = readdirSync(folder).sort();
  const bytes = files.reduce((sum, name) => sum + readFileSync(join(folder, name)).length, 0);
  expect(bytes).toBeLessThan(retention.bytesMax + 2 * retention.segmentBytes);
  expect((await verify(head)).result).toBe("intact");
  expect((await verify(early)).result).toBe("unwitnessed");
  for (const name of files.slice(0, 2)) rmSync(join(folder, name));
  expect((await verify(head)).problems).toEqual([expect.stringContaining("no limit required it")]);
});

it("deletes files by age, and is not fooled by a log that pretends to be old", async () => {
  const { state, open, verify } = setUp();
  const log = open();
  const early = await fill(log, 1);
  let head = early;
  for (let month = 0; month < 20; month += 1) {
    state.nowMs += 30 * DAY_MS;
    head = await fill(log, 1);
  }
  const found = await verify(head);
  expect([found.result, found.first > 1]).toEqual(["intact", true]);
  expect((await verify(early, START_MS)).result).toBe("unwitnessed");
  expect((await verify(early, state.nowMs)).result).toBe("broken");
});
