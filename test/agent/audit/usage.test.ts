import { readdirSync } from "node:fs";
import { expect, it } from "vitest";
import { Denials } from "../../../agent/audit/denials.ts";
import { decisionsOf, permissionsOf } from "../../../agent/audit/permissions.ts";
import { fingerprint, Usage } from "../../../agent/audit/usage.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { rulesOf } from "../../../policies/access/rules.ts";
import { decisionRecord } from "../telemetry/record.ts";
import { temporaryFolder } from "./folder.ts";

const DAY_MS = 86_400_000;
const service = "shop/orders" as ServiceKey;

function verdict(caller: string, rule: string, isAdmitted = true) {
  return { service, caller, verdict: { isAdmitted, rule }, isDryRun: false, what: () => "" };
}

function policy(...allow: object[]): PolicyDocument {
  const object = { spec: { targetRefs: [{ name: "orders" }], allow } };
  return {
    group: "grapevine.dev",
    kind: "AccessPolicy",
    namespace: "shop",
    name: "orders",
    object,
  } as unknown as PolicyDocument;
}

it("keeps daily totals for 90 days, across restarts", async () => {
  const { path, folder } = temporaryFolder();
  let day = 20_000;
  const open = () => new Usage({ folder, wall: () => day * DAY_MS, fingerprintOf: () => "f" });
  for (; day < 20_100; day += 3) {
    const usage = open();
    usage.onVerdict(verdict(day < 20_009 ? "shop/old" : "shop/web", "allow 1"));
    await usage.save();
  }
  day = 20_099;
  const again = open();
  again.onVerdict(verdict("shop/web", "allow 1"));
  expect(readdirSync(path)).toHaveLength(30);
  expect(again.totals(90)).toEqual({
    since: 20_012 * DAY_MS,
    days: 30,
    dropped: 0,
    rows: [[service, "shop/web", "admitted", "f", 31, 20_099]],
  });
  expect(again.totals(1).rows[0]?.[4]).toBe(2);
});

it("lets no flood of host names crowd out the services", () => {
  const usage = new Usage({ ...temporaryFolder(), wall: () => 0, fingerprintOf: () => "" });
  for (let host = 0; host < 10_000; host += 1) {
    usage.onRecord(decisionRecord({ destination: "outside", service: `${host}.example.org` }));
  }
  usage.onVerdict(verdict("shop/web", "allow 1"));
  const { rows, dropped } = usage.totals(1);
  expect([rows.length, dropped, rows.at(-1)?.[0]]).toEqual([514, 0, service]);
  expect(rows.find(([host]) => host === "outside:*")?.[4]).toBe(10_000 - 512);
});

it("keeps the evidence of a rule when rules and callers are added around it", () => {
  const reading = { from: ["shop/web"], methods: ["GET"] };
  const [rule] = rulesOf(policy(reading));
  const fingerprintOf = () => fingerprint(rule?.name ?? "", rule?.conditions ?? "");
  const usage = new Usage({ ...temporaryFolder(), wall: () => 0, fingerprintOf });
  usage.onVerdict(verdict("shop/web", rule?.name ?? ""));
  const edited = policy(
    { ...reading, methods: ["PUT"] },
    { ...reading, from: ["shop/web", "lab/*"] },
  );
  const permissions = permissionsOf(edited, decisionsOf(usage.totals(1).rows));
  expect(permissions.map(({ from, only, requests }) => [from, only, requests])).toEqual([
    ["shop/web", "methods PUT", 0],
    ["shop/web", "methods GET", 1],
    ["lab/*", "methods GET", 0],
  ]);
});

it("sums up denials in a bounded number of entries, and loses no count", () => {
  const denials = new Denials();
  for (let at = 0; at < 1_000; at += 1) denials.onVerdict(verdict(`shop/c${at % 100}`, "r", false));
  const counts: number[] = [];
  denials.drain((_, details) => counts.push(Number(details?.["count"])));
  expect([counts.length, counts.reduce((sum, count) => sum + count)]).toEqual([65, 1_000]);
});
