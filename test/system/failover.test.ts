import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { judge } from "../failover/ledger.ts";
import { isMissing } from "../programs/programs.ts";

it("the audit finds each kind of harm", () => {
  const harm = { lost: 0, doubled: 0, forked: 0, denied: 0, undelivered: 0 };
  const payments = [
    { number: 1, place: 1 },
    { number: 2, place: 2 },
    { number: 3, place: 3 },
    { number: 4, saved: "no" },
    { number: 5, saved: "unknown" },
    { number: 6, saved: "unknown" },
  ] as const;
  judge(payments, [1, 3, 4, 5, 5], harm);
  expect(harm).toEqual({ lost: 1, doubled: 1, forked: 1, denied: 1, undelivered: 0 });
});

it.skipIf(isMissing("postgres"))(
  "two owners lose nothing, and an asynchronous standby loses the last writes",
  { timeout: 300_000 },
  async () => {
    const args = ["--only", "partition", "--only", "asynchronous", "--json"];
    const run = promisify(execFile)(process.execPath, ["test/failover/main.ts", ...args]);
    const [partition, asynchronous] = JSON.parse((await run).stdout);
    expect(partition).toMatchObject({ isKept: true, lost: 0 });
    expect(partition.errors.state_conflict).toBeGreaterThan(0);
    expect(asynchronous.lost).toBeGreaterThan(0);
  },
);
