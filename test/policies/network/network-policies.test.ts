import { expect, it } from "vitest";
import type { InboundRequest } from "../../../core/inbound/inbound-policy.ts";
import {
  formatExtension,
  parseExtension,
  withPod,
} from "../../../core/stream/opening-extension.ts";
import {
  CLUSTER_TAG,
  type LocalPod,
  type NetworkPolicy,
} from "../../../policies/network/contract.ts";
import { NetworkPolicies } from "../../../policies/network/network-policies.ts";
import { Mesh } from "../../core/proxy-mesh.ts";
import { NO_ROUTES } from "../../core/router/fakes.ts";

const WEB = "default/web";
const podOf = (name: string, labels: object, instances = {}) =>
  ({
    uid: name,
    name,
    namespace: "default",
    labels,
    addresses: ["10.244.0.9", "fd00::9"],
    namedPorts: { http: 8080 },
    instances,
  }) as LocalPod;
const policyOf = (spec: NetworkPolicy["spec"] & object) => ({
  metadata: { namespace: "default", name: "p" },
  spec,
});
const FROM_FRONT = policyOf({
  podSelector: { matchLabels: { app: "web" } },
  ingress: [
    { from: [{ podSelector: { matchLabels: { app: "front" } } }], ports: [{ port: "http" }] },
  ],
});

interface Call {
  pod?: string | undefined;
  caller?: string;
  clusterOfCaller?: string;
  isInstancePod?: boolean;
  families?: Record<string, string>;
}

/** A request from the first node, over a link, to an instance on the second. */
function answerTo(policy: NetworkPolicy, call: Call): string | number | null | undefined {
  const {
    pod,
    caller = "ns/default/sa/front",
    clusterOfCaller = "east",
    isInstancePod = true,
    families = {},
  } = call;
  const [sender, receiver] = [0, 1].map(
    () =>
      new NetworkPolicies(
        () => mesh.view,
        () => NO_ROUTES,
      ),
  ) as [NetworkPolicies, NetworkPolicies];
  const identified = {
    selects: () => true,
    check: (request: InboundRequest) =>
      receiver.check({ ...request, caller: `spiffe://example.org/${caller}` }),
  };
  const answer = Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  const mesh: Mesh = new Mesh(
    1,
    { [WEB]: "http" },
    (socket) => {
      socket.onData = () => socket.write(answer);
    },
    [identified],
  );
  mesh.keepRemoteInstances();
  for (const [id, member] of mesh.view.members)
    Object.assign(member, { link: `10.0.0.${id === "a" ? 1 : 2}:7947` });
  const { instances = [] } = mesh.view.services.get(WEB as never) ?? {};
  for (const each of instances)
    Object.assign(each, { tags: isInstancePod ? { [CLUSTER_TAG]: clusterOfCaller } : {} });
  const served = Object.fromEntries(instances.map(({ id }) => [`${WEB}/${id}`, { 80: 8080 }]));
  const common = { policies: [policy], namespaces: { default: {} } };
  const callers = [podOf("front", { app: "front" }), podOf("batch", { app: "batch" })];
  sender.update({ ...common, cluster: clusterOfCaller, pods: callers });
  if (isInstancePod)
    receiver.update({
      ...common,
      cluster: "east",
      pods: [{ ...podOf("web-1", { app: "web" }, served), families }],
    });
  Object.assign(mesh.requests.options, { pods: sender });
  const create = mesh.requests.create.bind(mesh.requests);
  const user = { service: "default/front", isAuthenticated: true, pod };
  mesh.requests.create = (front, ...rest) => create({ ...front, user }, ...rest);
  mesh.http().write(Buffer.from("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n"));
  mesh.run(5_000);
  return mesh.records[0]?.errorMessage ?? mesh.records[0]?.status;
}

it("tells two pods of one account apart by their labels, at the port behind the service's", () => {
  expect(answerTo(FROM_FRONT, { pod: "front" })).toBe(200);
  expect(answerTo(FROM_FRONT, { pod: "batch" })).toContain(
    "NetworkPolicy default/p: no ingress rule allows a pod of default to call pod web-1 on port 8080",
  );
});

it.each([
  ["a caller without a pod", {}],
  ["a pod of another cluster", { pod: "front", clusterOfCaller: "west" }],
  ["a pod for which its agent may not speak", { pod: "front", caller: "node/a" }],
])("judges %s by the address of its host", (_, call) => {
  expect(answerTo(FROM_FRONT, call)).toContain("allows the host 10.0.0.1 to call");
  const fromHosts = policyOf({ ingress: [{ from: [{ ipBlock: { cidr: "10.0.0.0/24" } }] }] });
  expect(answerTo(fromHosts, call)).toBe(200);
});

it("applies egress rules to pods and to hosts", () => {
  const to = (...peers: object[]) => policyOf({ policyTypes: ["Egress"], egress: [{ to: peers }] });
  const [toWeb, toHost] = [
    to({ podSelector: { matchLabels: { app: "web" } } }),
    to({ ipBlock: { cidr: "10.0.0.2/32" } }),
  ];
  expect(answerTo(toWeb, { pod: "batch" })).toBe(200);
  expect(answerTo(toHost, { pod: "batch" })).toContain("no egress rule");
  expect(answerTo(toHost, { pod: "batch", isInstancePod: false })).toBe(200);
  expect(answerTo(toWeb, { pod: "batch", isInstancePod: false })).toContain(
    "allows pod batch to call 10.0.0.2 on port 80",
  );
  expect(answerTo(toWeb, { pod: "deleted" })).toContain("the calling pod is gone");
});

it("matches a block only in the address family of the Service", () => {
  const policy = policyOf({ ingress: [{ from: [{ ipBlock: { cidr: "::/0" } }] }] });
  expect(answerTo(policy, { pod: "front" })).toBe(200);
  expect(answerTo(policy, { pod: "front", families: { [WEB]: "IPv6" } })).toBe(200);
  expect(answerTo(policy, { pod: "front", families: { [WEB]: "IPv4" } })).toContain("no ingress");
});

it("lets a pod call itself", () => {
  const network = new NetworkPolicies(
    () => ({ self: "a", members: new Map() }) as never,
    () => NO_ROUTES,
  );
  const pods = [podOf("web-1", {}, { [`${WEB}/1`]: {} }), podOf("web-2", {})];
  network.update({ cluster: "east", namespaces: {}, policies: [policyOf({})], pods });
  const isDenied = ({ uid }: LocalPod) => {
    const pod = network.describe(uid, { tags: { [CLUSTER_TAG]: "east" } } as never);
    const request = {
      service: WEB,
      instance: "1",
      port: 80,
      peer: "a",
      caller: "spiffe://d/ns/default/sa/web",
      pod,
    };
    return network.check(request as InboundRequest) !== undefined;
  };
  expect(pods.map(isDenied)).toEqual([false, true]);
});

it.each(["", "shop/edge"])("describes the pod beside the other fields of an opening", (gateway) => {
  const fields = {
    parent: "shop/web",
    isAccessOnly: false,
    selecting: "",
    pin: "7",
    path: "/a",
    gateway,
  };
  const text = formatExtension(fields);
  expect(parseExtension(withPod(text, "east;;"))).toEqual({
    ...parseExtension(text),
    pod: "east;;",
  });
});

it("gives a server its caller's address for bytes and direct calls, if a pod of the cluster calls", () => {
  const network = new NetworkPolicies(
    () => ({}) as never,
    () => NO_ROUTES,
  );
  const instances = { "default/web/a": { 80: 8080 }, "default/db/a": { 80: 8080 } };
  const server = { ...podOf("web-1", {}, instances), dialledDirectly: ["default/db/a"] };
  const pods = [podOf("front", {}), { ...server, networkPath: "/run/netns/web" }];
  network.update({ cluster: "east", policies: [], namespaces: {}, pods });
  const to = { protocol: "http", tags: { [CLUSTER_TAG]: "east" } } as never;
  const description = network.describe("front", to, "tcp");
  const addressOf = (service: string, more: object, host = "10.244.1.1") => {
    const caller = "spiffe://example.org/ns/default/sa/front";
    const call = { instance: { service, id: "a" } as never, isTunnel: true, caller, description };
    return network.originOf({ ...call, ...more }, host)?.address;
  };
  expect(network.describe("front", to, "http")).toBe("");
  expect([
    addressOf(WEB, {}),
    addressOf(WEB, {}, "fd00::1"),
    addressOf("default/db", { isTunnel: false }),
    addressOf(WEB, { isTunnel: false }),
    addressOf(WEB, { caller: "spiffe://example.org/node/h1" }),
    addressOf(WEB, { description: description.replace("east", "west") }),
  ]).toEqual(["10.244.0.9", "fd00::9", "10.244.0.9", undefined, undefined, undefined]);
});
