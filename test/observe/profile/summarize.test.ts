import { expect, it } from "vitest";
import { decode, encode } from "../../../core/codec.ts";
import { CALL_BYTES_MAX } from "../../../core/link/config.ts";
import type { WallMillis } from "../../../core/types.ts";
import { readProfile } from "../../../observe/profile/contract.ts";
import { decisionRecord } from "../../agent/telemetry/record.ts";
import { profileOf } from "./profile-of.ts";

const traceOf = (number: number) => `${number}`.padStart(32, "a");
const visit = (number: number, atMs: number, ms: number, service = "shop/web") => {
  return { service, instance: "a", trace: traceOf(number), atMs, ms, status: 200 };
};
const call = (number: number, service: string, atMs: number, durationMs: number) => ({
  from: "shop/web",
  record: decisionRecord({
    service,
    durationMs,
    path: "/planted",
    startedWallMs: atMs as WallMillis,
    traceparent: `00-${traceOf(number)}-${"b".repeat(16)}-01`,
  }),
});
const kept = <Item>(items: Item[], isFull = false) => ({ items, isFull });

it("takes the calls of a request from its time, counting those that overlap once", () => {
  const calls = [
    call(1, "shop/a", 1_010, 30),
    call(1, "shop/b", 1_010, 50),
    call(1, "shop/c", 1_070, 20),
  ];
  const profile = profileOf(
    kept([visit(1, 1_000, 100), visit(2, 1_050, 5)]),
    kept(calls),
    2_000,
    2_000,
  );
  expect(profile.services).toMatchObject([
    {
      requests: 2,
      peak: 2,
      ownTimes: [
        { found: 0, us: [30_000] },
        { found: 1, us: [5_000] },
      ],
    },
  ]);
  expect(profile.overlaps.map(({ overlapping }) => overlapping)).toEqual([1, 0, 0]);
  expect(JSON.stringify(profile)).not.toContain("planted");
});

it("covers only the time that a full buffer reaches back", () => {
  const visits = kept([visit(1, 1_000, 10), visit(2, 8_000, 10)]);
  const profile = profileOf(visits, kept([call(3, "shop/a", 6_990, 10)], true), 9_000, 9_000);
  expect(profile).toMatchObject({
    spanMs: 2_000,
    services: [{ requests: 1 }],
    edges: [{ joined: 0 }],
  });
});

it("fits into one answer on a crowded host, and says what it has dropped", () => {
  const name = (at: number) => `shop/service-number-${at % 500}`;
  const visits = Array.from({ length: 8_000 }, (_, at) => visit(at, at, 1 + (at % 997), name(at)));
  const calls = Array.from({ length: 10_000 }, (_, at) => call(at, name(at), at, at % 991));
  const bytes = encode({ ...profileOf(kept(visits), kept(calls), 12_000, 12_000), roundTrips: [] });
  expect(bytes.length).toBeLessThan(CALL_BYTES_MAX);
  expect(readProfile(decode(bytes))?.dropped).toBe(200);
});
