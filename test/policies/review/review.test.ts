import { readFileSync } from "node:fs";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import type { PolicyObject } from "../../../core/policy.ts";
import { API_VERSIONS, problemsOf, reviewOf } from "../../../policies/kinds.ts";
import {
  externalHost,
  gateway,
  HTTP,
  HTTPS,
  ON_SERVICE,
  objectOf,
  pem,
  TARGETS,
  TO_V2,
  withSpec,
} from "./objects.ts";

function found(object: PolicyObject): readonly string[] {
  expect(problemsOf(object)).toEqual([]);
  return reviewOf(object).map(({ severity, path }) => `${severity} ${path.join(".")}`);
}

const validation = { caCertificateRefs: [{ name: "clients" }] };
const frontend = (given: unknown) => gateway({ tls: { frontend: given } });
const accepting = (namespaces: object) =>
  gateway({ listeners: [{ ...HTTP, allowedRoutes: { namespaces } }] });
const rule = (given: object) => withSpec("HTTPRoute", { ...ON_SERVICE, rules: [given] });
const deny = (given: object) => withSpec("AccessPolicy", { deny: [given] });
const denyForActor = (given: object) =>
  withSpec("AccessPolicy", { targetRefs: [{ kind: "Actor", name: "cart" }], deny: [given] });
const drill = (spec: object) => withSpec("Fault", { ...TARGETS, expires: "1m", ...spec });
const limit = (spec: object) => withSpec("RateLimit", { ...TARGETS, ...spec });
const admission = (given: object) => withSpec("ServicePolicy", { ...TARGETS, admission: given });
const service = (spec: unknown) => withSpec("Service", spec);
const grant = (group: string, kind: string) =>
  withSpec("ReferenceGrant", {
    from: [{ group, kind: "HTTPRoute", namespace: "web" }],
    to: [{ group: "core", kind }],
  });
const trusting = (caCertificateRefs: readonly object[]) =>
  externalHost({
    tls: { mode: "ServerOnly", validation: { hostname: "a.org", caCertificateRefs } },
  });
const TWICE = [
  { name: "X-Role", value: "a" },
  { name: "x-role", value: "b" },
];
const NAMESPACES = "spec.listeners.0.allowedRoutes.namespaces";

describe("a slip that would admit more is an error", () => {
  it.each([
    ["spec.tls", gateway({ tls: {} })],
    ["spec.tls.fronted", gateway({ tls: { fronted: {} } })],
    ["spec.tls.frontend", frontend({ default: {} })],
    ["spec.tls.frontend", frontend([])],
    ["spec.tls.frontend.default.validaton", frontend({ default: { validaton: validation } })],
    ["spec.tls.frontend.default.validation", frontend({ default: { validation: {} } })],
    ["spec.tls.frontend.perPort.0.tls", frontend({ perPort: [{ port: 443, tls: {} }] })],
    ["spec.allowedListeners.namespace", gateway({ allowedListeners: { namespace: {} } })],
    [`${NAMESPACES}.from`, accepting({ from: "All", selector: { matchLabels: { a: "b" } } })],
    [
      `${NAMESPACES}.selector.matchExpressions.0`,
      accepting({
        from: "Selector",
        selector: { matchExpressions: [{ key: "a", operator: "NotIn" }] },
      }),
    ],
    [
      "spec.allowedListeners.namespaces.selector.matchLabel",
      gateway({
        allowedListeners: { namespaces: { from: "Selector", selector: { matchLabel: {} } } },
      }),
    ],
    ["spec.rules.0.matches.0.path", rule({ matches: [{ path: { type: "PathPrefix" } }] })],
    ["spec.rules.0.matches.0.headers.1.name", rule({ matches: [{ headers: TWICE }] })],
    ["spec.admission.sheddable.1.name", admission({ sheddable: TWICE })],
    ["spec.deny.0.paths.1", deny({ paths: ["/a/*", "/admin/.*"] })],
    ["spec.tls.mode", externalHost({ tls: { mode: "None", validation: { hostname: "a.org" } } })],
    ["spec.reset", drill({ reset: "true" })],
  ])("at %s", (path, object) => {
    expect(found(object)).toEqual([`error ${path}`]);
  });
});

describe("what has no effect, or not the expected one, gets a warning", () => {
  const redirect = { type: "RequestRedirect", requestRedirect: { scheme: "https" } };
  const setTwice = { type: "RequestHeaderModifier", requestHeaderModifier: { set: TWICE } };
  const session = (sessionPersistence: object) => rule({ ...TO_V2, sessionPersistence });
  const passthrough = { ...HTTPS, protocol: "TLS", tls: { ...HTTPS.tls, mode: "Passthrough" } };

  it.each([
    ["spec.deny.0.methods.0", deny({ methods: ["DELTE", "delete", "PROPFIND", "set", "P*"] })],
    ["spec.deny.0.methods.1", deny({ methods: ["increment", "pacth"] })],
    ["spec.deny.0.methods.0", deny({ methods: ["ALL"] })],
    ["spec.allow.0.paths.0", withSpec("AccessPolicy", { allow: [{ paths: ["/users/{id}"] }] })],
    ["spec.deny.0.paths", denyForActor({ paths: ["/empty"] })],
    ["spec.deny.0.methods.1", denyForActor({ methods: ["empty", "POST"] })],
    ["spec.hostnames", withSpec("HTTPRoute", { ...ON_SERVICE, hostnames: ["a.org"] })],
    [
      "spec.parentRefs.0.sectionName",
      withSpec("HTTPRoute", { parentRefs: [{ kind: "Service", name: "a", sectionName: "web" }] }),
    ],
    ["spec.parentRefs.0", withSpec("HTTPRoute", { parentRefs: [{ kind: "Servce", name: "a" }] })],
    ["spec.rules.1", withSpec("TCPRoute", { ...ON_SERVICE, rules: [TO_V2, TO_V2] })],
    ["spec.rules.0.matches.0.path.value", rule({ matches: [{ path: { value: "/admin/*" } }] })],
    ["spec.rules.0.retry", rule({ filters: [redirect], retry: { attempts: 2 } })],
    ["spec.rules.0.filters.0.requestHeaderModifier.set.1.name", rule({ filters: [setTwice] })],
    ["spec.rules.0.sessionPersistence.header", session({ header: { name: "x-session" } })],
    [
      "spec.rules.0.sessionPersistence.sessionName",
      session({ sessionName: "a", cookie: { name: "b" } }),
    ],
    [
      "spec.tls.frontend.perPort.0.port",
      frontend({ perPort: [{ port: 433, tls: { validation } }] }),
    ],
    [
      "spec.tls.frontend",
      gateway({ listeners: [HTTP], tls: { frontend: { default: { validation } } } }),
    ],
    ["spec.listeners.0.tls.certificateRefs", gateway({ listeners: [passthrough] })],
    [`${NAMESPACES}.selector`, accepting({ selector: { matchLabels: { a: "b" } } })],
    ["spec.addresses.0", gateway({ addresses: [{ type: "IPAddress" }] })],
    ["spec.from.0.group", grant("", "Service")],
    ["spec.to.0.kind", grant("gateway.networking.k8s.io", "Services")],
    ["spec.tls.validation.caCertificateRefs", trusting([])],
    [
      "spec.tls.validation.caCertificateRefs.0",
      trusting([{ group: "", kind: "Secret", name: "a" }]),
    ],
    ["spec.limit.interval", limit({ limit: { concurrent: 5, interval: "1s" } })],
    ["spec.limit.bytes", limit({ limit: { bytes: "1Mi" }, dryRun: true })],
    ["spec.delay", drill({ delay: "0s" })],
    ["spec.admission.sheddable", admission({ mode: "Off", sheddable: TWICE.slice(1) })],
    ["spec.selecter", service({ selecter: { app: "orders" } })],
    ["spec.selector", service({ selector: "app=orders" })],
    ["spec.ports.0.protocol", service({ ports: [{ port: 53, protocol: "UDP" }] })],
    ["data.url", objectOf("ConfigMap", "a", { data: { "ca.crt": pem("QQ=="), url: "secret" } })],
    ["data.ca.crt", objectOf("ConfigMap", "a", { data: { "ca.crt": "QQ==" } })],
    [
      "metadata.annotations.a",
      objectOf("Secret", "a", { metadata: { name: "a", annotations: { a: "" } } }),
    ],
  ])("at %s", (path, object) => {
    expect(found(object)).toEqual([`warning ${path}`]);
  });
});

it.each([
  [deny({ paths: ["/admin/**"] }), 'write "/admin/*"'],
  [deny({ methods: ["DELTE"] }), "write DELETE"],
  [service({ type: "ExternalName" }), "use an XBackend"],
  [service({ type: "LoadBalancer" }), "use a Gateway"],
  [objectOf("ConfigMap", "a", { data: { url: "secret" } }), "apply the object again"],
])("names the remedy (%#)", (object, remedy) => {
  expect(reviewOf(object)[0]?.message).toContain(remedy);
});

it("warns about what does not apply to actors", () => {
  const old = { targetRefs: [{ name: "actor--cart" }] };
  const targetRefs = [{ kind: "Actor", name: "cart" }];
  expect(found(drill({ ...old, delay: "1s" }))).toEqual(["warning spec.targetRefs.0"]);
  expect(found(withSpec("ServicePolicy", old))).toEqual(["warning spec.targetRefs.0"]);
  expect(problemsOf(drill({ targetRefs, delay: "1s" }))).toHaveLength(1);
  expect(found(limit({ targetRefs, limit: { bytes: 9 } }))).toEqual(["warning spec.limit.bytes"]);
  const per = (key: object) => found(limit({ targetRefs, limit: { requests: 9 }, per: key }));
  expect(per({ header: "x-tenant" })).toEqual(["warning spec.per.header"]);
  expect(per({ caller: "Identity" })).toEqual([]);
});

it("is quiet about the defaults that Helm and kubectl print", () => {
  const printed = {
    type: "ClusterIP",
    clusterIP: "10.96.0.12",
    clusterIPs: ["10.96.0.12"],
    externalIPs: [],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "SingleStack",
    internalTrafficPolicy: "Cluster",
    sessionAffinity: "None",
    selector: { app: "orders" },
    ports: [{ name: "http", port: 80, targetPort: 8080, protocol: "TCP", appProtocol: "http" }],
  };
  expect(found(service(printed))).toEqual([]);
  expect(found(withSpec("Namespace", { finalizers: ["kubernetes"] }))).toEqual([]);
  expect(found(gateway({ infrastructure: {}, defaultScope: "None" }))).toEqual([]);
});

it.each(["policy.md", "resilience.md"])("finds nothing in the examples of %s", (name) => {
  const text = readFileSync(new URL(`../../../docs/guides/${name}`, import.meta.url), "utf8");
  const objects = [...text.matchAll(/```yaml\n([\s\S]*?)```/g)]
    .flatMap(([, block = ""]) => parseAllDocuments(block))
    .map((document) => document.toJS() as PolicyObject);
  expect(objects.length).toBeGreaterThan(0);
  expect(objects.flatMap(reviewOf)).toEqual([]);
});

it("takes a stored object of any shape", () => {
  const names = fc.constantFrom(
    ...[
      "tls",
      "frontend",
      "default",
      "perPort",
      "validation",
      "mode",
      "listeners",
      "port",
      "rules",
    ],
    ...["matches", "path", "value", "headers", "name", "filters", "type", "kind", "deny", "paths"],
    ...["methods", "ports", "parentRefs", "from", "to", "admission", "delay", "toString", "ca.crt"],
  );
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 6 },
      fc.constantFrom(null, true, 0, "", "%", "constructor"),
      fc.array(tie("value"), { maxLength: 2 }),
      fc.dictionary(names, tie("value"), { maxKeys: 5 }),
    ),
  }));
  fc.assert(
    fc.property(value, (spec) => {
      const findings = Object.keys(API_VERSIONS).flatMap((kind) =>
        reviewOf(objectOf(kind, "a", { spec, data: spec })),
      );
      return findings.every(({ path, message }) => path.length > 0 && message !== "");
    }),
    { numRuns: 200 },
  );
});
