import { expect, it } from "vitest";
import { FollowedName } from "../../../core/dns/followed-name.ts";

const TTL_MS = 10_000;

/** The standing of 10.0.0.1 after these answers, each given when the last has expired. */
function standingAfter(...answers: readonly (readonly string[])[]): string {
  const name = new FollowedName();
  let now = 0;
  for (const addresses of [["10.0.0.1"], ...answers]) {
    now = name.dueAt;
    const found = addresses.map((address) => ({ address, ttlMs: TTL_MS }));
    name.onAnswer(found, now);
  }
  return name.standingOf("10.0.0.1", now);
}

it.each([
  ["gains an address", [["10.0.0.2", "10.0.0.1"]], "current"],
  ["has changed once", [["10.0.0.2"]], "outdated"],
  ["has settled elsewhere", [["10.0.0.2"], ["10.0.0.2"]], "moved"],
  ["is gone", [[], []], "moved"],
  ["has come back", [["10.0.0.2"], ["10.0.0.2"], ["10.0.0.1"]], "current"],
  ["changes with every answer", [["10.0.0.2"], ["10.0.0.3"], ["10.0.0.4"]], "outdated"],
  ["is answered for the other family only", [["fd00::1"], ["fd00::1"]], "outdated"],
])("judges the former address of a name that %s", (_, answers, standing) => {
  expect(standingAfter(...answers)).toBe(standing);
});

it("keeps an address for its time to live, whatever other lookups find meanwhile", () => {
  const name = new FollowedName();
  name.onAnswer([{ address: "10.0.0.1", ttlMs: TTL_MS }], 0);
  for (const now of [5_000, 9_000]) name.onAnswer([{ address: "10.0.0.2", ttlMs: TTL_MS }], now);
  expect([9_999, 10_000].map((now) => name.standingOf("10.0.0.1", now))).toEqual([
    "current",
    "outdated",
  ]);
});
