import { expect, it } from "vitest";
import { Attendance } from "../../../agent/audit/attendance.ts";
import { DAY_MS, Usage } from "../../../agent/audit/usage.ts";
import { UsageSearch } from "../../../agent/audit/usage-search.ts";
import { Queries, type QueriesOptions } from "../../../agent/queries/queries.ts";
import type { MemberView } from "../../../core/view.ts";
import { idOf } from "../../core/trust/authorities.ts";
import { temporaryFolder } from "./folder.ts";

const member = (name: string) => ({ id: idOf(name), name, state: "alive", link: "" }) as MemberView;
const [SELF, OTHER] = [member("A"), member("B")];

/** Both members were seen on the days 100 to 104, but only the first is left, with totals for `counted`. */
async function problemsOn(day: number, days: number, counted: readonly number[]) {
  const { folder } = temporaryFolder();
  const earlier = new Attendance(folder);
  for (let seen = 100; seen <= 104; seen += 1) earlier.note([SELF, OTHER], seen * DAY_MS);
  earlier.save(104 * DAY_MS);
  const usageOn = (at: number) =>
    new Usage({ folder, wall: () => at * DAY_MS, fingerprintOf: () => "" });
  for (const each of counted) await usageOn(each).save();
  const view = () => ({ self: SELF.id, members: new Map([[SELF.id, SELF]]) });
  const clock = { now: () => 0, wall: () => day * DAY_MS };
  const queries = new Queries({ clock, view } as unknown as QueriesOptions);
  const search = new UsageSearch(queries, usageOn(day), new Attendance(folder));
  const agents = await search.gather({ days, namespace: "" });
  return agents.map(({ totals, gap }) => (typeof totals === "string" ? totals : gap));
}

const ALL = [100, 101, 102, 103, 104];

it("misses the totals of a removed member as long as the period includes its days", async () => {
  expect(await problemsOn(110, 7, ALL)).toEqual([
    undefined,
    expect.stringContaining("until 1970-04-15"),
  ]);
  expect(await problemsOn(110, 6, ALL)).toEqual([undefined]);
});

it("misses the days that a restored or a new disk lacks", async () => {
  expect((await problemsOn(104, 90, [100, 101]))[0]).toContain("3 of the 5 days");
  expect((await problemsOn(104, 90, []))[0]).toContain("begin after it became a member");
});

it("remembers how long each run of a member has lasted", () => {
  const { folder } = temporaryFolder();
  const attendance = new Attendance(folder);
  const HOUR_MS = 3_600_000;
  attendance.note([{ ...OTHER, epoch: 1 }], HOUR_MS);
  attendance.note([{ ...OTHER, epoch: 1 }], 3 * HOUR_MS + 1);
  attendance.note([{ ...OTHER, epoch: 1, state: "dead" }], 4 * HOUR_MS);
  attendance.note([{ ...OTHER, epoch: 2 }], 5 * HOUR_MS);
  expect(attendance.within(1, 5 * HOUR_MS)[0]?.runs).toEqual([
    [1, HOUR_MS, 3 * HOUR_MS],
    [2, 5 * HOUR_MS, 5 * HOUR_MS],
  ]);
});
