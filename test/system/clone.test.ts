import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

it("a copy of an agent stops with a clear message, even if the original has just started", {
  timeout: 240_000,
}, async () => {
  await using fleet = new Fleet();
  const a = await fleet.agent("a");
  const b = await fleet.agent("b", { join: a.bind });
  const members = () =>
    fleet.api(a, "GET", "/v1/members") as Promise<{ status: string; bind: string }[]>;
  await eventually("both members", 30_000, members, ({ length }) => length === 2);
  cpSync(b.dataDir, join(fleet.directory, "clone"), { recursive: true });
  const clone = await fleet.agent("clone", { join: a.bind });
  expect(clone.id).toBe(b.id);
  const stopped = await Promise.race([b, clone].map((each) => each.exited.then(() => each)));
  expect([stopped.pid, await stopped.exited]).toEqual([clone.pid, 1]);
  expect(clone.log()).toMatch(/another agent is running with the same identity/);
  await eventually("the original", 60_000, members, (all) =>
    all.some(({ status, bind }) => status === "alive" && bind === b.bind),
  );
});
