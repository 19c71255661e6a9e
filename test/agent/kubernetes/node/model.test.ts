import { describe, expect, it } from "vitest";
import type { Objects } from "../../../../agent/kubernetes/node/cluster-objects.ts";
import { protectionOf } from "../../../../agent/kubernetes/node/guards.ts";
import { protocolOf } from "../../../../agent/kubernetes/node/instances.ts";
import { type Inputs, NodeModel } from "../../../../agent/kubernetes/node/model.ts";
import { TroubleLog } from "../../../../agent/kubernetes/node/troubles.ts";
import type { Pod, Service } from "../../../../agent/kubernetes/objects.ts";
import type { Registration } from "../../../../agent/registrations/registration.ts";
import { isLabel } from "../../../../core/names.ts";
import { accessPolicy } from "../../../policies/access/fixture.ts";

const uid = (n: number) => `0000000${n}-0000-4000-8000-000000000000`;
const path = (n: number) => `/host/netns/cni-${uid(n)}`;
const namespace = (n: number, addresses = [`10.0.0.${n}`], cgroups: string[] = []) => ({
  path: path(n),
  addresses,
  cgroups,
});

function pod(n: number, app: string, more: Partial<Pod> = {}): Pod {
  return {
    metadata: {
      name: `${app}-${n}`,
      namespace: "shop",
      uid: uid(n),
      labels: { app },
      ...more.metadata,
    },
    spec: {
      serviceAccountName: app,
      containers: [{ ports: [{ name: "web", containerPort: 8080 }] }],
      ...more.spec,
    },
    status: more.status ?? {
      phase: "Running",
      podIP: `10.0.0.${n}`,
      conditions: [
        { type: "ContainersReady", status: "True" },
        { type: "Ready", status: "False" },
      ],
    },
  };
}

function service(name: string, spec: Service["spec"] = {}): Service {
  const ports = [{ name: "http", port: 80, targetPort: "web" }];
  return {
    metadata: { name, namespace: "shop" },
    spec: { clusterIP: "10.96.0.5", selector: { app: name }, ports, ...spec },
  };
}

/** The view of a mesh in which each agent offers these instances. The later agents are the newer ones. */
function viewOf(offers: Readonly<Record<string, readonly Registration[]>>, leavers: string[] = []) {
  const instances = Object.entries(offers).flatMap(([agent, own], agentEpoch) =>
    own.map((each) => ({
      ...each,
      agent,
      agentEpoch,
      service: `shop/${each.name}`,
      ports: each.ports.map(({ servicePort }) => servicePort),
    })),
  );
  const services = [...Map.groupBy(instances, (each) => each.service)].map(
    ([key, instances]) => [key, { instances }] as const,
  );
  return { services: new Map(services), leavers: new Set(leavers) } as unknown as Inputs["view"];
}

const modelOf = (slot = 0, adopted = {}) =>
  new NodeModel({ cluster: "east", node: "n1", slot }, adopted);

function plan(objects: Partial<Objects>, more: Partial<Inputs> = {}, model = modelOf()) {
  const namespaces = [{ metadata: { name: "shop" } }];
  return model.plan({
    nowMs: 0,
    objects: { pods: [], services: [], networkpolicies: [], namespaces, ...objects },
    isStale: false,
    namespaces: [namespace(1)],
    view: viewOf({}),
    routed: new Set(),
    isGuarded: () => false,
    mayOffer: () => true,
    ...more,
  });
}

const WEB = { pods: [pod(1, "web")], services: [service("web")] };

describe("instances", () => {
  it("follow ContainersReady, not Ready", () => {
    expect(plan(WEB).instances).toMatchObject([
      {
        name: "web",
        protocol: "http",
        ports: [{ servicePort: 80, target: { host: "10.0.0.1", port: 8080 } }],
      },
    ]);
  });

  it.each<[string, Partial<Pod>]>([
    ["waits for a gate", { spec: { readinessGates: [{ conditionType: "warm" }] } }],
    ["is not ready", { status: { phase: "Running", podIP: "10.0.0.1" } }],
  ])("leave out a pod that %s, unless its Service publishes it", (_title, more) => {
    const pods = [pod(1, "web", more)];
    const { instances, network } = plan({ ...WEB, pods });
    expect(instances).toEqual([]);
    expect(Object.values(network.pods[0]?.instances ?? {})).toEqual([{ 80: 8080 }]);
    expect(
      plan({ pods, services: [service("web", { publishNotReadyAddresses: true })] }).instances,
    ).toHaveLength(1);
  });

  it("keep a terminating pod as the last resort, except of a headless Service", () => {
    const pods = [pod(1, "web", { metadata: { name: "web", deletionTimestamp: "now" } })];
    const offered = (spec: Service["spec"]) =>
      plan({ pods, services: [service("web", spec)] }).instances.map(({ weight, tags }) => [
        weight,
        tags["grapevine.dev/last-resort"],
      ]);
    expect([{}, { publishNotReadyAddresses: true }, { clusterIP: "None" }].map(offered)).toEqual([
      [[0, "terminating"]],
      [[1, undefined]],
      [[0, undefined]],
    ]);
  });

  it("take a port's name from the first container, and from no init container that has ended", () => {
    const listening = (containerPort: number, more = {}) => ({
      ports: [{ name: "web", containerPort }],
      ...more,
    });
    const targetOf = (spec: Pod["spec"]) =>
      plan({ ...WEB, pods: [pod(1, "web", { spec })] }).instances[0]?.ports[0]?.target;
    const initContainers = [listening(1), listening(2, { restartPolicy: "Always" })];
    expect(targetOf({ initContainers, containers: [listening(3), listening(4)] })).toMatchObject({
      port: 3,
    });
    expect(targetOf({ initContainers, containers: [] })).toMatchObject({ port: 2 });
  });

  it("have ids that are labels, and differ by slot and protocol", () => {
    const ports = ["http", "grpc", "http2", "sql"].map((name, at) => ({ name, port: 80 + at }));
    const pods = [pod(1, "web", { metadata: { name: "a.b".repeat(80) } })];
    const objects = { pods, services: [service("web", { ports })] };
    const ids = [0, 1].flatMap((slot) =>
      plan(objects, {}, modelOf(slot)).instances.map(({ id }) => id ?? ""),
    );
    expect(new Set(ids.filter((id) => isLabel(id))).size).toBe(8);
  });

  it("are not taken from old objects for a pod whose network is gone", () => {
    expect(plan(WEB, { isStale: true }).instances).toHaveLength(1);
    expect(plan(WEB, { isStale: true, namespaces: [] }).instances).toEqual([]);
  });

  it.each([
    [{ name: "http-admin" }, "http"],
    [{ name: "grpc-web" }, "http"],
    [{ name: "https" }, "tcp"],
    [{ name: "constructor" }, "tcp"],
    [{ name: "http", appProtocol: "kubernetes.io/h2c" }, "h2c"],
    [{ name: "http", appProtocol: "mysql" }, "tcp"],
  ])("speak what %j says", (port, protocol) => {
    expect(protocolOf({ port: 1, ...port })).toBe(protocol);
  });
});

describe("targets", () => {
  const offered = viewOf({ a: plan(WEB).instances });

  it("begin when the mesh offers the port, and outlast its instances and the agent", () => {
    const model = modelOf();
    expect(plan(WEB, {}, model).capture.targets).toEqual([]);
    const { capture, adopted } = plan(WEB, { view: offered }, model);
    expect(capture.targets).toEqual([
      { address: "10.96.0.5", port: 80, service: "shop/web", isHttp: true },
    ]);
    expect(plan(WEB, {}, model).capture.targets).toBe(capture.targets);
    expect(plan(WEB, {}, modelOf(1, adopted)).capture.targets).toEqual(capture.targets);
    expect(plan({}, {}, model).adopted).toEqual({});
  });

  it("include a Service that only a route serves", () => {
    expect(plan(WEB, { routed: new Set(["shop/web"]) }).capture.targets).toHaveLength(1);
  });

  it("give a Service back with its last route, unless it has had an instance", () => {
    const routed = new Set(["shop/web"]);
    const targetsAfter = (...steps: Partial<Inputs>[]) => {
      const model = modelOf();
      const adopted = steps.map((step) => plan(WEB, step, model).adopted).at(-1);
      return [model, modelOf(1, adopted)].map((each) => plan(WEB, {}, each).capture.targets.length);
    };
    expect(targetsAfter({ routed }, { routed })).toEqual([0, 0]);
    expect(targetsAfter({ routed }, { routed, view: offered }, { routed })).toEqual([1, 1]);
  });

  it("give a Service back that loses its selector, but not one that loses its bare host", () => {
    const manual = { ...WEB, services: [service("web", { selector: {} })] };
    const targetsAfter = (objects: Partial<Objects>, view: Inputs["view"]) => {
      const model = modelOf();
      plan(objects, { view }, model);
      plan(manual, { view }, model);
      return plan(manual, {}, model).capture.targets;
    };
    const hosted = viewOf({ h1: plan(WEB).instances.map((each) => ({ ...each, tags: {} })) });
    expect(targetsAfter(WEB, offered)).toEqual([]);
    expect(targetsAfter(manual, hosted)).toHaveLength(1);
  });

  it("say so if the guard of another Service shuts the callers of a sticky one out", () => {
    const sticky = service("sticky", { selector: { app: "web" }, sessionAffinity: "ClientIP" });
    const objects = { ...WEB, services: [service("web"), sticky] };
    expect(plan(objects, { isGuarded: (key) => key === "shop/web" }).troubles).toMatchObject([
      { title: "No pod can call shop/sticky" },
    ]);
  });

  it("leave session affinity to kube-proxy, and say so if that shuts callers out", () => {
    const objects = { ...WEB, services: [service("web", { sessionAffinity: "ClientIP" })] };
    expect(plan(objects, { view: offered })).toMatchObject({
      capture: { targets: [] },
      troubles: [],
    });
    expect(plan(objects, { isGuarded: () => true }).troubles).toMatchObject([
      { title: "No pod can call shop/web" },
    ]);
  });

  describe("of a headless Service", () => {
    const objects = { ...WEB, services: [service("web", { clusterIP: "None" }), service("api")] };
    const [old = [], next = []] = [0, 1].map((slot) => plan(objects, {}, modelOf(slot)).instances);
    const targets = (view: Inputs["view"]) => plan(objects, { view }).capture.targets;

    it("lead to the instance of the agent that stays", () => {
      expect(targets(viewOf({ old, next }))).toMatchObject([
        { address: "10.0.0.1", port: 8080, servicePort: 80, instance: next[0]?.id },
      ]);
      expect(targets(viewOf({ old, next }, ["next"]))).toMatchObject([{ instance: old[0]?.id }]);
    });

    it.each([
      { "grapevine.dev/cluster": "west" },
      { "grapevine.dev/addresses": "10.96.0.5,127.0.0.1,::1,1.2.3.4; flush ruleset" },
      { "grapevine.dev/ports": "0:80,70000:80,8080:81,x" },
    ])("ignore an instance with %j", (tags) => {
      expect(
        targets(viewOf({ a: old.map((each) => ({ ...each, tags: { ...each.tags, ...tags } })) })),
      ).toEqual([]);
    });
  });
});

describe("a network namespace", () => {
  const pods = [pod(1, "web"), pod(2, "vault")];
  const callers = ({ capture }: ReturnType<typeof plan>) =>
    Object.fromEntries(
      capture.namespaces.map((each) => [each.path, each.caller?.workload ?? "waits"]),
    );

  it.each([
    `0::/kubepods/burstable/pod${uid(1)}/abc`,
    `0::/../../kubepods-besteffort-pod${uid(1).replaceAll("-", "_")}.slice/cri-containerd-abc.scope`,
    `0::/kubepods/pod${uid(1)}/abc/pod${uid(2)}`,
  ])("belongs to the pod of the cgroup %s, whatever address it takes", (cgroup) => {
    const namespaces = [namespace(1, ["10.0.0.2"], [cgroup]), namespace(2)];
    expect(callers(plan({ pods }, { namespaces }))).toEqual({
      [path(1)]: "shop/web",
      [path(2)]: "shop/vault",
    });
  });

  it("keeps its pod without cgroups, and gets none if two claim it", () => {
    const model = modelOf();
    const honest = callers(plan({ pods }, { namespaces: [namespace(1), namespace(2)] }, model));
    const namespaces = [namespace(1, ["10.0.0.2"]), namespace(2)];
    expect(callers(plan({ pods }, { namespaces }, model))).toEqual(honest);
    expect(Object.values(callers(plan({ pods }, { namespaces })))).toEqual(["waits", "waits"]);
  });

  it("waits, guarded, only while an enrolled pod is starting", () => {
    const other = { ...namespace(3), path: "/host/netns/vpn" };
    const more = { namespaces: [namespace(1), other], isGuarded: () => true };
    const { capture } = plan(
      { ...WEB, pods: [pod(1, "web", { status: { phase: "Pending" } })] },
      more,
    );
    expect(capture).toMatchObject({
      namespaces: [{ caller: undefined, guardedPorts: [8080] }],
      released: [other.path],
    });
    expect(plan({}, more).capture.released).toEqual([path(1), other.path]);
  });

  it("is not that of a finished pod that had its address", () => {
    const over = pod(2, "job", { status: { phase: "Succeeded", podIP: "10.0.0.1" } });
    expect(callers(plan({ pods: [over, pod(1, "web")] }))).toEqual({ [path(1)]: "shop/web" });
  });
});

it("reports what cannot pass at once, and the rest if it lasts", () => {
  const pods = [pod(1, "web", { spec: { serviceAccountName: "a.b" } }), pod(2, "lost")];
  const log = new TroubleLog();
  const subjectsAt = (wallMs: number) => {
    log.update(plan({ pods }).troubles, wallMs);
    return log.concerns(wallMs).map(({ subject }) => subject);
  };
  expect(subjectsAt(0)).toEqual(["shop/web-1"]);
  expect(subjectsAt(20_000)).toEqual(["shop/web-1", "shop/lost-2"]);
});

describe("a closed namespace", () => {
  const closed = (...specs: object[]) => protectionOf(specs.map((spec) => accessPolicy(spec)));
  const annotated = (ports: string) => [
    { metadata: { name: "shop", annotations: { "grapevine.dev/plaintext-ports": ports } } },
  ];
  const LONER = { pods: [pod(1, "loner")] };

  it("guards all ports of a pod without a Service, and offers the declared ones at its address", () => {
    const { capture, instances, rights } = plan(LONER, closed({}));
    expect(capture).toMatchObject({
      namespaces: [{ guardedPorts: [8080], openPorts: [] }],
      closedAddresses: [{ host: "10.0.0.1", openPorts: [] }],
    });
    expect(rights.services).toEqual(["shop/grapevine-pods"]);
    expect(plan(LONER, { view: viewOf({ a: instances }) }).capture.targets).toMatchObject([
      { address: "10.0.0.1", port: 8080, service: "shop/grapevine-pods", isHttp: false },
    ]);
  });

  const reachable = (objects: Partial<Objects>, protection: Partial<Inputs>) => {
    const view = viewOf({ a: plan(objects, protection).instances });
    return plan(objects, { view }).capture.targets.map(({ port }) => port);
  };

  it("offers the undeclared ports that its policies allow, or that Prometheus is told to scrape", () => {
    const metadata = { name: "a", annotations: { "prometheus.io/port": "9100" } };
    const protection = closed(
      { allow: [{ ports: [16_379] }], deny: [{ ports: [22] }] },
      { dryRun: true, allow: [{ ports: [23] }] },
      { targetRefs: [{ name: "web" }], allow: [{ ports: [24] }] },
    );
    const pods = [pod(1, "loner", { metadata })];
    expect(reachable({ pods }, protection)).toEqual([8080, 9100, 16_379]);
  });

  it("offers more ports than one instance can have, and prefers the pod's own", () => {
    const range = (length: number, first: number) => Array.from({ length }, (_, at) => first + at);
    const containers = [{ ports: range(40, 9000).map((containerPort) => ({ containerPort })) }];
    const objects = { pods: [pod(1, "loner", { spec: { containers } })] };
    const protection = closed({ allow: [{ ports: range(64, 1) }] });
    const { instances } = plan(objects, protection);
    expect(instances.map(({ ports }) => ports.length)).toEqual([16, 16, 16, 16]);
    expect(new Set(instances.map(({ id }) => id)).size).toBe(4);
    expect(reachable(objects, protection)).toEqual([...range(40, 9000), ...range(24, 1)]);
  });

  it("is not closed by a dry run, nor opened by one", () => {
    expect(plan(LONER, closed({ dryRun: true })).capture.closedAddresses).toEqual([]);
    const { capture } = plan(LONER, closed({}, { dryRun: true, plaintextPorts: [8080] }));
    expect(capture.namespaces).toMatchObject([{ openPorts: [] }]);
  });

  it("leaves open what its annotation or the pod's policies exempt", () => {
    const ofWeb = { targetRefs: [{ name: "web" }], plaintextPorts: [1] };
    const protection = closed({ plaintextPorts: [8080] }, ofWeb);
    const { capture, instances } = plan({ ...LONER, namespaces: annotated(" 2,3\n") }, protection);
    expect([capture.namespaces, instances]).toMatchObject([[{ openPorts: [2, 3, 8080] }], []]);
  });

  it("names an annotation that it cannot read, and exempts nothing", () => {
    const { capture, troubles } = plan(
      { ...LONER, namespaces: annotated("2,metrics") },
      closed({}),
    );
    expect([capture.namespaces, troubles]).toMatchObject([
      [{ openPorts: [] }],
      [{ title: "The namespace shop exempts no port" }],
    ]);
  });

  it("guards a pod that opts out, which is otherwise left alone", () => {
    const metadata = { name: "a", labels: { "grapevine.dev/mesh": "disabled" } };
    const objects = { pods: [pod(1, "loner", { metadata })] };
    expect(plan(objects)).toMatchObject({ capture: { released: [path(1)] }, troubles: [] });
    expect(plan(objects, closed({})).capture.namespaces).toMatchObject([
      { isExcluded: true, openPorts: [] },
    ]);
  });
});

describe("what other agents may still call", () => {
  const closed = (spec: object) => protectionOf([accessPolicy(spec)]);
  const targetsOf = (instances: readonly Registration[]) =>
    plan({}, { view: viewOf({ a: instances }) }).capture.targets.map(({ port }) => port);
  const portsOf = (instances: readonly Registration[]) =>
    instances.flatMap(({ ports }) => ports.map(({ servicePort }) => servicePort));

  it("is served for a while after the label is removed, but no longer captured or guarded", () => {
    const model = modelOf();
    const networkpolicies = [{ metadata: { name: "in", namespace: "shop" }, spec: {} }];
    const left = { ...WEB, networkpolicies, namespaces: [] };
    plan(WEB, closed({}), model);
    const { instances, network, capture } = plan(left, { ...closed({}), nowMs: 60_000 }, model);
    expect(instances.map(({ name }) => name)).toEqual(["web", "grapevine-pods"]);
    expect(network).toMatchObject({ pods: [{ name: "web-1" }], policies: networkpolicies });
    expect(capture).toMatchObject({ namespaces: [], targets: [], closedAddresses: [] });
    const later = plan(left, { nowMs: 70_000 }, model);
    expect([later.instances, later.network.pods]).toEqual([[], []]);
  });

  it.each<[string, Partial<Inputs>, number[]]>([
    ["its policy is deleted", {}, []],
    ["it is exempted", closed({ allow: [{ ports: [9090] }], plaintextPorts: [8080] }), [9090]],
  ])(
    "includes a port at a pod's address after %s, though it attracts no calls",
    (_, next, rest) => {
      const model = modelOf();
      const objects = { pods: [pod(1, "loner")] };
      const [{ id } = {}] = plan(objects, closed({ allow: [{ ports: [9090] }] }), model).instances;
      const { instances } = plan(objects, next, model);
      expect(instances.map((each) => each.id)).toEqual([id]);
      expect([portsOf(instances).sort(), targetsOf(instances)]).toEqual([[8080, 9090], rest]);
      expect(portsOf(plan(objects, { ...next, nowMs: 10_000 }, model).instances)).toEqual(rest);
    },
  );

  it("includes nothing of a pod that is gone", () => {
    const model = modelOf();
    plan(WEB, closed({}), model);
    expect(plan({ ...WEB, pods: [] }, closed({}), model).instances).toEqual([]);
  });
});
