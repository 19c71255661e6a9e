/** Policy objects in the namespace shop. */
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../integration/example-certificate.ts";

const GATEWAY_API = "gateway.networking.k8s.io/v1";

function object(apiVersion: string, kind: string, name: string, fields: object) {
  return { apiVersion, kind, metadata: { name, namespace: "shop" }, ...fields };
}

export function core(kind: string, name: string, fields: object) {
  return object("v1", kind, name, fields);
}

/** An object of Grapevine's own kinds, named after its first target. */
export function policy(kind: string, targets: readonly [string, ...string[]], spec: object) {
  const targetRefs = targets.map((name) => ({ name }));
  return object("grapevine.dev/v1", kind, targets[0], { spec: { targetRefs, ...spec } });
}

export function route(parent: string, backends: readonly string[], rule: object = {}) {
  const parentRefs = [{ group: "", kind: "Service", name: parent }];
  const rules = [{ backendRefs: backends.map((name) => ({ name, port: 80 })), ...rule }];
  return object(GATEWAY_API, "HTTPRoute", parent, { spec: { parentRefs, rules } });
}

const MARK = { responseHeaderModifier: { set: [{ name: "routed", value: "yes" }] } };

/** What every release with policies enforces alike: a split of shop/web, and its protection. */
export const ORDINARY = [
  route("web", ["web", "web-v2"], { filters: [{ type: "ResponseHeaderModifier", ...MARK }] }),
  policy("AccessPolicy", ["web", "web-v2"], {
    deny: [{ paths: ["/admin"] }],
    allow: [{ from: ["*"] }],
  }),
  policy("RateLimit", ["web", "web-v2"], { limit: { requests: 1_000_000, interval: "1s" } }),
];

/** The Secret is stored encrypted for the agents that serve the Gateway. */
export function gateway(port: number) {
  const tls = { certificateRefs: [{ name: "edge" }] };
  const listeners = [{ name: "https", protocol: "HTTPS", port, tls }];
  const addresses = [{ value: "127.0.0.1" }];
  const rules = [{ backendRefs: [{ name: "web", port: 80 }] }];
  const stringData = { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY };
  return [
    object(GATEWAY_API, "Gateway", "edge", {
      spec: { gatewayClassName: "grapevine", addresses, listeners },
    }),
    object(GATEWAY_API, "HTTPRoute", "edge", { spec: { parentRefs: [{ name: "edge" }], rules } }),
    core("Secret", "edge", { type: "kubernetes.io/tls", stringData }),
  ];
}

export function asYaml(objects: readonly object[]): string {
  return objects.map((each) => JSON.stringify(each)).join("\n---\n");
}
