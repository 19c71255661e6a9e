import { describe, expect, it } from "vitest";
import type { WallMillis } from "../../../core/types.ts";
import { endOf, hasEnded, withoutEnded } from "../../../policies/documents/injected-faults.ts";
import { quantity } from "../../../policies/documents/rate-limits.ts";
import { problemsOf } from "../../../policies/kinds.ts";

const policy = (kind: string, spec: object) => ({
  apiVersion: "grapevine.dev/v1",
  kind,
  metadata: { name: "calm", namespace: "shop" },
  spec: { targetRefs: [{ kind: "Service", name: "orders" }], ...spec },
});
const faults = (kind: string, spec: object) =>
  problemsOf(policy(kind, spec)).map(({ path, message }) => `${path.join(".")}: ${message}`);

describe("a RateLimit", () => {
  it.each([
    { limit: { requests: 100, interval: "1s" } },
    { limit: { requests: 100 }, per: { header: "x-tenant" }, dryRun: true },
    { limit: { requests: 5, interval: "1h" }, per: { caller: "Identity" } },
    { limit: { bytes: "10Mi", concurrent: 40 } },
  ])("may say %j", (spec) => {
    expect(faults("RateLimit", spec)).toEqual([]);
  });

  it.each([
    [{}, /spec: limit is missing/],
    [{ limit: { interval: "1s" } }, /limit: needs requests, bytes or concurrent/],
    [{ limit: { requests: 0 } }, /requests: must be/],
    [{ limit: { requests: 1, interval: "0s" } }, /interval: must not be 0/],
    [{ limit: { bytes: "10MB" } }, /bytes: must be a number of bytes such as/],
    [{ limit: { requests: 1 }, per: {} }, /per: needs exactly one of header, caller, source/],
    [{ limit: { concurrent: 1 }, per: { header: "x" } }, /per: needs limit\.requests/],
    [{ limit: { requests: 1, bytes: 9 }, per: { header: "x" } }, /cannot be combined with per/],
  ])("with %j is refused", (spec, message) => {
    expect(faults("RateLimit", spec).join("\n")).toMatch(message);
  });

  it("reads bytes as Kubernetes writes them", () => {
    expect([64, "64", "2k", "512Ki", "1Gi"].map(quantity)).toEqual([64, 64, 2e3, 2 ** 19, 2 ** 30]);
    expect(["-1", "1.5M", "", "1 k"].map(quantity)).toEqual([NaN, NaN, NaN, NaN]);
  });
});

describe("a Fault", () => {
  it.each([
    { expires: "10m", percent: 0.5, delay: "300ms", abort: 503 },
    { expires: "24h", reset: true, instances: ["orders-1"] },
    { expires: "1s", blackhole: true },
  ])("may say %j", (spec) => {
    expect(faults("Fault", spec)).toEqual([]);
  });

  it.each([
    [{ delay: "1s" }, /spec: expires is missing/],
    [{ expires: "25h", reset: true }, /expires: must be 24h at most/],
    [{ expires: "0s", reset: true }, /expires: must not be 0/],
    [{ expires: "1m" }, /needs delay, abort, reset or blackhole/],
    [{ expires: "1m", reset: false }, /reset: must be true/],
    [{ expires: "1m", reset: true, abort: 500 }, /reset: cannot be combined with abort/],
    [{ expires: "1m", percent: 0, reset: true }, /percent: must be a number above 0/],
  ])("with %j is refused", (spec, message) => {
    expect(faults("Fault", spec).join("\n")).toMatch(message);
  });

  it("ends when its time has passed since it was first applied", () => {
    const object = policy("Fault", { expires: "10m", reset: true });
    const version = { kind: "Fault", createdAt: 1_000 as WallMillis, object };
    expect(endOf(version)).toBe(601_000);
    expect(hasEnded(version, 600_999 as WallMillis)).toBe(false);
    expect(withoutEnded([version], 601_000 as WallMillis)).toEqual([{ ...version, object: null }]);
    // The operator's clock is ahead of the agents'.
    expect(endOf({ ...version, createdAt: 9_999_999, acceptedAt: 1_000 })).toBe(601_000);
    expect(endOf({ ...version, kind: "RateLimit" })).toBeUndefined();
  });
});
