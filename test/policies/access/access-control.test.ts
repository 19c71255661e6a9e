import { describe, expect, it } from "vitest";
import type { ArrivedHead } from "../../../core/inbound/inbound-policy.ts";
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
