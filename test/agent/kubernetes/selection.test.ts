import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { ClusterObject, Fields } from "../../../agent/kubernetes/bridge/cluster-objects.ts";
import { refusedPolicies, unservedGateways } from "../../../agent/kubernetes/bridge/refusals.ts";
import {
  type Selected,
  type SelectionOptions,
  select,
  titleOfSource,
} from "../../../agent/kubernetes/bridge/selection.ts";
import { statusPatchOf } from "../../../agent/kubernetes/bridge/status.ts";
import { CRDS_FILE, customResourceDefinitions } from "../../../packaging/reference/crds.ts";
import { API_VERSIONS } from "../../../policies/kinds.ts";

const CREATED = "2026-01-01T00:00:00Z";
const LISTENERS = [{ name: "http", port: 80, protocol: "HTTP" }];

function objectOf(
  title: string,
  spec: Fields = {},
  more: Partial<ClusterObject> = {},
): ClusterObject {
  const [kind = "", key = ""] = title.split(" ");
  const [name = "", namespace] = key.split("/").reverse();
  const metadata = {
    name,
    ...(namespace && { namespace }),
    uid: "1",
    generation: 7,
    creationTimestamp: CREATED,
  };
  return { apiVersion: API_VERSIONS[kind] ?? "", kind, metadata, spec, ...more };
}

const gatewayOf = (key: string, spec: Fields = {}) =>
  objectOf(`Gateway ${key}`, { gatewayClassName: "ours", listeners: LISTENERS, ...spec });
const BASE = [
  objectOf(
    "Namespace shop",
    {},
    { metadata: { name: "shop", uid: "shop", labels: { "grapevine.dev/mesh": "enabled" } } },
  ),
  objectOf("Namespace plain"),
  objectOf("GatewayClass ours", { controllerName: "grapevine.dev/gateway" }),
  objectOf("GatewayClass theirs", { controllerName: "example.com/gateway" }),
];

function selected(objects: readonly ClusterObject[], options: Partial<SelectionOptions> = {}) {
  const all = select(
    Map.groupBy([...BASE, ...objects], ({ kind }) => kind),
    {
      cluster: "east",
      admissions: new Set(["shop"]),
      readsSecrets: true,
      gatewayAddresses: [],
      addressOf: () => undefined,
      hasInstances: (service) => service === "shop/hosted",
      nowMs: Date.parse(CREATED),
      ...options,
    },
  );
  return objects.map((object) => all.find(({ source }) => source === object));
}

test("the chart's definitions are up to date; if not, run `npm run reference`", () => {
  expect(readFileSync(CRDS_FILE, "utf8")).toBe(customResourceDefinitions());
});

describe("the selection", () => {
  test("leaves other controllers' Gateways alone, and takes routes for its own parents only", () => {
    const [, theirs, mixed, foreign] = selected([
      gatewayOf("shop/edge"),
      gatewayOf("shop/other", { gatewayClassName: "theirs" }),
      objectOf("HTTPRoute shop/mixed", { parentRefs: [{ name: "other" }, { name: "edge" }] }),
      objectOf("HTTPRoute shop/foreign", { parentRefs: [{ name: "other" }, { name: "none" }] }),
    ]);
    expect([theirs, foreign].map((each) => Object.keys(each ?? {}))).toEqual([
      ["source"],
      ["source"],
    ]);
    expect(mixed?.wanted?.["spec"]).toEqual({ parentRefs: [{ name: "edge" }] });
  });

  test("tells what is meant for the mesh that its namespace is not enrolled", () => {
    const parentRefs = [{ group: "", kind: "Service", name: "web", namespace: "shop" }];
    const reasons = selected([
      objectOf("AccessPolicy plain/all"),
      gatewayOf("plain/edge"),
      objectOf("HTTPRoute plain/web", { parentRefs }),
      objectOf("HTTPRoute plain/own", { parentRefs: [{ kind: "Service", name: "web" }] }),
    ]).map((each) => each?.refusal?.reason);
    expect(reasons).toEqual([...Array(3).fill("NamespaceNotEnrolled"), undefined]);
  });

  test.each([
    [{ form: ["shop/web"] }, 'spec.allow[0].form: unknown field; did you mean "from"?'],
    [{ from: null, methods: ["GET"] }, "spec.allow[0].from: has no value"],
  ])("refuses the rule %j", (rule, message) => {
    const [policy] = selected([objectOf("AccessPolicy shop/web", { allow: [rule] })]);
    expect(policy).toMatchObject({
      isMalformed: true,
      refusal: { message: expect.stringContaining(message) },
    });
  });

  test("copies only the Secrets that its own objects name", () => {
    const listeners = (name: string) => [
      { name: "https", port: 443, protocol: "HTTPS", tls: { certificateRefs: [{ name }] } },
    ];
    const objects = [
      gatewayOf("shop/edge", { listeners: listeners("used") }),
      gatewayOf("shop/other", { gatewayClassName: "theirs", listeners: listeners("unused") }),
      ...["used", "unused"].map((name) => objectOf(`Secret shop/${name}`, {}, { data: {} })),
    ];
    const taken = selected(objects).flatMap((each) =>
      each?.wanted ? titleOfSource(each.source) : [],
    );
    expect(taken).toEqual(["Gateway shop/edge", "Secret shop/used"]);
    expect(selected(objects, { readsSecrets: false })[0]?.notes?.[0]).toContain("gateways.secrets");
  });

  test("does not start a Fault again that has ended", () => {
    const fault = objectOf("Fault shop/slow", {
      targetRefs: [{ name: "web" }],
      expires: "1m",
      abort: 503,
    });
    const at = (ms: number) => selected([fault], { nowMs: Date.parse(CREATED) + ms })[0];
    expect(at(59_000)?.wanted).toBeDefined();
    expect(at(60_000)).toEqual({
      source: fault,
      refusal: expect.objectContaining({ reason: "Expired" }),
    });
  });

  test("gives each Gateway an address of its own, which it keeps", () => {
    const gateways = ["a", "b", "c"].map((name) => gatewayOf(`shop/${name}`));
    const [a, b, c] = selected(gateways, {
      gatewayAddresses: ["192.0.2.1", "192.0.2.2"],
      addressOf: ({ metadata }) => (metadata.name === "c" ? "192.0.2.1" : undefined),
    });
    expect(a?.wanted).toMatchObject({ spec: { addresses: [{ value: "192.0.2.2" }] } });
    expect(b?.refusal?.reason).toBe("AddressNotAssigned");
    expect(c?.wanted).toMatchObject({ spec: { addresses: [{ value: "192.0.2.1" }] } });
  });
});

describe("the status", () => {
  const parentRef = { group: "", kind: "Service", name: "web" };
  const accepted = { type: "Accepted", status: "True", reason: "Accepted", message: "" } as const;
  const ours = { parentRef, controllerName: "grapevine.dev/mesh", conditions: [accepted] };
  const theirs = { ...ours, controllerName: "example.com/mesh" };
  const routeWith = (status: Fields) => ({
    source: objectOf("HTTPRoute shop/web", {}, { status }),
  });

  test("has the cluster's generation, keeps others' entries, and is written once", () => {
    const patch = statusPatchOf(routeWith({ parents: [theirs] }), { parents: [ours] }, 0) ?? {};
    const dated = {
      ...accepted,
      observedGeneration: 7,
      lastTransitionTime: "1970-01-01T00:00:00Z",
    };
    expect(patch).toEqual({ parents: [theirs, { ...ours, conditions: [dated] }] });
    expect(statusPatchOf(routeWith(patch), { parents: [ours] }, 9_000)).toBeUndefined();
    expect(statusPatchOf(routeWith(patch), undefined, 9_000)).toEqual({ parents: [theirs] });
  });

  test("of a policy does not say Accepted while a target is missing", () => {
    const missing = { ...accepted, status: "False", reason: "TargetNotFound", message: "no b" };
    const ancestors = [accepted, missing].map((condition) => ({ conditions: [condition] }));
    const patch = statusPatchOf({ source: objectOf("AccessPolicy shop/web") }, { ancestors }, 0);
    expect(patch?.["conditions"]).toMatchObject([missing]);
  });

  const idle = (reason: string) => {
    return { type: "Effective", status: "False", reason, message: reason } as const;
  };

  test("names a missing agent before any other reason", () => {
    const source = objectOf("RateLimit shop/all");
    const mesh = { conditions: [idle("TargetNotFound")] };
    expect(statusPatchOf({ source }, mesh, 0, [idle("NoAgent")])?.["conditions"]).toMatchObject([
      accepted,
      { reason: "NoAgent", message: "NoAgent; TargetNotFound" },
    ]);
  });

  test("of a policy that closes a namespace asks for no Service", () => {
    const mesh = { conditions: [idle("TargetNotFound")] };
    const conditionsWith = (spec: Fields) =>
      statusPatchOf({ source: objectOf("AccessPolicy shop/all", spec) }, mesh, 0)?.["conditions"];
    expect(conditionsWith({})).toMatchObject([accepted]);
    expect(conditionsWith({ targetRefs: [{ name: "web" }] })).toHaveLength(2);
  });
});

test("a policy says so if its namespace is labelled, but kept out", () => {
  const policy = objectOf("AccessPolicy shop/all", { allow: [{ from: ["shop/web"] }] });
  expect(selected([policy], { admissions: new Set() })[0]?.refusal).toEqual({
    reason: "NamespaceNotEnrolled",
    message: expect.stringContaining("needs the label grapevine.dev/plugin-policies=replaced"),
  });
});

describe("notes about Services", () => {
  const selector = { app: "web" };
  const ports = [{ port: 80 }];
  const services = [
    objectOf("Service shop/web", { ports, selector }),
    objectOf("Service shop/sticky", { ports, selector, sessionAffinity: "ClientIP" }),
    objectOf("Service shop/db", { ports, selector, clusterIP: "None" }),
    objectOf("Service shop/alias", { type: "ExternalName" }),
    objectOf("Service shop/manual", { ports }),
    objectOf("Service shop/hosted", { ports }),
    objectOf("Service shop/bare", { selector }),
    objectOf("Service shop/other", { selector, ports: [{ port: 81 }] }),
    objectOf("Service plain/out", { ports, selector }),
  ];
  const notesOf = (object: ClusterObject) => selected([object, ...services])[0]?.notes;
  const refOf = (key: string) => {
    const [name, namespace] = key.split("/").reverse();
    return { group: "", kind: "Service", name, ...(namespace && { namespace }), port: 80 };
  };

  test.each([
    ["web", "hosted", undefined],
    ["sticky", "web", "calls of shop/sticky: its sessionAffinity: ClientIP"],
    ["db", "web", "calls of shop/db: it is headless"],
    ["alias", "web", "calls of shop/alias: it is an ExternalName"],
    ["nope", "web", "calls of shop/nope: the cluster has no such Service"],
    ["plain/out", "web", "calls of plain/out: its namespace is not in the mesh"],
    ["web", "plain/out", "no instance of plain/out: its namespace is not in the mesh"],
    ["web", "alias", "no instance of shop/alias: it is an ExternalName"],
    ["web", "bare", "no instance of shop/bare: it lists no TCP port"],
    ["web", "other", "the Service shop/other has no TCP port 80"],
    ["web", "manual", "no instance of shop/manual: it has no selector"],
  ])("of a route from %s to %s", (parent, backend, note) => {
    const spec = { parentRefs: [refOf(parent)], rules: [{ backendRefs: [refOf(backend)] }] };
    expect(notesOf(objectOf("HTTPRoute shop/route", spec))).toEqual(
      note === undefined ? [] : [expect.stringContaining(note)],
    );
  });

  test("of a policy whose target is left to kube-proxy", () => {
    const spec = { targetRefs: [{ name: "sticky" }, { name: "web" }], allow: [{ from: ["*"] }] };
    expect(notesOf(objectOf("AccessPolicy shop/all", spec))).toEqual([
      expect.stringContaining("does not carry pods' calls of shop/sticky"),
    ]);
  });
});

test("the verdict learns of policies that are not in force, but not of a drill that has ended", () => {
  const drill = { targetRefs: [{ name: "web" }], abort: 503, expires: "1m" };
  const objects = [
    objectOf("AccessPolicy shop/good", { allow: [{ from: ["shop/web"] }] }),
    objectOf("AccessPolicy shop/typo", { alow: [] }),
    objectOf("RateLimit plain/outside", {}),
    objectOf("Fault shop/over", drill),
  ];
  const outcomes = selected(objects, { nowMs: Date.parse(CREATED) + 120_000 });
  expect(refusedPolicies(outcomes.flatMap((each) => each ?? []))).toMatchObject([
    { title: "AccessPolicy shop/typo is not in force as written", isCritical: true },
    { title: "RateLimit plain/outside is not in force as written", isCritical: false },
  ]);
});

test.each([
  [
    "no live agent with the label gateway=true has",
    "node-restriction.kubernetes.io/grapevine-gateway",
  ],
  ["listen EACCES: permission denied :::80", "gateways.lowPorts"],
])("a Gateway of which the mesh says '%s' names the cluster's remedy", (message, remedy) => {
  const outcome = selected([gatewayOf("shop/edge")])[0] as Selected;
  const conditions = [{ type: "Programmed", status: "False", reason: "Any", message } as const];
  const status = statusPatchOf(outcome, { conditions }, 0) ?? {};
  expect(unservedGateways([outcome])).toEqual([]);
  expect(unservedGateways([{ ...outcome, source: { ...outcome.source, status } }])).toMatchObject([
    { title: "Gateway shop/edge is not served", reason: expect.stringContaining(remedy) },
  ]);
});
