import { expect, it } from "vitest";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { ServiceKey, WallMillis } from "../../../core/types.ts";
import { API_VERSIONS, keyOfObject } from "../../../policies/kinds.ts";
import { checkRequirements, servicesNamedBy } from "../../../policies/requirements/check.ts";
import { problemsOfRequirements, type Requirement } from "../../../policies/requirements/schema.ts";

const DAY_MS = 86_400_000;

function policy(kind: string, name: string, spec: object): PolicyDocument {
  const object = { apiVersion: API_VERSIONS[kind], kind, metadata: { name }, spec };
  const at = 0 as WallMillis;
  return { ...keyOfObject(object, "shop"), object, generation: 1, createdAt: at, acceptedAt: at };
}

const at = (name: string) => ({ targetRefs: [{ name }] });
const FACTS = {
  services: ["shop/orders", "shop/web", "shop/cart", "lab/toy"] as ServiceKey[],
  documents: [
    policy("AccessPolicy", "orders", { ...at("orders"), allow: [{ from: ["shop/web"] }] }),
    policy("AccessPolicy", "web", {
      ...at("web"),
      allow: [{ methods: ["GET"] }, { from: ["*/*"] }],
    }),
    policy("AccessPolicy", "trial", { dryRun: true, allow: [{ from: ["*"] }] }),
    policy("RateLimit", "calm", { ...at("web"), limit: { requests: 5 } }),
    policy("Fault", "drill", { ...at("cart"), expires: "1m", abort: 503 }),
  ],
  mesh: {
    agents: [
      { name: "web-1", lifetimeMs: 30 * DAY_MS, egress: "deny" },
      { name: "web-2", lifetimeMs: 30 * DAY_MS, egress: "" },
      { name: "db-1", lifetimeMs: 90 * DAY_MS, egress: "allow" },
    ],
    revokedSigners: [],
  },
};

it.each<[Requirement, string]>([
  [
    { rule: "access-enforced" },
    "violated: lab/toy has no AccessPolicy; shop/cart has only a dry run",
  ],
  [{ rule: "access-enforced", services: ["shop/*"], except: ["shop/cart"] }, "met: "],
  [
    { rule: "access-enforced", services: ["bank/vault"] },
    "violated: bank/vault has no AccessPolicy",
  ],
  [{ rule: "access-enforced", services: ["shpo/*"] }, "empty: "],
  [
    { rule: "callers-named" },
    "violated: AccessPolicy shop/web, allow 1 does not name its callers; AccessPolicy shop/web, allow 2 does not name its callers",
  ],
  [{ rule: "callers-named", except: ["shop/web"] }, "met: "],
  [
    { rule: "rate-limited", services: ["*/web", "*/cart"] },
    "violated: shop/cart has no enforced RateLimit",
  ],
  [
    { rule: "no-faults", services: ["shop/*"] },
    "violated: Fault shop/drill injects errors or delays",
  ],
  [{ rule: "no-faults", services: ["lab/*"] }, "met: "],
  [{ rule: "certificate-lifetime", max: "30d" }, "violated: that of db-1 lives 90d"],
  [{ rule: "certificate-lifetime", max: "720h", agents: ["web-*"] }, "met: "],
  [{ rule: "egress-denied" }, "violated: db-1 allows it"],
  [{ rule: "egress-denied", except: ["db-*"] }, "unknown: web-2 has not answered"],
  [{ rule: "no-revoked-signers" }, "met: "],
])("judges %j as %s", (requirement, expected) => {
  expect(problemsOfRequirements({ version: 1, rules: [requirement] })).toEqual([]);
  const [result] = checkRequirements([requirement], FACTS);
  expect(`${result?.status}: ${result?.details.join("; ")}`).toBe(expected);
});

it("finds an open rule in a policy for a whole namespace", () => {
  const documents = [policy("AccessPolicy", "all", { allow: [{ from: ["*"] }] })];
  const requirement = { rule: "callers-named", services: ["sh*/orders"] } as const;
  expect(checkRequirements([requirement], { ...FACTS, documents })[0]?.status).toBe("violated");
});

it("takes the services from files, and skips what files cannot tell", () => {
  const documents = [
    ...FACTS.documents,
    policy("Service", "orders-v2", { selector: { app: "orders" } }),
  ];
  const services = servicesNamedBy(documents);
  expect(services).toEqual(["shop/orders", "shop/web", "shop/cart"]);
  const [result] = checkRequirements([{ rule: "egress-denied" }], {
    documents,
    services,
    mesh: undefined,
  });
  expect(result?.status).toBe("skipped");
});

it.each([
  [{ rule: "egress-denyed" }, "must be access-enforced"],
  [{ rule: "egress-denied", services: ["shop/*"] }, "unknown field"],
  [{ rule: "access-enforced", services: null }, "has no value"],
  [{ rule: "access-enforced", services: [] }, "must have 1 to"],
  [{ rule: "access-enforced", services: ["shop"] }, "must be a service such as"],
  [{ rule: "certificate-lifetime" }, "max is missing"],
  [{ rule: "certificate-lifetime", max: "30 days" }, "must be a duration"],
  ["egress-denied", "must be an object"],
])("refuses %j", (rule, message) => {
  const problems = problemsOfRequirements({ version: 1, rules: [rule] });
  expect(problems.map((problem) => problem.message)).toEqual([expect.stringContaining(message)]);
});
