import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { durationMs } from "../../../policies/documents/duration.ts";
import { contentOf, keyOfObject, problemsOf } from "../../../policies/kinds.ts";

const route = (spec: object, more: object = {}) => ({
  apiVersion: "gateway.networking.k8s.io/v1",
  kind: "HTTPRoute",
  metadata: { name: "orders", namespace: "shop" },
  spec: { parentRefs: [{ group: "", kind: "Service", name: "orders" }], ...spec },
  ...more,
});
const backendRefs = [{ name: "orders", port: 80 }];
const faults = (object: unknown) =>
  problemsOf(object).map(({ path, message }) => `${path.join(".")}: ${message}`);
const type = "RequestHeaderModifier";
const ruleFaults = (rule: object) => faults(route({ rules: [rule] }));

describe("an HTTPRoute", () => {
  it("may use everything that the published schema has", () => {
    const header = [{ name: "x-tenant", value: "a" }];
    const filters = [
      { type: "RequestHeaderModifier", requestHeaderModifier: { set: header, remove: ["x"] } },
      { type: "ResponseHeaderModifier", responseHeaderModifier: { add: header } },
      { type: "RequestMirror", requestMirror: { backendRef: backendRefs[0], percent: 5 } },
      {
        type: "URLRewrite",
        urlRewrite: { path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/" } },
      },
      { type: "CORS", cors: { allowOrigins: ["https://*.example.com"], maxAge: 10 } },
    ];
    const rule = {
      name: "canary",
      matches: [{ path: { value: "/v1" }, headers: header, queryParams: header, method: "GET" }],
      filters,
      backendRefs: [{ name: "orders", port: 80, weight: 9, filters: filters.slice(0, 1) }],
      timeouts: { request: "10s", backendRequest: "1s" },
      retry: { codes: [500, 503], attempts: 2, backoff: "100ms" },
      sessionPersistence: { type: "Cookie", sessionName: "s" },
    };
    expect(faults(route({ hostnames: ["*.example.com"], rules: [rule] }, { status: {} }))).toEqual(
      [],
    );
    expect(faults(route({}))).toEqual([]);
  });

  it.each([
    [{ backendRef: backendRefs }, /backendRef: unknown field/],
    [{ matches: [{ path: { type: "Exact", value: "v1" } }] }, /path\.value: must begin with "\/"/],
    [{ matches: [{ path: { value: "/a//b" } }] }, /must not contain "\/\/"/],
    [{ matches: [{ path: { value: "/a/%2Fb" } }] }, /must not contain "%2F"/],
    [{ matches: [{ path: { value: "/a/.." } }] }, /must not contain "\/\.\."/],
    [
      { matches: [{ path: { type: "RegularExpression", value: "/v[12" } }] },
      /path\.value: is no regular expression of RE2: missing closing \]/,
    ],
    [
      { filters: [{ type, requestHeaderModifier: { remove: ["Content-Length"] } }] },
      /remove\.0: Content-Length is set by every proxy/,
    ],
    [{ matches: [{ method: "get" }] }, /method: must be GET, .* not "get"/],
    [{ matches: [{ headers: [{ name: "a b", value: "1" }] }] }, /name of an HTTP header/],
    [
      {
        matches: [
          {
            headers: [
              { name: "a", value: "1" },
              { name: "a", value: "2" },
            ],
          },
        ],
      },
      /duplicate/,
    ],
    [{ backendRefs: [{ name: "orders" }] }, /backendRefs\.0: port is missing/],
    [{ backendRefs: [{ name: "orders", port: "80" }] }, /port: must be a whole number/],
    [{ timeouts: { request: "1.5s" } }, /must be a duration such as 500ms/],
    [{ timeouts: { request: "1s", backendRequest: "2s" } }, /must not be longer than request/],
    [{ retry: { codes: [200] } }, /must be from 400 to 599/],
    [
      { filters: [{ type: "RequestRedirect", requestRedirect: {} }], backendRefs },
      /sends the response itself/,
    ],
    [{ filters: [{ type: "CORS" }] }, /cors is missing/],
    [
      {
        filters: [
          { type: "URLRewrite", urlRewrite: {} },
          { type: "URLRewrite", urlRewrite: {} },
        ],
      },
      /once/,
    ],
    [
      {
        matches: [{ path: { type: "Exact", value: "/a" } }],
        filters: [
          {
            type: "URLRewrite",
            urlRewrite: { path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/" } },
          },
        ],
      },
      /needs exactly one match, of type PathPrefix/,
    ],
  ])("with %j is refused", (rule, message) => {
    expect(ruleFaults(rule).join("\n")).toMatch(message);
  });

  it("may have its longest timeout switched off", () => {
    expect(ruleFaults({ timeouts: { request: "0s", backendRequest: "2s" } })).toEqual([]);
  });

  it("names all faults at once", () => {
    expect(
      faults(route({ rules: [{ nam: "x", backendRefs: [{ port: 0 }] }], host: [] })),
    ).toHaveLength(4);
  });
});

describe("an object", () => {
  it("of an unknown kind or version is refused with the known ones", () => {
    const { metadata } = route({});
    expect(faults({ apiVersion: "v1", kind: "Pod", metadata })).toEqual([
      expect.stringMatching(/"Pod" is not a kind of policy; known: HTTPRoute/),
    ]);
    expect(faults(route({}, { apiVersion: "gateway.networking.k8s.io/v9" })).join()).toMatch(
      /must be gateway\.networking\.k8s\.io\/v1 or/,
    );
    expect(faults(route({}, { kind: "toString" })).join()).toMatch(/not a kind of policy/);
  });

  it("of a kind that is not supported is refused with the reason", () => {
    const object = { apiVersion: "gateway.networking.k8s.io/v1", metadata: { name: "a" } };
    expect(faults({ ...object, kind: "UDPRoute" })).toEqual([
      "kind: UDPRoute is not supported: the mesh carries no UDP traffic",
    ]);
    expect(faults({ ...object, kind: "UDPRoute" }).join()).toContain("no UDP traffic");
  });

  it("is stored without what a cluster has added", () => {
    const input = route({}, { status: { parents: [] } });
    const metadata = { ...input.metadata, uid: "1", resourceVersion: "7", labels: { a: "b" } };
    const object = { ...input, metadata };
    const key = keyOfObject(object, "default");
    expect(key).toEqual({
      group: "gateway.networking.k8s.io",
      kind: "HTTPRoute",
      namespace: "shop",
      name: "orders",
    });
    const { apiVersion, kind, spec } = input;
    expect(contentOf(object, key)).toEqual({
      apiVersion,
      kind,
      spec,
      metadata: { name: "orders", namespace: "shop", labels: { a: "b" } },
    });
  });

  it("never breaks the check, whatever it holds", () => {
    fc.assert(
      fc.property(
        fc.constantFrom("HTTPRoute", "Gateway", "Service"),
        fc.jsonValue(),
        (kind, spec) => {
          const apiVersion = kind === "Service" ? "v1" : "gateway.networking.k8s.io/v1";
          problemsOf({ apiVersion, kind, metadata: { name: "a" }, spec });
          problemsOf(spec);
        },
      ),
    );
  });
});

it.each([
  [[{ port: 80, protocol: "HTTP" }], undefined],
  [[{ port: 443, protocol: "HTTPS", tls: { mode: "Passthrough" } }], /must be Terminate/],
  [[{ port: 443, protocol: "TLS", tls: {} }], /tls\.mode is missing/],
  [[{ port: 80, protocol: "tcp", hostname: "a.org" }], /does not belong to protocol TCP/],
  [
    [
      { port: 80, protocol: "HTTP" },
      { port: 80, protocol: "http" },
    ],
    /listeners\.1: has the port, protocol and hostname of listener l0/,
  ],
])("judges the listeners %j of a Gateway", (given, expected) => {
  const listeners = given.map((each, at) => {
    return { name: `l${at}`, ...each };
  });
  const apiVersion = "gateway.networking.k8s.io/v1";
  const spec = { gatewayClassName: "any", listeners };
  const [fault] = faults({ apiVersion, kind: "Gateway", metadata: { name: "gw" }, spec });
  if (expected === undefined) expect(fault).toBeUndefined();
  else expect(fault).toMatch(expected);
});

it("reads durations as published", () => {
  expect(["1h30m", "500ms", "10s", "0s", "1m1ms"].map(durationMs)).toEqual([
    5_400_000, 500, 10_000, 0, 60_001,
  ]);
});
