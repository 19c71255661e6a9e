import { describe, expect, it } from "vitest";
import type { ArrivedHead } from "../../../core/inbound/inbound-policy.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import { AccessControl } from "../../../policies/access/access-control.ts";
import { accessPolicy } from "./fixture.ts";

const ORDERS = "shop/orders" as ServiceKey;
const GET: ArrivedHead = { kind: "http", method: "GET", path: "/v1?key=1", field: () => undefined };
const TCP: ArrivedHead = { kind: "tcp", method: "", path: "", field: () => undefined };
const RESET: ArrivedHead = { kind: "actor", method: "reset", path: "", field: () => undefined };

describe("the access control of an agent", () => {
  const reports: string[] = [];
  const control = new AccessControl(({ caller, what, verdict, isDryRun }) =>
    reports.push(`${isDryRun} ${what()} from ${caller}: ${verdict.isAdmitted}`),
  );
  const ask = (head: ArrivedHead, account: string) => {
    reports.length = 0;
    const caller = account === "" ? "" : `spiffe://example.org/ns/shop/sa/${account}`;
    const place = { service: ORDERS, instance: "a", port: 80, peer: "n" as NodeId };
    return control.check({ ...place, caller, head })?.message;
  };

  it("names the caller and its request in refusals, but not the query", () => {
    expect(control.selects(ORDERS)).toBe(false);
    control.compile([accessPolicy({ allow: [{ from: ["shop/web"] }] })]);
    expect(control.selects(ORDERS)).toBe(true);
    expect(ask(GET, "web")).toBeUndefined();
    expect(ask(GET, "job")).toBe("shop/orders does not admit GET /v1 from shop/job");
    expect(reports).toEqual(["false GET /v1 from shop/job: false"]);
    expect(ask(TCP, "job")).toBe("shop/orders does not admit a connection from shop/job");
    expect(ask(RESET, "")).toBe("shop/orders does not admit calls of reset from an unknown caller");
  });

  it("remembers the callers that it admits, so that those refused are never suggested", () => {
    expect(control.seen.of("shop")).toEqual([{ service: ORDERS, caller: "shop/web" }]);
  });

  it("reports what a dry run would refuse, and admits it", () => {
    control.compile([accessPolicy({ dryRun: true })]);
    expect(ask(GET, "job")).toBeUndefined();
    expect(reports).toEqual(["true GET /v1 from shop/job: false"]);
    control.compile([]);
    expect(control.selects(ORDERS)).toBe(false);
  });
});

describe("Services that lead to one port of a pod", () => {
  const instances = {
    "shop/orders/a": { 80: 8080 },
    "shop/admin/a": { 80: 8080 },
    "shop/v1/a": { 81: 8080, 90: 9090 },
    "shop/grapevine-pods/a": { 8080: 8080, 9100: 9100 },
  };
  const only = (name: string, from: string, more = {}) =>
    accessPolicy({ targetRefs: [{ name }], allow: [{ from: [`shop/${from}`] }], ...more }, name);
  const reports: string[] = [];
  const admitted = (policies: PolicyDocument[], name = "v1", port = 81) => {
    const control = new AccessControl(({ service, verdict }) =>
      reports.push(`${service} ${verdict.isAdmitted}`),
    );
    reports.length = 0;
    control.setPods([{ instances } as never]);
    control.compile(policies);
    const service = `shop/${name}` as ServiceKey;
    return ["web", "ops", "job"].filter((account) => {
      const caller = `spiffe://example.org/ns/shop/sa/${account}`;
      const request = { service, instance: "a", port, peer: "n" as NodeId, caller, head: TCP };
      const refusal = control.selects(service) ? control.check(request) : undefined;
      expect(control.reconsider(request)?.message).toBe(refusal?.message);
      return refusal === undefined;
    });
  };

  it("admit no more through one without a policy than through the others", () => {
    expect(admitted([only("orders", "web")])).toEqual(["web"]);
    expect(admitted([only("orders", "web"), only("admin", "ops")])).toEqual(["web", "ops"]);
    expect(admitted([only("orders", "web"), only("v1", "job", { dryRun: true })])).toEqual(["web"]);
  });

  it("follow their own policy if they have one, and leave other ports open", () => {
    expect(admitted([only("orders", "web"), only("v1", "job")])).toEqual(["job"]);
    expect(admitted([only("orders", "web")], "v1", 90)).toHaveLength(3);
  });

  it("judge a call to the pod's address, and the namespace judges one to any other port", () => {
    const policies = [only("orders", "web"), accessPolicy({ allow: [{ from: ["shop/ops"] }] })];
    expect(admitted(policies, "grapevine-pods", 8080)).toEqual(["web", "ops"]);
    expect(admitted(policies, "grapevine-pods", 9100)).toEqual(["ops"]);
  });

  it.each([{ targetRefs: [{ name: "orders" }] }, {}])(
    "are no way around a denied port of a Service, nor is the pod's address: %j",
    (targets) => {
      const rules = { allow: [{ from: ["*"] }], deny: [{ from: ["shop/job"], ports: [80] }] };
      const policies = [accessPolicy({ ...targets, ...rules })];
      expect(admitted(policies, "v1", 81)).toEqual(["web", "ops"]);
      expect(admitted(policies, "grapevine-pods", 8080)).toEqual(["web", "ops"]);
      expect(admitted(policies, "v1", 90)).toHaveLength(3);
    },
  );

  it("admit by the pod's port, and deny by that or the Service's", () => {
    const counts = (spec: object) =>
      [81, 90].map((port) => admitted([accessPolicy(spec)], "v1", port).length);
    const allow = [{ from: ["*"] }];
    expect([9090, 90].map((port) => counts({ allow: [{ ports: [port] }] }))).toEqual([
      [0, 3],
      [0, 0],
    ]);
    expect([9090, 90].map((port) => counts({ allow, deny: [{ ports: [port] }] }))).toEqual([
      [3, 0],
      [3, 0],
    ]);
  });

  it("count for a dry run", () => {
    expect(admitted([only("orders", "web", { dryRun: true })])).toHaveLength(3);
    expect(reports).toEqual(["shop/orders true", "shop/orders false", "shop/orders false"]);
  });
});
