import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, expectTypeOf, it } from "vitest";
import { REQUEST_ERRORS } from "../../core/errors.ts";
import { readEntries } from "../../dashboard/troubleshooting.ts";
import { RULES, type Rule } from "../../observe/contract.ts";
import { troubleshootingOf } from "../../observe/format.ts";
import type { Concern } from "../../observe/report.ts";
import { leadsSomewhere } from "./links.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const GUIDE = readFileSync(`${ROOT}/docs/guides/troubleshooting.md`, "utf8");

it("says of every rule, and of no other, what it means, how to confirm it and what to do", () => {
  expectTypeOf<Concern["rule"]>().toExtend<Rule>();
  expect(Object.keys(readEntries(GUIDE)).sort()).toEqual([...RULES].sort());
});

it("has a heading where the link of each finding leads", () => {
  expect(RULES.filter((rule) => !leadsSomewhere(ROOT, troubleshootingOf(rule)))).toEqual([]);
});

it("lists exactly the errors that have the status 503", () => {
  const section = GUIDE.split("\n## ").find((each) => each.startsWith("Why did a request get 503"));
  const firstCells = section?.match(/^\| [^|]+/gm)?.join("") ?? "";
  const codes = Object.entries(REQUEST_ERRORS).filter(([, { status }]) => status === 503);
  expect(firstCells.match(/(?<=`)\w+(?=`)/g)?.sort()).toEqual(codes.map(([code]) => code).sort());
});

it("gives the dashboard plain text, and no entry that lacks a part", () => {
  const whole =
    "### `a`\n\nIt\nfails.\n\n- **Confirm:** Run `x`.\n- **Fix:** [Revoke](security.md#revoke)\n  it.\n";
  const partial = "### `b`\n\nIt fails.\n\n- **Fix:** Wait.\n";
  expect(readEntries(`${partial}\n${whole}`)).toEqual({
    a: {
      meaning: "It fails.",
      confirm: "Run `x`.",
      fix: "Revoke (docs/guides/security.md#revoke) it.",
    },
  });
});
