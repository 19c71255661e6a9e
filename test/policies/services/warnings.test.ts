import { describe, expect, it } from "vitest";
import { serviceWarnings } from "../../../policies/services/warnings.ts";
import { route, to } from "../routes/fixture.ts";

function policy(kind: string, targets: readonly string[] | undefined, spec: object) {
  const targetRefs = targets?.map((name) => ({ name }));
  const object = { apiVersion: "grapevine.dev/v1", kind, spec: { targetRefs, ...spec } };
  return { ...route([]), group: "grapevine.dev", kind, name: `of-${targets}`, object };
}

const WEB = { allow: [{ from: ["shop/web"] }] };
const ofParent = policy("AccessPolicy", ["orders"], WEB);

describe("a route whose backend can be called directly", () => {
  it.each([
    ["nothing protects the parent", [], 0],
    ["only the parent has an AccessPolicy", [ofParent], 1],
    [
      "only the parent has a limit",
      [policy("RateLimit", ["orders"], { limit: { requests: 1 } })],
      1,
    ],
    [
      "the backend admits more",
      [ofParent, policy("AccessPolicy", ["v2"], { allow: [{ from: ["*"] }] })],
      1,
    ],
    ["the backend has the same rules", [ofParent, policy("AccessPolicy", ["v2"], WEB)], 0],
    ["one policy targets both", [policy("AccessPolicy", ["orders", "v2"], WEB)], 0],
    ["the policy covers the namespace", [policy("AccessPolicy", undefined, WEB)], 0],
    ["the policy is a dry run", [policy("AccessPolicy", ["orders"], { dryRun: true })], 0],
  ])("is judged where %s", (_case, policies, count) => {
    const warnings = serviceWarnings(route([to("v2")]), policies, () => undefined);
    expect(warnings.map(({ reason }) => reason)).toEqual(Array(count).fill("BackendLessProtected"));
  });
});

it.each([
  ["HTTPRoute", ["ParentIsTcp"]],
  ["TCPRoute", []],
])("judges a %s whose parent is registered as tcp", (kind, reasons) => {
  const parent = { protocol: "tcp", instances: [{ tags: {} }] } as never;
  const warnings = serviceWarnings(route([to("v2")], { kind }), [], () => parent);
  expect(warnings.map(({ reason }) => reason)).toEqual(reasons);
});

it("warns of a tcp backend for a parent that takes requests", () => {
  const find = (key: string) =>
    ({ protocol: key === "shop/v2" ? "tcp" : "http", instances: [{ tags: {} }] }) as never;
  const warnings = serviceWarnings(route([to("v2")], { kind: "TCPRoute" }), [], find);
  expect(warnings.map(({ reason }) => reason)).toEqual(["UnsupportedProtocol"]);
});

it("names the instances of a Fault that neither its target nor a backend has", () => {
  const find = (key: string) =>
    ({ instances: [{ id: key === "shop/v2" ? "new" : "old", tags: { pod: "db-1" } }] }) as never;
  const fault = policy("Fault", ["orders"], { instances: ["old", "new", "db-1", "typo"] });
  const [warning] = serviceWarnings(fault, [route([to("v2")])], find);
  expect(warning?.message).toMatch(/no instance typo;/);
});

it("warns of a Fault with headers for a service that has none", () => {
  const fault = policy("Fault", ["orders"], { headers: [{ name: "x-user", value: "t" }] });
  const reasons = (protocol: string) =>
    serviceWarnings(fault, [], () => ({ instances: [{ protocol }] }) as never).map(
      ({ reason }) => reason,
    );
  expect([reasons("tcp"), reasons("http")]).toEqual([["TargetIsTcp"], []]);
});

it.each([
  ["10.0.0.1:80", 0],
  ["10.0.0.2:80", 1],
])("knows whether the parent's AccessPolicy covers a backend's pod at %s", (own, count) => {
  const find = (key: string) => {
    const address = key === "shop/v2" ? own : "10.0.0.1:80";
    return {
      instances: [{ agent: "a", address, tags: { "grapevine.dev/cluster": "k8s" } }],
    } as never;
  };
  expect(serviceWarnings(route([to("v2")]), [ofParent], find)).toHaveLength(count);
});
