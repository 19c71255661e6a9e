/** Policies of every common kind, in any number. */
import type { PolicyObject } from "../../core/policy.ts";

const GATEWAY_API = "gateway.networking.k8s.io/v1";
const GRAPEVINE = "grapevine.dev/v1";

function object(apiVersion: string, kind: string, name: string, spec: object): PolicyObject {
  return { apiVersion, kind, metadata: { name, namespace: "default" }, spec } as PolicyObject;
}

function route(at: number, parent: object, more: object = {}): PolicyObject {
  const matches = [{ path: { type: "PathPrefix", value: `/p${at}` } }];
  const rules = [{ matches, backendRefs: [{ name: `b${at}`, port: 80 }] }];
  return object(GATEWAY_API, "HTTPRoute", `r${at}`, { parentRefs: [parent], rules, ...more });
}

const service = (name: string) => ({ group: "", kind: "Service", name });

function attached(kind: string, at: number, spec: object): PolicyObject {
  const targetRefs = [{ kind: "Service", name: `s${at}` }];
  return object(GRAPEVINE, kind, `p${at}`, { targetRefs, ...spec });
}

const GATEWAY = object(GATEWAY_API, "Gateway", "edge", {
  gatewayClassName: "grapevine",
  listeners: [{ name: "http", protocol: "HTTP", port: 18_080 }],
});

const KINDS = {
  routes: (at: number) => route(at, service(`s${at}`)),
  services: (at: number) =>
    object("v1", "Service", `s${at}`, { selector: { app: `b${at}` }, ports: [{ port: 80 }] }),
  settings: (at: number) => attached("ServicePolicy", at, { slowStart: "10s" }),
  access: (at: number) => attached("AccessPolicy", at, { allow: [{ from: ["default/web"] }] }),
  limits: (at: number) => attached("RateLimit", at, { limit: { requests: 100 } }),
} as const;
const MAKERS = Object.values(KINDS);

/** Each gives the object with that number. */
export const SHAPES: Readonly<Record<string, (at: number) => PolicyObject>> = {
  ...KINDS,
  "one-service": (at) => route(at, service("all")),
  gateway: (at) =>
    at === 0 ? GATEWAY : route(at, { name: "edge" }, { hostnames: [`h${at}.example.test`] }),
  mixed: (at) => (MAKERS[at % MAKERS.length] ?? KINDS.routes)(Math.floor(at / MAKERS.length)),
};
