import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { PolicyDocument } from "../../core/policy.ts";
import type { WallMillis } from "../../core/types.ts";
import { API_VERSIONS, keyOfObject } from "../../policies/kinds.ts";
import { FORMAT_MAX, storedFormatOf } from "../../policies/stored-format.ts";

function stored(kind: string, name: string, spec: unknown): PolicyDocument {
  const object = { apiVersion: API_VERSIONS[kind] ?? "v1", kind, metadata: { name }, spec };
  const at = 1 as WallMillis;
  return { ...keyOfObject(object, "shop"), generation: 1, createdAt: at, acceptedAt: at, object };
}

const targets = (...names: string[]) => ({ targetRefs: names.map((name) => ({ name })) });
const access = (spec: object, name = "p") =>
  stored("AccessPolicy", name, { allow: [{ from: ["shop/web"] }], ...spec });
const limit = (spec: object) => stored("RateLimit", "l", { limit: { requests: 1 }, ...spec });
const selecting = (selector: object) => stored("Service", "v2", { selector });
const route = (backend: object, ...filters: object[]) =>
  stored("HTTPRoute", "r", {
    parentRefs: [{ group: "", kind: "Service", name: "orders" }],
    rules: [{ backendRefs: [{ port: 80, ...backend }], filters }],
  });
const CANARY = route({ name: "v2" });
const MIRROR = { type: "RequestMirror", requestMirror: { backendRef: { name: "v2", port: 80 } } };
const REWRITE = {
  type: "URLRewrite",
  urlRewrite: { path: { type: "ReplaceFullPath", replaceFullPath: "/" } },
};

describe("the stored format", () => {
  it.each<[string, PolicyDocument[]]>([
    ["no policies", []],
    ["a route alone", [CANARY]],
    ["policies alone", [access(targets("orders")), limit(targets("orders"))]],
    ["a route to its own parent", [route({ name: "orders" }), access(targets("orders"))]],
    ["a policy that names the backend, too", [CANARY, access(targets("orders", "v2"))]],
    ["the same rules twice", [CANARY, access(targets("orders")), access(targets("v2"), "q")]],
    ["a policy for the namespace", [CANARY, selecting({ version: "v2" }), access({})]],
    ["a dry run", [CANARY, access({ ...targets("orders"), dryRun: true })]],
    [
      "a selector within one policy",
      [selecting({ app: "orders" }), access(targets("orders", "v2"))],
    ],
    ["a denied method of an actor", [access({ deny: [{ methods: ["reset", "DELETE"] }] })]],
  ])("is 1 for %s", (_, documents) => {
    expect(storedFormatOf(documents)).toEqual({ format: 1, reasons: [] });
  });

  it.each<[string, PolicyDocument[]]>([
    ["AccessPolicy shop/p covers the backends", [CANARY, access(targets("orders"))]],
    ["RateLimit shop/l covers the backends", [CANARY, limit(targets("orders"))]],
    ["shop/p covers the backends", [route({ name: "v2", namespace: "lab" }), access({})]],
    ["shop/p covers the backends", [route({ name: "orders" }, MIRROR), access(targets("orders"))]],
    [
      "shop/p covers the backends",
      [route({ name: "v2" }, REWRITE), access({ deny: [{ paths: ["/a"] }] })],
    ],
    ["through a selector", [selecting({ app: "orders" }), access(targets("v2"))]],
    ["through a selector", [selecting({ version: "v2" }), limit(targets("v2"))]],
    ["group: core", [limit({ targetRefs: [{ group: "core", name: "orders" }] })]],
    ["names an Actor", [access({ targetRefs: [{ kind: "Actor", name: "cart" }] })]],
    ["names an Actor", [limit({ targetRefs: [{ kind: "Actor", name: "cart" }] })]],
    ["of a new kind", [stored("BackendTLSPolicy", "p", {})]],
    ["names its port", [stored("XBackend", "x", { port: { name: "https" } })]],
    [
      "has a client certificate",
      [stored("XBackend", "x", { tls: { clientCertificateRef: { name: "a" } } })],
    ],
    ["in lower case", [access({ deny: [{ methods: ["delete"] }] })]],
    ['ends in "/"', [access({ deny: [{ paths: ["/admin/"] }] })]],
  ])("is 2, and says: %s", (reason, documents) => {
    const reasons = [expect.stringContaining(reason)];
    expect(storedFormatOf(documents)).toEqual({ format: 2, reasons });
  });

  it("is 4 only while a ServicePolicy closes connections", () => {
    const formatOf = (onUnhealthy: string) =>
      storedFormatOf([stored("ServicePolicy", "db", { onUnhealthy })]).format;
    expect(["KeepConnections", "CloseConnections"].map(formatOf)).toEqual([1, 4]);
  });

  it("is found for objects of any shape", () => {
    const field = fc.constantFrom("targetRefs", "parentRefs", "rules", "selector", "deny");
    const document = fc
      .tuple(fc.constantFrom(...Object.keys(API_VERSIONS)), fc.dictionary(field, fc.jsonValue()))
      .map(([kind, spec]) => stored(kind, "orders", spec));
    const isKnown = (all: PolicyDocument[]) =>
      storedFormatOf([...all, access({})]).format <= FORMAT_MAX;
    fc.assert(fc.property(fc.array(document), isKnown), { seed: 1 });
  });

  /** Add a kind here only if an agent that ignores it exposes nothing; otherwise to PROTECTIONS. */
  const SAFE_IN_FORMAT_1 = `HTTPRoute GRPCRoute TCPRoute TLSRoute ReferenceGrant Gateway ListenerSet
    GatewayClass XBackend ServicePolicy AccessPolicy RateLimit Fault Service Namespace Secret
    ConfigMap`.split(/\s+/);

  it("is raised by every kind that is not known to be safe in older releases", () => {
    const isFirst = (kind: string) => storedFormatOf([stored(kind, "x", {})]).format === 1;
    expect(Object.keys(API_VERSIONS).filter(isFirst).sort()).toEqual(SAFE_IN_FORMAT_1.toSorted());
  });
});
