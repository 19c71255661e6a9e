import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import type { PortRow } from "../../agent/kubernetes/port-survey.ts";
import { labelled, podOf, serviceOf } from "../agent/kubernetes/sample-objects.ts";
import { accessPolicy } from "../policies/access/fixture.ts";

function run(input: string, ...flags: string[]) {
  const args = ["cli/grapevine.js", "kubernetes", "ports", ...flags];
  return spawnSync(process.execPath, args, { input, encoding: "utf8" });
}

it("lists the ports that a closed namespace refuses although no Service lists them", () => {
  const pod = podOf("web-1", "web", { app: "web" });
  const service = serviceOf("web", { app: "web" });
  const containers = [{ ports: [{ containerPort: 80 }, { containerPort: 9090 }] }];
  const annotations = { "prometheus.io/port": "9100" };
  const items = [
    { kind: "Namespace", ...labelled("shop") },
    { kind: "Pod", metadata: { ...pod.metadata, annotations }, spec: { containers } },
    { kind: "Service", ...service, spec: { ...service.spec, ports: [{ port: 80 }] } },
    accessPolicy({ plaintextPorts: [8443] }).object,
  ];
  const { stdout } = run(`\ufeff${JSON.stringify({ items })}\r\n`, "--unlisted");
  expect(
    stdout
      .split("\n")
      .slice(1, -1)
      .map((line) => line.split(/ +/).join(" ")),
  ).toEqual([
    "shop/web-1 9090 refused reachable -",
    "shop/web-1 9100 refused reachable -",
    "shop/web-1 others refused closed -",
  ]);
});

it("says which ports are more than the mesh offers of one pod", () => {
  const ports = Array.from({ length: 66 }, (_, at) => ({ containerPort: 9000 + at }));
  const items = [
    { kind: "Namespace", ...labelled("shop") },
    { kind: "Pod", ...podOf("web-1", "web", { app: "web" }), spec: { containers: [{ ports }] } },
    { kind: "Service", ...serviceOf("other", { app: "other" }) },
    accessPolicy({}).object,
  ];
  const rows: PortRow[] = JSON.parse(run(JSON.stringify({ items }), "--json").stdout);
  const closed = rows.filter(({ isReachable }) => !isReachable);
  expect(closed.map(({ port }) => port)).toEqual([9064, 9065, null]);
});

it("calls no port closed that an invalid policy or the node's network leaves open", () => {
  const pod = { kind: "Pod", ...podOf("web-1", "web", { app: "web" }) };
  const survey = (spec: object, policy: object) => {
    const items = [
      { kind: "Namespace", ...labelled("shop") },
      { ...pod, spec },
      { kind: "Service", ...serviceOf("other", { app: "other" }) },
      accessPolicy(policy).object,
    ];
    return run(JSON.stringify({ items }));
  };
  const stdout = expect.stringMatching(/^shop\/web-1 +others +open/m);
  expect(survey({ hostNetwork: true }, {})).toMatchObject({ stdout, stderr: "" });
  expect(survey({}, { alow: [] })).toMatchObject({
    stdout,
    stderr: expect.stringContaining("AccessPolicy shop/orders is invalid"),
  });
});

it.each([
  [{ plaintextPorts: [80] }, "", /shop\/orders names port 80 of the Service web; .* 8080\n/],
  [{ allow: [{ ports: [80] }] }, "", /shop\/orders names port 80 of the Service web/],
  [{}, "80", /annotation .* names port 80 of the Service web/],
  [{}, "9100-9200", /annotation .* of the namespace shop is ignored/],
  [{ plaintextPorts: [8080], deny: [{ ports: [80] }] }, "9100", /^$/],
])("warns of ports without effect in %j and the annotation %j", (policy, exempt, expected) => {
  const service = serviceOf("web", { app: "web" });
  const ports = [{ port: 80, targetPort: 8080 }];
  const annotations = { "grapevine.dev/plaintext-ports": exempt };
  const items = [
    { kind: "Namespace", metadata: { ...labelled("shop").metadata, annotations } },
    { kind: "Pod", ...podOf("web-1", "web", { app: "web" }), spec: {} },
    { kind: "Service", ...service, spec: { ...service.spec, ports } },
    accessPolicy(policy).object,
  ];
  expect(run(JSON.stringify({ items })).stderr).toMatch(expected);
});

it("says what to pipe in", () => {
  expect(run("kind: List")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("kubectl get namespaces,pods,services,accesspolicies"),
  });
});

it("names the place of nesting that is too deep", () => {
  expect(run(`{"items": ${"[".repeat(200)}${"]".repeat(200)}}`)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("nested more than 128 levels deep at line 1, column 138"),
  });
});
