import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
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
    "shop/web-1 9100 refused closed -",
    "shop/web-1 others refused closed -",
  ]);
});

it("says what to pipe in", () => {
  expect(run("kind: List")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("kubectl get namespaces,pods,services,accesspolicies"),
  });
});
