import { describe, expect, it } from "vitest";
import { Callers, shortCaller } from "../../../core/trust/callers.ts";
import { type CertificateFields, issueCertificate } from "../../../core/trust/certificate.ts";
import type { NodeId } from "../../../core/types.ts";

const id = (letter: string) => `12D3KooW${letter.repeat(44)}` as NodeId;
const PEER = id("P");
const authority = { id: id("A"), sign: () => new Uint8Array(64) };

function certificate(rights: Partial<CertificateFields>): Uint8Array {
  const node = { trustDomain: "example.org", peer: PEER, name: "web-1", zone: "", region: "" };
  const rest = { services: ["shop/*"], notBefore: 0, notAfter: 1, serial: "0a" };
  return issueCertificate({ ...node, ...rest, ...rights }, authority);
}

describe("the caller of a request", () => {
  it("is the workload that its agent names, if the agent's certificate permits it", () => {
    const claims: string[] = [];
    let shown: Uint8Array | undefined = certificate({});
    const callers = new Callers(
      () => shown,
      (peer, workload) => claims.push(`${peer === PEER} ${workload}`),
    );
    const identify = (workload: string) => callers.identify(PEER, workload);
    expect(identify("")).toBe("spiffe://example.org/node/web-1");
    expect(identify("shop/orders")).toBe("spiffe://example.org/ns/shop/sa/orders");
    expect(identify("billing/reports")).toBe("spiffe://example.org/node/web-1");
    expect(identify("billing/reports")).toBe("spiffe://example.org/node/web-1");
    expect(claims).toEqual(["true billing/reports"]);
    shown = certificate({ workloads: ["billing/*"] });
    expect(identify("billing/reports")).toBe("spiffe://example.org/ns/billing/sa/reports");
    expect(identify("shop/orders")).toBe("spiffe://example.org/node/web-1");
    shown = undefined;
    expect(identify("billing/reports")).toBe("");
  });

  it("cannot add fields to a request by what it is called", () => {
    const callers = new Callers(
      () => certificate({ services: ["*/*"] }),
      () => {},
    );
    for (const name of ["a/b\r\nx: y", "a", "a/b/c", "A/b", "a/", "node:x"]) {
      expect(callers.identify(PEER, name)).toBe("spiffe://example.org/node/web-1");
    }
  });

  it("has a short form for display and policies", () => {
    expect(shortCaller("spiffe://example.org/ns/shop/sa/orders")).toBe("shop/orders");
    expect(shortCaller("spiffe://example.org/node/web-1")).toBe("node:web-1");
    expect(shortCaller("")).toBe("");
  });
});

it("an agent speaks only for the Gateways that its certificate permits", () => {
  const bytes = certificate({ gateways: ["infra/edge"] });
  const callers = new Callers(
    (peer) => (peer === PEER ? bytes : undefined),
    () => {},
  );
  expect(callers.servesGateway(PEER, "infra/edge")).toBe(true);
  for (const other of ["infra/other", "shop/edge", "infra", "*/*"]) {
    expect(callers.servesGateway(PEER, other)).toBe(false);
  }
  expect(callers.servesGateway(id("Q"), "infra/edge")).toBe(false);
});
