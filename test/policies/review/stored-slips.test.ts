/** Objects that were stored with a slip stay in force, in the reading that admits less. */
import { describe, expect, it } from "vitest";
import type { PolicyObject } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { targetsOf } from "../../../policies/documents/targets.ts";
import { DeclaredHosts } from "../../../policies/egress/declared-hosts.ts";
import { gatewayPorts } from "../../../policies/gateways/gateway-routing.ts";
import { isGranted } from "../../../policies/gateways/grants.ts";
import { listenerSetsOf } from "../../../policies/gateways/listener-sets.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { GROUP, reasons, statusFor } from "../gateways/fixture.ts";
import { backend, request, routing } from "../routes/fixture.ts";
import {
  authority,
  certificate,
  externalHost,
  gateway,
  HTTP,
  HTTPS,
  ON_SERVICE,
  pem,
  stored,
  TO_V2,
  withSpec,
} from "./objects.ts";

const portsOf = (...objects: readonly PolicyObject[]) =>
  gatewayPorts(stored(...objects, certificate("cert"), authority("clients")), new SeededRandom(1));
const validation = { caCertificateRefs: [{ name: "clients" }] };

describe("the client certificates of a Gateway", () => {
  function demand(tls: unknown): string {
    const object = gateway({ tls });
    expect(problemsOf(object)).toEqual([]);
    const [port] = portsOf(object);
    if (port === undefined) return "closed";
    return port.clientCheck?.isOptional === false ? "required" : "open";
  }

  it.each([
    {},
    "clients",
    { fronted: { default: { validation } } },
    { frontend: {} },
    { frontend: [{ default: { validation } }] },
    { frontend: { validation } },
    { frontend: { default: {} } },
    { frontend: { default: validation } },
    { frontend: { default: { validaton: validation } } },
    { frontend: { default: { validation: true } } },
    { frontend: { default: { validation: { caCertificateRefs: { name: "clients" } } } } },
    { frontend: { perPort: { port: 443, tls: { validation } } } },
    { frontend: { perPort: [{ port: "443", tls: { validation } }] } },
    { frontend: { perPort: [{ port: 443, validation }] } },
    { frontend: { default: { validation }, perPort: [{ port: 443, tls: {} }] } },
    { frontend: { default: { validation }, perPort: [null] } },
  ])("are not switched off by %j", (tls) => {
    expect(demand(tls)).toBe("closed");
  });

  it.each([
    ["required", { frontend: { default: { validation: { ...validation, mode: "Strict" } } } }],
    ["required", { frontend: { default: { validation }, perPort: [{ port: 8443, tls: {} }] } }],
    ["required", { frontend: { default: [], perPort: [{ port: 443, tls: { validation } }] } }],
    ["open", { frontend: { default: {}, perPort: [{ port: 8443, tls: { validation } }] } }],
    ["open", { backend: { clientCertificateRef: { name: "cert" } } }],
  ])("stay %s with %j", (expected, tls) => {
    expect(demand(tls)).toBe(expected);
  });

  it("are named in the status of a listener that a slip has closed", () => {
    const [document, ...others] = stored(gateway({ tls: { fronted: {} } }), certificate("cert"));
    const [accepted] = statusFor(document as never, ...others).listeners[0]?.conditions ?? [];
    expect(accepted).toMatchObject({
      status: "False",
      message: expect.stringContaining("spec.tls.fronted: unknown field"),
    });
  });

  it("are never checked against the authority of another Gateway on the same port", () => {
    const demanding = (name: string) => {
      const frontend = { default: { validation: { caCertificateRefs: [{ name }] } } };
      return gateway(
        { tls: { frontend }, listeners: [{ ...HTTPS, hostname: `${name}.org` }] },
        name,
      );
    };
    const objects = [demanding("clients"), demanding("staff"), authority("staff", "Qg==")];
    const [port] = portsOf(...objects);
    expect(port?.clientCheck?.authorities).toEqual([pem("QQ==")]);
    expect(port?.certificates.map(({ host }) => host)).toEqual(["clients.org"]);
    const [first, second, ...others] = stored(
      ...objects,
      certificate("cert"),
      authority("clients"),
    );
    const [listener] = statusFor(second as never, first as never, ...others).listeners;
    expect(reasons(listener?.conditions)).toContain("Accepted=False PortUnavailable");
  });
});

describe("the namespaces that a Gateway accepts", () => {
  const others = (expression: object) => ({
    from: "Selector",
    selector: { matchExpressions: [expression] },
  });
  const key = "kubernetes.io/metadata.name";

  it.each([
    [1, others({ key, operator: "NotIn", values: ["lab"] })],
    [1, { from: "All", selector: {} }],
    [0, others({ key, operator: "NotIn", value: ["web"] })],
    [0, others({ key, operator: "NotIn", values: [] })],
    [0, others({ key, operator: "In", values: "webshop" })],
    [0, others({ key, operator: "In", values: 5 })],
    [0, others({ name: key, operator: "DoesNotExist" })],
    [0, { from: "All", selector: { matchLabels: { team: "shop" } } }],
  ])("include %d of web for %j", (count, namespaces) => {
    const parentRef = { name: "edge", namespace: "shop" };
    const [edge, ...rest] = stored(
      gateway({
        listeners: [{ ...HTTP, allowedRoutes: { namespaces } }],
        allowedListeners: { namespaces },
      }),
      withSpec("HTTPRoute", { parentRefs: [parentRef] }, "web/site"),
      withSpec("ListenerSet", { parentRef, listeners: [{ ...HTTP, port: 81 }] }, "web/more"),
    );
    expect(statusFor(edge as never, ...rest).listeners[0]?.attachedRoutes).toBe(count);
    const index = new PolicyIndex([edge as never, ...rest]);
    expect(listenerSetsOf(edge as never, index)).toHaveLength(count);
  });
});

describe("a route", () => {
  const rest = { backendRefs: [{ name: "orders", port: 80 }] };
  const routes = (kind: string, matches: readonly object[]) =>
    routing(...stored(withSpec(kind, { ...ON_SERVICE, rules: [{ matches, ...TO_V2 }, rest] })));

  it.each([
    ["HTTPRoute", []],
    ["HTTPRoute", [{}]],
    ["HTTPRoute", [{ headers: [] }]],
    ["HTTPRoute", [{ path: { value: "/a" }, queryParams: [] }]],
    ["HTTPRoute", [{ path: { type: "PathPrefix" } }]],
    ["GRPCRoute", []],
    ["GRPCRoute", [{ headers: [] }]],
  ])("of kind %s matches nothing with the matches %j", (kind, matches) => {
    expect(backend(routes(kind, matches), "/a/b")).toBe("shop/orders");
  });

  it("keeps the other matches of such a rule", () => {
    expect(backend(routes("HTTPRoute", [{}, { method: "GET" }]), "/")).toBe("shop/orders-v2");
  });

  it("requires both of two headers whose names differ only in case", () => {
    const headers = [
      { name: "X-Role", type: "RegularExpression", value: ".*" },
      { name: "x-role", value: "admin" },
    ];
    const as = (role: string) =>
      backend(routes("HTTPRoute", [{ headers }]), request("/", { fields: ["x-role", role] }));
    expect([as("guest"), as("admin")]).toEqual(["shop/orders", "shop/orders-v2"]);
  });

  it("takes no host of a Gateway with empty hostnames", () => {
    const spec = { parentRefs: [{ name: "edge" }], hostnames: [], rules: [TO_V2] };
    const [port] = portsOf(gateway({ listeners: [HTTP] }), withSpec("HTTPRoute", spec));
    expect(port?.requests.decide(request("/"))).toMatchObject({ status: 404 });
  });
});

describe("an XBackend", () => {
  const tlsOf = (tls: object) =>
    new DeclaredHosts(stored(externalHost({ tls }), authority("ca"))).all[0]?.tls;
  const trusting = (group: string, kind: string) => ({
    mode: "ServerOnly",
    validation: { hostname: "a.org", caCertificateRefs: [{ group, kind, name: "ca" }] },
  });

  it("with a validation is encrypted, whatever its mode", () => {
    expect(tlsOf({ mode: "None", validation: { hostname: "a.org" } })?.serverName).toBe("a.org");
  });

  it("does not trust a ConfigMap in place of a Secret of the same name", () => {
    expect(tlsOf(trusting("", "Secret"))?.authorities).toEqual([]);
    expect(tlsOf(trusting("core", "ConfigMap"))?.authorities).toEqual([pem("QQ==")]);
  });
});

describe("a ReferenceGrant", () => {
  const from = { group: GROUP, kind: "Gateway", namespace: "web" };
  const permits = (to: object, group = "") => {
    const index = new PolicyIndex(stored(withSpec("ReferenceGrant", { from: [from], to: [to] })));
    return isGranted(index, from, { group, kind: "Secret", namespace: "shop", name: "cert" });
  };

  it.each(["", null])("with the name %j permits nothing", (name) => {
    expect(permits({ group: "", kind: "Secret", name })).toBe(false);
  });

  it("takes core for the core group, on both sides", () => {
    expect(permits({ group: "core", kind: "Secret" })).toBe(true);
    expect(permits({ group: "", kind: "Secret" }, "core")).toBe(true);
  });
});

it("takes core for the core group in certificates, authorities and targets", () => {
  const caCertificateRefs = [{ group: "core", kind: "ConfigMap", name: "clients" }];
  const [port] = portsOf(
    gateway({
      listeners: [{ ...HTTPS, tls: { certificateRefs: [{ group: "core", name: "cert" }] } }],
      tls: { frontend: { default: { validation: { caCertificateRefs } } } },
    }),
  );
  expect(port?.clientCheck?.authorities).toEqual([pem("QQ==")]);
  const policy = withSpec("AccessPolicy", { targetRefs: [{ group: "core", name: "orders" }] });
  expect(problemsOf(policy)).toEqual([]);
  expect(stored(policy).flatMap(targetsOf)).toEqual(["shop/orders"]);
});
