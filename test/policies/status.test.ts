import { describe, expect, it } from "vitest";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey, WallMillis } from "../../core/types.ts";
import { PolicyIndex } from "../../policies/documents/policy-index.ts";
import { statusOf } from "../../policies/status.ts";

const PARENT = { group: "", kind: "Service", name: "orders", port: 80 };
const BACKENDS = { backendRefs: [{ name: "orders", port: 80 }] };

function route(spec: object, kind = "HTTPRoute", namespace = "shop"): PolicyDocument {
  const apiVersion = "gateway.networking.k8s.io/v1";
  const metadata = { name: "r", namespace };
  return {
    group: "gateway.networking.k8s.io",
    kind,
    namespace,
    name: "r",
    generation: 3,
    createdAt: 0 as WallMillis,
    acceptedAt: 1_000 as WallMillis,
    object: { apiVersion, kind, metadata, spec: { parentRefs: [PARENT], ...spec } },
  };
}

function conditionsOf(document: PolicyDocument, others: readonly PolicyDocument[] = []) {
  const ports = (service: ServiceKey) => (service === "shop/orders" ? [80] : undefined);
  const all = [document, ...others];
  const facts = { ports, hostsOf: () => ({ addresses: [], unusable: [] }), excludedFrom: () => [] };
  const status = statusOf(document, all, new PolicyIndex(all), facts) as {
    readonly parents: readonly {
      readonly conditions: readonly { type: string; status: string; reason: string }[];
    }[];
  };
  return status.parents.map(({ conditions }) => conditions.map(({ reason }) => reason).join(" "));
}

describe("the status of a route", () => {
  it("has Gateway API's shape", () => {
    const document = route({ rules: [BACKENDS] });
    const facts = {
      ports: () => [80],
      hostsOf: () => ({ addresses: [], unusable: [] }),
      excludedFrom: () => [],
    };
    expect(statusOf(document, [document], new PolicyIndex([document]), facts)).toEqual({
      parents: [
        {
          parentRef: PARENT,
          controllerName: "grapevine.dev/mesh",
          conditions: ["Accepted", "ResolvedRefs"].map((type) => ({
            type,
            status: "True",
            reason: type,
            message: "",
            lastTransitionTime: "1970-01-01T00:00:01Z",
            observedGeneration: 3,
          })),
        },
      ],
    });
  });

  it.each([
    ["Accepted BackendNotFound", { rules: [{ backendRefs: [{ name: "x", port: 80 }] }] }],
    [
      "Accepted InvalidKind",
      { rules: [{ backendRefs: [{ group: "a.b", kind: "Bucket", name: "x" }] }] },
    ],
    ["NoMatchingParent ResolvedRefs", { parentRefs: [{ ...PARENT, port: 81 }] }],
    ["ParentOnlyRouted ResolvedRefs", { parentRefs: [{ ...PARENT, name: "x" }] }],
    ["UnsupportedValue ResolvedRefs", { rules: [{ telepathy: true }] }],
  ])("says %s", (reasons, spec) => {
    expect(conditionsOf(route(spec))).toEqual([reasons]);
  });

  it("has no entry for a parent that is not ours", () => {
    expect(conditionsOf(route({ parentRefs: [{ kind: "Ingress", name: "edge" }] }))).toEqual([]);
  });

  it("says that its Gateway does not exist", () => {
    expect(conditionsOf(route({ parentRefs: [{ name: "edge" }], rules: [BACKENDS] }))).toEqual([
      "NoMatchingParent ResolvedRefs",
    ]);
  });

  it("shows which kind of route has lost against another", () => {
    const grpc = route({}, "GRPCRoute");
    expect(conditionsOf(route({}), [grpc])).toEqual(["Conflicted ResolvedRefs"]);
    expect(conditionsOf(grpc, [route({})])).toEqual(["Accepted ResolvedRefs"]);
    expect(conditionsOf(route({}), [route({}, "GRPCRoute", "web")])).toEqual([
      "Accepted ResolvedRefs",
    ]);
  });
});
