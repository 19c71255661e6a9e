import { describe, expect, it } from "vitest";
import { classifyForeign } from "../../../policies/documents/foreign-kinds.ts";
import { API_VERSIONS } from "../../../policies/kinds.ts";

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
    expect(classifyForeign({ apiVersion, kind }, API_VERSIONS)).toEqual({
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
  expect(objects.map((object) => classifyForeign(object, API_VERSIONS)?.action)).toEqual([
    "refuse",
    "refuse",
  ]);
});

it.each([
  ["cloud.google.com/v1", "BackendConfig", { iap: { enabled: true } }, "refuse"],
  ["cloud.google.com/v1", "BackendConfig", { securityPolicy: { name: "armor" } }, "refuse"],
  ["cloud.google.com/v1", "BackendConfig", { iap: { enabled: false }, timeoutSec: 9 }, "skip"],
  ["networking.gke.io/v1beta1", "FrontendConfig", { redirectToHttps: { enabled: true } }, "refuse"],
  ["networking.gke.io/v1", "ManagedCertificate", { domains: ["example.org"] }, "skip"],
  ["networking.gke.io/v1alpha1", "FQDNNetworkPolicy", {}, "refuse"],
  [
    "gateway.k8s.aws/v1beta1",
    "LoadBalancerConfiguration",
    { sourceRanges: ["10.0.0.0/8"] },
    "refuse",
  ],
  ["gateway.k8s.aws/v1beta1", "LoadBalancerConfiguration", { scheme: "internal" }, "refuse"],
  ["gateway.k8s.aws/v1beta1", "LoadBalancerConfiguration", { scheme: "internet-facing" }, "skip"],
  [
    "gateway.k8s.aws/v1beta1",
    "ListenerRuleConfiguration",
    { actions: [{ authenticateOIDCConfig: {} }] },
    "refuse",
  ],
  ["elbv2.k8s.aws/v1beta1", "IngressClassParams", { inboundCIDRs: ["10.0.0.0/8"] }, "refuse"],
  ["vpcresources.k8s.aws/v1beta1", "SecurityGroupPolicy", {}, "refuse"],
  ["alb.networking.azure.io/v1", "IngressExtension", { backendSettings: [] }, "skip"],
  ["appmesh.k8s.aws/v1beta2", "VirtualNode", {}, "refuse"],
  ["crd.antrea.io/v1beta1", "ClusterNetworkPolicy", {}, "refuse"],
  ["k8s.ovn.org/v1", "EgressFirewall", {}, "refuse"],
  ["route.openshift.io/v1", "Route", {}, "refuse"],
  [
    "compute.cnrm.cloud.google.com/v1beta1",
    "ComputeFirewall",
    { sourceRanges: ["10.0.0.0/8"] },
    "skip",
  ],
])("judges an object without a target: %s %s %j", (apiVersion, kind, spec, action) => {
  expect(classifyForeign({ apiVersion, kind, spec }, API_VERSIONS)).toMatchObject({ action, kind });
});
