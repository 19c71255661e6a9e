import { expect, it } from "vitest";
import { problemsInStatus } from "../../../agent/policies/status-problems.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { InstanceView } from "../../../core/view.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { CLUSTER_TAG } from "../../../policies/network/contract.ts";
import { ON_UNHEALTHY } from "../../../policies/services/idle-settings.ts";
import { statusOf } from "../../../policies/status.ts";
import { instanceView, memberView, meshView } from "../../agent/views.ts";
import { route } from "../routes/fixture.ts";

const targetRefs = [{ kind: "Service", name: "web" }];
const members = [memberView("new", { kinds: `DataPolicy,${ON_UNHEALTHY}` }), memberView("old", {})];
const web = (agent: string, more: Partial<InstanceView> = {}) =>
  instanceView("web", `on-${agent}`, agent, { ports: [80], address: "127.0.0.1:8080", ...more });

function problemsOf(kind: string, spec: object, instances: readonly InstanceView[]): string {
  const object = { apiVersion: "grapevine.dev/v1", kind, metadata: { name: "p" }, spec };
  const policy: PolicyDocument = {
    ...route([], { namespace: "default" }),
    group: "grapevine.dev",
    kind,
    object,
  };
  const view = meshView({ members, instances });
  const status = statusOf(policy, [policy], new PolicyIndex([policy]), {
    view,
    service: (key) => view.services.get(key),
    ports: () => [80],
    hostsOf: () => ({ addresses: [], unusable: [] }),
    excludedFrom: () => [],
  });
  return problemsInStatus(status).join("\n");
}

it.each([
  [{ targetRefs, deny: [{ ports: [8080] }] }, {}, /^PortNotFound: .*deny 1 .*8080.* are 80$/],
  [{ targetRefs, allow: [{ ports: [80, 81] }] }, {}, /^PortNotFound: .*allow 1 .*port 81,/],
  [{ deny: [{ ports: [8080] }] }, {}, /^PortNotFound/],
  [{ targetRefs, deny: [{ ports: [80] }] }, {}, /^$/],
  [{ targetRefs, deny: [{ ports: [9090] }] }, { tags: { [CLUSTER_TAG]: "a" } }, /^$/],
])("judges the ports in the AccessPolicy %j", (spec, more, expected) => {
  const policy = { allow: [{ from: ["*"] }], ...spec };
  expect(problemsOf("AccessPolicy", policy, [web("new", more)])).toMatch(expected);
});

it.each([
  [{ allow: [{ ports: [80] }] }, /^PortNotFound: .*allow 1 .*port 80 .*container.* 8080$/],
  [{ allow: [{ ports: [8080] }] }, /^$/],
  [{ allow: [{ from: ["*"] }], deny: [{ ports: [80] }] }, /^$/],
])("tells the port of a Service from that of its pods in %j", (spec, expected) => {
  const tags = { [CLUSTER_TAG]: "a" };
  const atPod = instanceView("grapevine-pods", "on-new", "new", { ports: [8080], tags });
  const instances = [web("new", { tags }), atPod];
  expect(problemsOf("AccessPolicy", { targetRefs, ...spec }, instances)).toMatch(expected);
});

it.each([
  ["a check", web("new", { hasCheck: true }), /^$/],
  ["no check", web("new"), /^NoHealthCheck: .*default\/web\/on-new$/],
  ["a pod's readiness", web("new", { tags: { [CLUSTER_TAG]: "a" } }), /^$/],
  ["an earlier release", web("old"), /^UnknownToAgents: .*upgrade them: old$/],
])("judges CloseConnections for an instance with %s", (_, instance, expected) => {
  const spec = { targetRefs, onUnhealthy: "CloseConnections" };
  expect(problemsOf("ServicePolicy", spec, [instance])).toMatch(expected);
  expect(problemsOf("ServicePolicy", { targetRefs, hedging: "Off" }, [instance])).toBe("");
});
