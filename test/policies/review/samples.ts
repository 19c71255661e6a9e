/** Objects that together use every field of every kind, and the mesh around them. */
import type { PolicyObject } from "../../../core/policy.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { GROUP } from "../gateways/fixture.ts";
import {
  authority,
  certificate,
  externalHost,
  gateway,
  HTTP,
  HTTPS,
  ON_SERVICE,
  objectOf,
  pem,
  TO_V2,
  withSpec,
} from "./objects.ts";

const core = (kind: string, name: string) => ({ group: "", kind, namespace: "shop", name });
const EDGE = { group: GROUP, kind: "Gateway", namespace: "shop", name: "edge" };
const BACKEND = { ...core("Service", "orders-v2"), port: 80 };
const CLIENTS = { caCertificateRefs: [core("ConfigMap", "clients")] };
const ALTERNATIVE_NAMES = [
  { type: "Hostname", hostname: "b.org" },
  { type: "URI", uri: "spiffe://b.org/web" },
];
const ALL = { namespaces: { from: "All" } };
const OPEN = { allowedRoutes: ALL, tls: { certificateRefs: [core("Secret", "cert")] } };

/** A sample replaces the object of its kind and name. */
export const SURROUNDINGS: readonly PolicyObject[] = [
  withSpec("GatewayClass", { controllerName: "example.org/mesh" }, "grapevine"),
  objectOf("Namespace", "web", { metadata: { name: "web", labels: { team: "web" } } }),
  certificate("cert"),
  authority("clients"),
  gateway({
    listeners: [
      { ...HTTPS, ...OPEN },
      { name: "tls", port: 8443, protocol: "TLS", tls: { mode: "Passthrough" } },
      { name: "tcp", port: 5432, protocol: "TCP" },
    ],
    allowedListeners: ALL,
    tls: { frontend: { default: { validation: CLIENTS } } },
  }),
  withSpec("ListenerSet", { parentRef: EDGE, listeners: [{ ...HTTP, port: 81 }] }, "web/more"),
  withSpec(
    "HTTPRoute",
    {
      parentRefs: [EDGE, { ...EDGE, kind: "ListenerSet", name: "own" }].map((parent) => {
        return { ...parent, sectionName: "https" };
      }),
      hostnames: ["web.example.org"],
      rules: [{ backendRefs: [BACKEND] }],
    },
    "web/site",
  ),
];

const CONDITION = { type: "RegularExpression", name: "x-user", value: "[a-z]+" };
const HEADER = { name: "x-a", value: "1" };
const EDITS = { set: [HEADER], add: [HEADER], remove: ["x-b"] };
const PATHS = [
  { type: "ReplaceFullPath", replaceFullPath: "/b" },
  { type: "ReplacePrefixMatch", replacePrefixMatch: "/b" },
];

const GRPC_FILTERS = [
  { type: "RequestHeaderModifier", requestHeaderModifier: EDITS },
  { type: "ResponseHeaderModifier", responseHeaderModifier: EDITS },
  { type: "RequestMirror", requestMirror: { backendRef: BACKEND, percent: 50 } },
  {
    type: "RequestMirror",
    requestMirror: { backendRef: BACKEND, fraction: { numerator: 1, denominator: 2 } },
  },
  { type: "ExtensionRef", extensionRef: { group: "example.org", kind: "Script", name: "a" } },
];

const HTTP_FILTERS = [
  ...GRPC_FILTERS,
  ...PATHS.map((path) => ({ type: "URLRewrite", urlRewrite: { hostname: "a.org", path } })),
  ...PATHS.map((path) => ({
    type: "RequestRedirect",
    requestRedirect: { scheme: "https", hostname: "a.org", path, port: 8443, statusCode: 301 },
  })),
  {
    type: "CORS",
    cors: {
      allowOrigins: ["https://a.org"],
      allowCredentials: true,
      allowMethods: ["PUT"],
      allowHeaders: ["x-a"],
      exposeHeaders: ["x-b"],
      maxAge: 60,
    },
  },
  {
    type: "ExternalAuth",
    externalAuth: {
      protocol: "HTTP",
      backendRef: BACKEND,
      grpc: { allowedHeaders: ["x-a"] },
      http: { path: "/", allowedHeaders: ["x-a"], allowedResponseHeaders: ["x-b"] },
      forwardBody: { maxSize: 1 },
    },
  },
];

const LIFE = { absoluteTimeout: "1h", idleTimeout: "1m" };
const SESSIONS = [
  { ...LIFE, cookie: { name: "a", path: "/a", lifetimeType: "Permanent" } },
  { ...LIFE, sessionName: "a", cookieConfig: { lifetimeType: "Permanent" } },
  { type: "Header", header: { name: "x-session" } },
];

function requestRules(filters: readonly object[]): readonly object[] {
  return [
    ...filters.flatMap((filter) => [
      { filters: [filter], ...("requestRedirect" in filter ? {} : TO_V2) },
      { backendRefs: [{ ...BACKEND, filters: [filter] }] },
    ]),
    ...SESSIONS.map((sessionPersistence) => ({ ...TO_V2, sessionPersistence })),
  ];
}

function routes(kind: string, sectionName: string, rules: readonly object[]): PolicyObject[] {
  const port = { https: 443, tls: 8443, tcp: 5432 }[sectionName];
  const split = {
    name: "split",
    backendRefs: [
      { ...BACKEND, weight: 3 },
      { name: "orders", port: 80 },
    ],
  };
  return [
    withSpec(kind, {
      parentRefs: [{ ...EDGE, sectionName, port }],
      useDefaultGateways: "All",
      ...(kind === "TCPRoute" ? {} : { hostnames: ["shop.example.org"] }),
      rules: [split],
    }),
    ...rules.map((rule) => withSpec(kind, { ...ON_SERVICE, rules: [rule] })),
  ];
}

const HTTP_RULES = [
  {
    matches: [
      {
        path: { type: "Exact", value: "/shop.Orders/Get" },
        method: "GET",
        headers: [CONDITION],
        queryParams: [CONDITION],
      },
    ],
    timeouts: { request: "2s", backendRequest: "1s" },
    retry: { codes: [503], attempts: 2, backoff: "1s" },
    ...TO_V2,
  },
  ...requestRules(HTTP_FILTERS),
];
const GRPC_METHOD = { type: "RegularExpression", service: "shop.*", method: "Get" };
const GRPC_RULES = [
  { matches: [{ method: GRPC_METHOD, headers: [CONDITION] }], ...TO_V2 },
  ...requestRules(GRPC_FILTERS),
];

const SELECTED = [
  {
    from: "Selector",
    selector: {
      matchLabels: { team: "other" },
      matchExpressions: [{ key: "team", operator: "Exists" }],
    },
  },
  {
    from: "Selector",
    selector: { matchExpressions: [{ key: "team", operator: "In", values: ["web"] }] },
  },
];
const LISTENERS = [
  {
    ...HTTPS,
    hostname: "*.example.org",
    tls: { ...OPEN.tls, options: { a: "b" } },
    allowedRoutes: { ...ALL, kinds: [{ group: GROUP, kind: "HTTPRoute" }] },
  },
  { ...HTTPS, protocol: "TLS", tls: { mode: "Passthrough" } },
  { ...HTTPS, tls: { ...OPEN.tls, frontendValidation: CLIENTS } },
  ...SELECTED.map((namespaces) => ({ ...HTTPS, allowedRoutes: { namespaces } })),
];
const OPTIONAL = { validation: { ...CLIENTS, mode: "AllowInsecureFallback" } };

const CLIENT_SECRET = { group: "", kind: "Secret", namespace: "shop", name: "cert" };

const GATEWAYS = [
  ...LISTENERS.map((listener) => gateway({ listeners: [listener] })),
  ...SELECTED.map((namespaces) => gateway({ allowedListeners: { namespaces } })),
  gateway({ addresses: [{ type: "IPAddress", value: "127.0.0.1" }], defaultScope: "All" }),
  gateway({ infrastructure: { labels: { a: "b" } } }),
  gateway({
    tls: { frontend: { default: OPTIONAL }, backend: { clientCertificateRef: CLIENT_SECRET } },
  }),
  gateway({ tls: { frontend: { perPort: [{ port: 443, tls: OPTIONAL }] } } }),
];

function policies(kind: string, ...specs: readonly object[]): PolicyObject[] {
  const targetRefs = [{ group: "", kind: "Service", name: "orders" }];
  return specs.map((spec) => withSpec(kind, { targetRefs, ...spec }));
}

const ACCESS_RULE = { from: ["shop/web"], methods: ["GET"], paths: ["/a"], ports: [80] };
const HASH_KEYS = [
  { header: "x-user" },
  { cookie: "user" },
  { query: "x-user" },
  { source: "Address" },
];
const LIMIT_KEYS = [{ header: "x-user" }, { caller: "Identity" }, { source: "Address" }];
const KEY_PAIR = { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY };
const base64 = (text: string) => Buffer.from(text).toString("base64");

const SERVICE = {
  selector: { app: "orders" },
  ports: [
    { port: 80, targetPort: 8080, appProtocol: "kubernetes.io/h2c" },
    { port: 53, protocol: "UDP", nodePort: 30_053 },
  ],
  type: "LoadBalancer",
  externalName: "a.org",
  externalIPs: ["192.0.2.1"],
  loadBalancerIP: "192.0.2.1",
  loadBalancerClass: "a",
  loadBalancerSourceRanges: ["192.0.2.0/24"],
  allocateLoadBalancerNodePorts: true,
  healthCheckNodePort: 30_000,
  sessionAffinity: "ClientIP",
  sessionAffinityConfig: { clientIP: {} },
  externalTrafficPolicy: "Local",
  internalTrafficPolicy: "Local",
  trafficDistribution: "PreferClose",
  publishNotReadyAddresses: true,
};

export const SAMPLES: readonly PolicyObject[] = [
  ...routes("HTTPRoute", "https", HTTP_RULES),
  ...routes("GRPCRoute", "https", GRPC_RULES),
  ...routes("TLSRoute", "tls", []),
  ...routes("TCPRoute", "tcp", []),
  ...GATEWAYS,
  ...LISTENERS.map((listener) =>
    withSpec("ListenerSet", { parentRef: EDGE, listeners: [{ ...listener, port: 444 }] }, "own"),
  ),
  withSpec(
    "GatewayClass",
    { controllerName: "example.org/a", parametersRef: { name: "a" } },
    "grapevine",
  ),
  withSpec("ReferenceGrant", {
    from: [{ group: GROUP, kind: "HTTPRoute", namespace: "web" }],
    to: [{ group: "", kind: "Service", name: "orders-v2" }],
  }),
  externalHost({ port: { port: 8443, name: "grpc" }, protocol: "GRPC" }),
  externalHost({ tls: { mode: "ServerOnly" } }),
  externalHost({ tls: { mode: "ClientAndServer", clientCertificateRef: CLIENT_SECRET } }),
  externalHost({
    tls: {
      mode: "ServerOnly",
      validation: {
        hostname: "a.org",
        subjectAltNames: ALTERNATIVE_NAMES,
        caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "clients" }],
      },
    },
  }),
  withSpec("BackendTLSPolicy", {
    targetRefs: [{ group: "", kind: "Service", name: "orders" }],
    validation: {
      hostname: "a.org",
      subjectAltNames: ALTERNATIVE_NAMES,
      caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "clients" }],
    },
    options: { "example.org/ciphers": "strong" },
  }),
  withSpec("BackendTLSPolicy", {
    targetRefs: [{ name: "orders", sectionName: "https" }],
    validation: { hostname: "a.org", wellKnownCACertificates: "System" },
  }),
  ...policies(
    "AccessPolicy",
    { allow: [ACCESS_RULE] },
    { allow: [{ from: ["*"] }], deny: [ACCESS_RULE] },
    { plaintextPorts: [80] },
    { dryRun: true },
  ),
  ...policies("ServicePolicy", ...HASH_KEYS.map((hashKey) => ({ balancing: "Hash", hashKey })), {
    locality: { prefer: "None", confine: "Region" },
    ejection: "Off",
    hedging: "Off",
    onUnhealthy: "CloseConnections",
    slowStart: "1s",
    retryBudget: { percent: 1, minPerSecond: 1 },
    admission: { mode: "Observe", maxConcurrent: 5, sheddable: [CONDITION] },
  }),
  ...policies(
    "RateLimit",
    { limit: { requests: 1, interval: "1m" } },
    { limit: { requests: 1 }, dryRun: true },
    { limit: { concurrent: 1, bytes: 1_000 } },
    ...LIMIT_KEYS.map((per) => ({ limit: { requests: 1 }, per })),
  ),
  ...policies("DataPolicy", {
    paths: ["/a/{id}"],
    clientAddresses: "Hidden",
    regions: ["eu-*"],
    egress: { removeHeaders: ["x-user"] },
  }),
  ...policies(
    "Fault",
    ...[
      { percent: 50, instances: ["a"], abort: 503 },
      { reset: true },
      { blackhole: true },
      { headers: [{ name: "x-user", type: "RegularExpression", value: "a.*" }] },
    ].map((spec) => ({ expires: "1m", delay: "1s", ...spec })),
  ),
  withSpec("Service", SERVICE),
  objectOf("Namespace", "web", {}),
  objectOf("Secret", "cert", { stringData: KEY_PAIR, immutable: true }),
  objectOf("Secret", "cert", {
    data: { "tls.crt": base64(EXAMPLE_CERT), "tls.key": base64(EXAMPLE_KEY) },
  }),
  objectOf("Secret", "cert", { type: "kubernetes.io/tls" }),
  objectOf("ConfigMap", "clients", {
    data: { "ca.crt": pem("QQ==") },
    binaryData: { a: "QQ==" },
    immutable: true,
  }),
];
