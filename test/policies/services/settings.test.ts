import { describe, expect, it } from "vitest";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import { SERVICE_DEFAULTS } from "../../../core/router/service-settings.ts";
import type { ServiceKey, WallMillis } from "../../../core/types.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { SettingsTable } from "../../../policies/services/settings.ts";
import { attachedStatus } from "../../../policies/services/status.ts";

const ORDERS = "shop/orders" as ServiceKey;
const targetRefs = [{ name: "orders" }];

function policy(spec: object, name = "orders", createdAt = 1): PolicyDocument {
  const metadata = { name, namespace: "shop" };
  const object = { apiVersion: "grapevine.dev/v1", kind: "ServicePolicy", metadata, spec };
  const times = { createdAt: createdAt as WallMillis, acceptedAt: createdAt as WallMillis };
  const key = { group: "grapevine.dev", kind: "ServicePolicy", namespace: "shop", name };
  return { ...key, ...times, generation: 1, object: object as PolicyObject };
}

const faults = (spec: object) =>
  problemsOf(policy(spec).object).map(({ path, message }) => `${path.join(".")}: ${message}`);

const request = (target: string, headers: Record<string, string> = {}) => ({
  method: "GET",
  target,
  authority: "orders.shop.mesh",
  port: 80,
  scheme: "http" as const,
  fields: Object.entries(headers).flat(),
});

describe("a ServicePolicy", () => {
  it.each([
    [{}, /targetRefs is missing/],
    [{ targetRefs, balancing: "Hash" }, /hashKey is missing/],
    [{ targetRefs, hashKey: { header: "x" } }, /hashKey: is only used with balancing: Hash/],
    [
      { targetRefs, balancing: "Hash", hashKey: { header: "x", query: "y" } },
      /hashKey: needs one of header, cookie, query, source, not several/,
    ],
    [{ targetRefs, admission: { mode: "On" } }, /admission.mode: must be Auto, Observe or Off/],
    [{ targetRefs, admission: { maxConcurrent: 0 } }, /must be from 1 to 8000/],
    [{ targetRefs, slowstart: "1s" }, /slowstart: unknown field/],
    [{ targetRefs: [{ name: "orders", kind: "Gateway" }] }, /kind: must be Service/],
  ])("with %j is refused", (spec, message) => {
    expect(faults(spec)).toEqual([expect.stringMatching(message)]);
  });

  it("changes what it names and leaves the other defaults", () => {
    const spec = { targetRefs, ejection: "Off", retryBudget: { percent: 5 } };
    expect(faults(spec)).toEqual([]);
    const table = new SettingsTable([policy(spec)]);
    const source = "ServicePolicy shop/orders";
    const changed = { source, ejects: false, retryShare: 0.05 };
    expect(table.find(ORDERS)).toEqual({ ...SERVICE_DEFAULTS, ...changed });
    expect(table.find("shop/carts" as ServiceKey)).toBe(SERVICE_DEFAULTS);
  });

  it.each([
    [{ header: "X-User" }, "ann"],
    [{ cookie: "sid" }, "7"],
    [{ query: "user" }, "bob"],
    [{ source: "Address" }, "10.0.0.9"],
  ])("reads the key %j", (hashKey, key) => {
    const table = new SettingsTable([policy({ targetRefs, balancing: "Hash", hashKey })]);
    const { keyOf } = table.find(ORDERS);
    const asked = request("/?user=bob", { "x-user": "ann", cookie: "a=1; sid=7" });
    expect(keyOf?.(asked, "10.0.0.9:4711")).toBe(key);
    if (!("source" in hashKey)) expect(keyOf?.(request("/"), "")).toBe(undefined);
  });

  it("yields to an older one for the same service, and says so", () => {
    const [older, newer] = [policy({ targetRefs, hedging: "Off" }, "z", 1), policy({ targetRefs })];
    const documents = [policy({ targetRefs }, "a", 2), older];
    expect(new SettingsTable(documents).find(ORDERS).hedges).toBe(false);
    const reasonOf = (document: PolicyDocument, isKnown = true) => {
      const status = attachedStatus(document, documents, () => isKnown);
      return /"reason":"(\w+)"/.exec(JSON.stringify(status))?.[1];
    };
    expect(reasonOf(documents[0] ?? newer)).toBe("Conflicted");
    expect(reasonOf(older)).toBe("Accepted");
    expect(reasonOf(older, false)).toBe("TargetNotFound");
  });

  it("keeps its settings while others change", () => {
    const document = policy({ targetRefs });
    const before = new SettingsTable([document]);
    const after = new SettingsTable(
      [document, policy({ targetRefs: [{ name: "b" }] }, "b")],
      before,
    );
    expect(after.find(ORDERS)).toBe(before.find(ORDERS));
  });
});
