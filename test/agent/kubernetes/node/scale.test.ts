/** What a node does again after a change, and what it does not. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import type { WantedCapture } from "../../../../agent/capture/wanted.ts";
import type { Objects } from "../../../../agent/kubernetes/node/cluster-objects.ts";
import { NodeAgent } from "../../../../agent/kubernetes/node/node-agent.ts";
import { NodeFiles } from "../../../../agent/kubernetes/node/node-files.ts";
import type { Pod, Service } from "../../../../agent/kubernetes/objects.ts";
import type { PolicyDocument } from "../../../../core/policy.ts";
import type { MeshView } from "../../../../core/view.ts";
import type { NetworkNamespace } from "../../../../transport/capture/contract.ts";

const uid = (n: number) => `0000000${n}-0000-4000-8000-000000000000`;
const path = (n: number) => `/host/netns/cni-${uid(n)}`;

function namespace(n: number, cgroups = [`/kubepods/pod${uid(n)}`]): NetworkNamespace {
  return { path: path(n), addresses: [`10.0.0.${n}`], cgroups };
}

function pod(n: number): Pod {
  const metadata = { name: `pod-${n}`, namespace: "shop", uid: uid(n) };
  return { metadata, spec: {}, status: { phase: "Running", podIP: `10.0.0.${n}` } };
}

function service(n: number): Service {
  const spec = { clusterIP: `10.96.0.${n}`, ports: [{ port: 80 }] };
  return { metadata: { name: `web-${n}`, namespace: "shop" }, spec };
}

function route(name: string): PolicyDocument {
  const [group, kind] = ["gateway.networking.k8s.io", "HTTPRoute"];
  const spec = { parentRefs: [{ group: "", kind: "Service", name, port: 80 }] };
  const object = { apiVersion: `${group}/v1`, kind, metadata: { name, namespace: "shop" }, spec };
  return { group, kind, namespace: "shop", name, object } as unknown as PolicyDocument;
}

function startNode() {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const folder = mkdtempSync(join(tmpdir(), "gv-node-"));
  const world = {
    objects: {
      pods: [pod(1)],
      services: [service(1), service(2)],
      namespaces: [{ metadata: { name: "shop" } }],
      networkpolicies: [],
    } as Objects,
    namespaces: [namespace(1)],
    policies: [route("web-1")],
    view: { services: new Map(), leavers: new Set() } as unknown as MeshView,
    /** By the last survey. */
    entered: [] as string[],
  };
  let applied = Promise.withResolvers<WantedCapture>();
  const files = new NodeFiles(folder, 0);
  vi.spyOn(files, "write").mockReturnValue();
  const node = new NodeAgent({
    place: { cluster: "east", node: "n1", slot: 0 },
    folder,
    objects: {
      get current() {
        return world.objects;
      },
      problem: "",
    },
    files,
    bootId: "first",
    capture: {
      set: async (wanted) => applied.resolve(wanted),
      states: () => [],
      survey: async (_folder, known = []) => {
        world.entered = world.namespaces.flatMap(({ path }) => (known.includes(path) ? [] : path));
        return world.namespaces.map((each) =>
          known.includes(each.path) ? { ...each, addresses: [], cgroups: [] } : each,
        );
      },
    },
    rights: { require: () => {}, mayCall: () => true, mayOffer: () => true },
    view: () => world.view,
    policies: () => [...world.policies],
    setNetwork: async () => {},
    offer: async () => new Map(),
    onError: (error) => applied.reject(error),
  });
  onTestFinished(async () => {
    await node.stop();
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });
  const change = (objects: Partial<Objects> = {}) => {
    world.objects = { ...world.objects, ...objects };
    applied = Promise.withResolvers();
    node.update();
    return applied.promise;
  };
  return { world, change };
}

const namesIn = ({ namespaces }: WantedCapture) => namespaces.map(({ name }) => name);

it("looks at no Service without pods when a pod arrives", async () => {
  const { world, change } = startNode();
  let reads = 0;
  const watched = new Proxy(service(1), {
    get: (target, field) => {
      reads += 1;
      return Reflect.get(target, field);
    },
  });
  const before = await change({ services: [watched] });
  reads = 0;
  world.namespaces.push(namespace(2));
  const after = await change({ pods: [pod(1), pod(2)] });
  expect(namesIn(after)).toEqual(["shop/pod-1", "shop/pod-2"]);
  expect(after.targets).toBe(before.targets);
  expect(reads).toBe(0);
});

it("follows each input of its targets", async () => {
  const { world, change } = startNode();
  const targets = async (objects?: Partial<Objects>) =>
    (await change(objects)).targets.map(({ address, isHttp }) => `${address} ${isHttp}`);
  expect(await targets()).toEqual(["10.96.0.1 true"]);
  const offered = { instances: [{ ports: [80], protocol: "tcp", tags: {} }] };
  world.view = { ...world.view, services: new Map([["shop/web-2", offered]]) as never };
  expect(await targets()).toEqual(["10.96.0.1 true", "10.96.0.2 false"]);
  world.policies = [route("web-3")];
  expect(await targets({ services: [service(2), service(3)] })).toEqual([
    "10.96.0.2 false",
    "10.96.0.3 true",
  ]);
  world.policies = [route("web-2")];
  expect(await targets()).toEqual(["10.96.0.2 true"]);
  expect(await targets({ namespaces: [] })).toEqual([]);
});

it("enters only new namespaces, those without processes, and now and then all", async () => {
  const { world, change } = startNode();
  await change();
  world.namespaces.push(namespace(2, []));
  await change({ pods: [pod(1), pod(2)] });
  expect(world.entered).toEqual([path(2)]);
  // Its processes turn out to be those of another pod than its address says.
  world.namespaces[1] = namespace(2, [`/kubepods/pod${uid(3)}`]);
  const pods = [pod(1), pod(2), pod(3)];
  expect(namesIn(await change({ pods }))).toEqual(["shop/pod-1", "shop/pod-3"]);
  expect(namesIn(await change({ pods: [...pods] }))).toEqual(["shop/pod-1", "shop/pod-3"]);
  expect(world.entered).toEqual([]);
  vi.advanceTimersToNextTimer();
  await change();
  expect(world.entered).toEqual([path(1), path(2)]);
  world.namespaces.pop();
  expect(namesIn(await change({ pods: [pod(1), pod(3)] }))).toEqual(["shop/pod-1"]);
});
