import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  asAsked,
  inMeshZone,
  kubernetesTarget,
  parseKubernetesHost,
} from "../../../core/dns/kubernetes-names.ts";
import type { MeshView } from "../../../core/view.ts";

const NAMES = { domain: "cluster.local", namespace: "shop" };
const offered = { protocol: "http", instances: [{ id: "one", tags: { pod: "db-0" } }] };
const VIEW = {
  services: new Map(["shop/web", "default/web"].map((key) => [key, offered])),
} as unknown as MeshView;

describe("parseKubernetesHost", () => {
  it.each([
    ["web", "shop/web", undefined],
    ["WEB.Bank.", "bank/web", undefined],
    ["web.bank.svc", "bank/web", undefined],
    ["web.bank.svc.cluster.local", "bank/web", undefined],
    ["one.web.bank.svc.cluster.local", "bank/web", "one"],
  ])("reads %s", (host, service, instance) => {
    expect(parseKubernetesHost(host, NAMES)).toEqual({ service, instance });
  });

  it.each([
    "",
    "localhost",
    "10.0.0.1",
    "::1",
    "www.example.com",
    "bank.svc.cluster.local",
    "web.bank.svc.other.local",
    "a_b",
  ])("leaves %j alone", (host) => expect(parseKubernetesHost(host, NAMES)).toBeUndefined());

  it("yields nothing but labels, whatever the host", () => {
    const label = fc.oneof(
      fc.constantFrom("svc", "cluster", "local", "web", ""),
      fc.string({ maxLength: 3 }),
    );
    const property = fc.property(fc.array(label, { maxLength: 7 }), (labels) => {
      const service = parseKubernetesHost(labels.join("."), NAMES)?.service ?? "a/b";
      expect(service).toMatch(/^[a-z0-9-]+\/[a-z0-9-]+$/);
    });
    fc.assert(property, { seed: 32, numRuns: 2_000 });
  });
});

describe("a question", () => {
  it.each([
    ["web", "web.shop.mesh"],
    ["web.dns.podman", "web.shop.mesh"],
    ["web.default.svc.cluster.local.mesh", "web.mesh"],
    ["_http._tcp.web.shop.svc.cluster.local", "_http._tcp.web.shop.mesh"],
    ["one.web.shop.svc", "one.web.shop.mesh"],
    ["web.mesh", "web.mesh"],
    ["two.web.shop.svc", "two.web.shop.svc"],
    ["example.com", "example.com"],
  ])("for %s is one for %s", (name, wanted) => {
    expect(inMeshZone({ name, type: "A" }, NAMES, VIEW)).toEqual({ name: wanted, type: "A" });
    expect(inMeshZone({ name, type: "A" }, undefined, VIEW).name).toBe(name);
  });

  it("is answered under the name that was asked for", () => {
    const record = { name: "web.shop.mesh", type: "A", ttl: 5, data: "127.77.0.1" } as const;
    const response = { code: "NOERROR", answers: [record], authorities: [] } as const;
    expect(asAsked(response, { name: "web", type: "A" }, record).answers).toEqual([
      { ...record, name: "web" },
    ]);
  });
});

it("knows an instance by the name of its pod", () => {
  const find = (pod: string) => kubernetesTarget(`${pod}.web.shop.svc`, NAMES, VIEW)?.instance;
  expect([find("db-0"), find("db-1")]).toEqual(["db-0", undefined]);
});
