import { expect, it } from "vitest";
import type { ServiceKey } from "../../../core/types.ts";
import { SeenCallers } from "../../../policies/access/seen-callers.ts";
import { suggestPolicies } from "../../../policies/access/suggestion.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { judgeSupposed } from "../../../policies/supposed-call.ts";

it("suggested policies admit exactly the callers seen", () => {
  const seen = new SeenCallers();
  const callers = Array.from({ length: 100 }, (_, at) => `shop/job-${at}`);
  for (const caller of [...callers, ...callers]) seen.note("shop/orders" as ServiceKey, caller);
  seen.note("shop/cart" as ServiceKey, "node:web-1");
  seen.note("billing/reports" as ServiceKey, "shop/orders");
  const policies = suggestPolicies(seen.of("shop"));
  expect(policies.map(({ metadata }) => metadata)).toEqual([
    { namespace: "shop", name: "cart" },
    { namespace: "shop", name: "orders" },
  ]);
  expect(policies.flatMap(problemsOf)).toEqual([]);
  const isAdmitted = (from: string, service: string) =>
    judgeSupposed(policies, { from, service, method: "GET", target: "/" }).isAdmitted;
  expect(callers.every((caller) => isAdmitted(caller, "shop/orders"))).toBe(true);
  expect([isAdmitted("node:web-1", "shop/cart"), isAdmitted("node:web-1", "shop/orders")]).toEqual([
    true,
    false,
  ]);
});

it("a supposed call is judged with and without the dry runs", () => {
  const policy = (name: string, spec: object) => {
    const metadata = { name, namespace: "shop" };
    return { apiVersion: "grapevine.dev/v1", kind: "AccessPolicy", metadata, spec };
  };
  const call = { from: "shop/web", service: "shop/db", method: "", target: "" };
  expect(judgeSupposed([], call)).toEqual({
    isAdmitted: true,
    rule: "no AccessPolicy is enforced for shop/db",
    dryRun: null,
  });
  const trial = policy("closed", { dryRun: true });
  expect(judgeSupposed([trial], call)).toMatchObject({
    isAdmitted: true,
    dryRun: "refused: no rule admits it",
  });
  expect(judgeSupposed([trial, policy("closed", {})], call)).toMatchObject({ isAdmitted: false });
});
