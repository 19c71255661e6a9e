import { describe, expect, it } from "vitest";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import type { ServiceKey, WallMillis } from "../../../core/types.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { DeclaredHosts } from "../../../policies/egress/declared-hosts.ts";
import { externalHostStatus } from "../../../policies/egress/status.ts";
import { keyOfObject, problemsOf } from "../../../policies/kinds.ts";

const external = (namespace: string, spec: object, createdAt = 1) =>
  document(createdAt, {
    apiVersion: "gateway.networking.x-k8s.io/v1alpha1",
    kind: "XBackend",
    metadata: { name: "payments", namespace },
    spec: {
      type: "ExternalHostname",
      port: { number: 443 },
      externalHostname: { hostname: "api.example.com" },
      ...spec,
    },
  });

function document(createdAt: number, object: PolicyObject): PolicyDocument {
  const at = createdAt as WallMillis;
  return { ...keyOfObject(object, ""), object, createdAt: at, acceptedAt: at, generation: 1 };
}

const tls = { mode: "ServerOnly" };
const PEM = "-----BEGIN CERTIFICATE-----\nQQ==\n-----END CERTIFICATE-----\n";

describe("a declared host", () => {
  it("is found by its name and port, first in the namespace of the caller", () => {
    const hosts = new DeclaredHosts([external("shop", {}, 2), external("web", {}, 1)]);
    const find = (host: string, port: number, namespace = "other") =>
      hosts.find(host, port, namespace)?.service;
    expect(find("api.example.com", 443)).toBe("web/payments");
    expect(find("API.example.com.", 443, "shop")).toBe("shop/payments");
    expect([find("api.example.com", 8443), find("example.com", 443)]).toEqual([
      undefined,
      undefined,
    ]);
  });

  it("takes plain requests where it encrypts them, and only there", () => {
    const port80 = (spec: object) =>
      new DeclaredHosts([external("shop", spec)]).find("api.example.com", 80, "shop");
    expect(port80({ tls })).toMatchObject({ ports: [80, 443], authority: "api.example.com" });
    expect(port80({})).toBeUndefined();
    expect(port80({ tls, protocol: "TCP" })).toBeUndefined();
  });

  it("is trusted as its declaration says", () => {
    const ref = { group: "", kind: "ConfigMap", name: "ca" };
    const validation = { hostname: "api.example.com", caCertificateRefs: [ref] };
    const declared = external("shop", { tls: { ...tls, validation }, protocol: "GRPC" });
    const map = (data: object) =>
      document(1, {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { name: "ca", namespace: "shop" },
        data,
      });
    const tlsWith = (...maps: readonly PolicyDocument[]) =>
      new DeclaredHosts([declared, ...maps]).get("shop/payments" as ServiceKey)?.tls;
    expect(tlsWith(map({ "ca.crt": PEM }))).toMatchObject({
      authorities: [PEM],
      protocols: ["h2"],
    });
    // No authority is trusted, instead of falling back to the system's.
    expect(tlsWith()?.authorities).toEqual([]);
    const accepted = (...maps: readonly PolicyDocument[]) =>
      JSON.stringify(externalHostStatus(declared, new PolicyIndex(maps)));
    expect(accepted(map({ "ca.crt": PEM }))).toContain('"status":"True"');
    for (const data of [{}, { "ca.crt": "nonsense" }]) {
      expect(accepted(map(data))).toContain("ConfigMap shop/ca has no certificate in ca.crt");
      expect(tlsWith(map(data))?.authorities).toEqual([]);
    }
  });

  it.each([
    [{ type: "EndpointSelector" }, /type: must be ExternalHostname/],
    [{ port: {} }, /port: needs a number/],
    [{ externalHostname: { hostname: "10.0.0.1" } }, /must be a name, not an address/],
    [{ externalHostname: { hostname: "orders.shop.mesh" } }, /belongs to the mesh/],
    [{ protocol: "HTTP2" }, /protocol: needs tls/],
    [{ protocol: "H2C", tls }, /with it, use HTTP2/],
    [{ tls: { mode: "ClientAndServer" } }, /tls: needs a clientCertificateRef/],
    [{ tls: { ...tls, clientCertificateRef: { name: "a" } } }, /needs mode: ClientAndServer/],
  ])("with %j is refused", (spec, message) => {
    const faults = problemsOf(external("shop", spec).object);
    expect(faults.map((each) => `${each.path.join(".")}: ${each.message}`).join()).toMatch(message);
  });
});
