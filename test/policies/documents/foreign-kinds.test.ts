import { describe, expect, it } from "vitest";
import { classifyForeign } from "../../../policies/documents/foreign-kinds.ts";

describe("objects of other systems", () => {
  it.each([
    ["security.istio.io/v1", "AuthorizationPolicy", "an AccessPolicy"],
    ["networking.istio.io/v1", "VirtualService", "an HTTPRoute"],
    ["networking.istio.io/v1", "DestinationRule", "a ServicePolicy"],
    ["networking.istio.io/v1", "Gateway", "a Gateway of gateway.networking.k8s.io"],
    ["policy.linkerd.io/v1beta3", "Server", "an AccessPolicy"],
    ["policy.linkerd.io/v1alpha1", "HTTPLocalRateLimitPolicy", "a RateLimit"],
    ["linkerd.io/v1alpha2", "ServiceProfile", "an HTTPRoute"],
    ["networking.k8s.io/v1", "NetworkPolicy", "an AccessPolicy"],
    ["networking.k8s.io/v1", "Ingress", "a Gateway"],
  ])("are refused if they are policies: %s %s", (apiVersion, kind, instead) => {
    const message = expect.stringContaining(`instead use ${instead}`);
    expect(classifyForeign({ apiVersion, kind }, () => false)).toEqual({
      action: "refuse",
      message,
      kind,
    });
  });
});

it("refuses an annotation with which Linkerd closes a namespace or a workload", () => {
  const metadata = { annotations: { "config.linkerd.io/default-inbound-policy": "deny" } };
  const objects = [
    { apiVersion: "v1", kind: "Namespace", metadata },
    { apiVersion: "apps/v1", kind: "Deployment", spec: { template: { metadata } } },
  ];
  expect(objects.map((object) => classifyForeign(object, () => false)?.action)).toEqual([
    "refuse",
    "refuse",
  ]);
});
