/** What every entry of the table of kinds promises. A new kind is tested without being named here. */
import { describe, expect, it } from "vitest";
import { isClosed, isGuarded } from "../../agent/capture/guarded.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { WallMillis } from "../../core/types.ts";
import { OWN_GROUP } from "../../policies/documents/kind-schema.ts";
import { ANNOUNCED_KINDS, KINDS } from "../../policies/kinds.ts";
import { storedFormatOf } from "../../policies/stored-format.ts";

/** Independent of the table: own kinds that are known to admit every caller. */
const ADMIT_ALL = ["ServicePolicy", "RateLimit", "DataPolicy", "Fault"];
const OWN = KINDS.filter(({ schema }) => schema.group === OWN_GROUP).map(
  ({ schema }) => schema.kind,
);

function policy(kind: string, spec: object): PolicyDocument {
  const at = 0 as WallMillis;
  const key = { group: OWN_GROUP, kind, namespace: "shop", name: "p" };
  return { ...key, generation: 1, createdAt: at, acceptedAt: at, object: { kind, spec } };
}

describe.each(OWN)("%s", (kind) => {
  const refusesCallers = !ADMIT_ALL.includes(kind);

  it(refusesCallers ? "closes the ports of its targets" : "closes no port", () => {
    const targeted = [policy(kind, { targetRefs: [{ name: "orders" }] })];
    expect(isGuarded(targeted, "shop/orders")).toBe(refusesCallers);
    expect(isGuarded(targeted, "shop/web")).toBe(false);
    expect(isClosed([policy(kind, {})], "shop")).toBe(refusesCallers);
  });
});

it.each(ANNOUNCED_KINDS)("keeps a release that would ignore a %s from starting", (kind) => {
  expect(storedFormatOf([policy(kind, {})]).format).toBeGreaterThan(1);
});

it("announces the kinds that earlier releases look for, and none that all enforce", () => {
  expect(ANNOUNCED_KINDS).toContain("DataPolicy");
  expect(ANNOUNCED_KINDS).not.toContain("AccessPolicy");
});
