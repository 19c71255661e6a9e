import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CaptureConcerns } from "../../../agent/capture/capture-concerns.ts";
import { planContainers, wantedNamespaces } from "../../../agent/capture/containers.ts";
import { readLabels } from "../../../agent/capture/labels.ts";
import type { Container } from "../../../transport/capture/contract.ts";

function container(labels: Record<string, string>, rest: Partial<Container> = {}): Container {
  return {
    id: "0123456789abcdef",
    name: "one",
    labels: Object.fromEntries(
      Object.entries(labels).map(([name, value]) => [`grapevine.dev/${name}`, value]),
    ),
    imageLabels: [],
    namespace: "net:[1]#1",
    problem: "",
    addresses: ["10.88.0.2"],
    resolvers: ["10.88.0.1"],
    isReady: true,
    ...rest,
  };
}

describe("the labels of a container", () => {
  it("make one instance for each protocol", () => {
    const labels = {
      service: "shop/web",
      ports: "8080:80, 9090,6379/tcp",
      version: "v2",
      check: "/healthz",
    };
    const target = (port: number) => ({ host: "10.88.0.2", port });
    expect(readLabels(container(labels))).toMatchObject({
      workload: "shop/web",
      problem: "",
      instances: [
        {
          id: "0123456789ab-http",
          version: "v2",
          check: { type: "http", path: "/healthz" },
          ports: [
            { servicePort: 80, target: target(8_080) },
            { servicePort: 9_090, target: target(9_090) },
          ],
        },
        { id: "0123456789ab-tcp", protocol: "tcp", check: { type: "tcp" } },
      ],
    });
  });

  it.each([
    [{ service: "web" }, "ports: missing"],
    [{ service: "web", ports: "80/udp" }, 'ports: "80/udp" is not a list'],
    [{ service: "web", ports: "70000" }, "ports: "],
    [{ service: "web", ports: "1:80,2:80/tcp" }, "ports: service port 80 is listed twice"],
    [{ service: "web", ports: "80", check: "healthz" }, "check: "],
    [{ service: "web", ports: "80/tcp", check: "/" }, "check: needs a port"],
    [{ workload: "web", ports: "80" }, "ports: has no effect without grapevine.dev/service"],
    [{ workload: "web", service: "Web!" }, 'service: "Web!" is not'],
  ])("%j keep its calls in the mesh, but offer nothing", (labels, problem) => {
    expect(readLabels(container(labels))).toEqual({
      workload: "default/web",
      instances: [],
      problem: expect.stringContaining(`label grapevine.dev/${problem}`),
    });
  });

  it("yield instances or a problem, whatever they say", () => {
    const port = fc.stringMatching(/^\d{1,5}(:\d{1,5})?(\/(tcp|grpc|x))?$/);
    const ports = fc.oneof(fc.string(), fc.array(port).map(String));
    const labels = fc.record({
      service: fc.oneof(fc.constant("web"), fc.string()),
      ports,
      version: fc.string(),
    });
    const property = fc.property(labels, (given) => {
      const { instances, problem } = readLabels(container(given));
      expect(instances.length > 0).toBe(problem === "");
    });
    fc.assert(property, { seed: 32, numRuns: 500 });
  });
});

describe("containers that share a network", () => {
  const web = container({ service: "web", ports: "8080:80" });

  it("are captured as one, and guard the ports of a container that is not ready", () => {
    const planned = planContainers([
      { ...web, isReady: false },
      container({ workload: "web" }, { name: "two" }),
    ]);
    expect(wantedNamespaces(planned, () => true)).toEqual([
      {
        path: web.namespace,
        name: "one, two",
        caller: { workload: "default/web" },
        guardedPorts: [8_080],
        resolvers: ["10.88.0.1"],
      },
    ]);
  });

  it("call as nobody if they name different workloads", () => {
    const planned = planContainers([web, container({ workload: "admin" }, { name: "two" })]);
    expect(wantedNamespaces(planned, () => false)).toMatchObject([{ caller: undefined }]);
    expect(planned[0]?.problem).toContain("shares its network with two, which is default/admin");
  });
});

it("reports a problem of capture once it has lasted", () => {
  const concerns = new CaptureConcerns("host");
  const waiting = {
    path: "",
    name: "web",
    workload: "",
    state: "waiting",
    problem: "why",
  } as const;
  for (const now of [1_000, 10_000])
    concerns.update({ source: "podman", problem: "", namespaces: [waiting] }, now);
  expect(concerns.lasting(10_000)).toEqual([]);
  expect(concerns.lasting(11_000)).toMatchObject([
    { reason: "why", isCritical: true, sinceMs: 1_000 },
  ]);
  concerns.update({ source: "podman", problem: "", namespaces: [] }, 12_000);
  expect(concerns.lasting(12_000)).toEqual([]);
});
