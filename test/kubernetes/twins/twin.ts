/** One of two namespaces with the same objects, of which only one is labelled. */
import type { Pod } from "../../../agent/kubernetes/objects.ts";
import { east } from "../shared-lab.ts";
import { allReady, object, pod } from "../workloads.ts";
import { CLIENT, SERVER } from "./programs.ts";

export const KINDS = ["http", "keep-alive", "http2", "grpc", "tcp", "kept tcp"] as const;
export type Kind = (typeof KINDS)[number];

/** By "KIND HOST": "POD from CALLER", or what went wrong. */
export type Sights = Record<string, string>;

const PORTS = [
  { name: "http", port: 8080, targetPort: "web" },
  { name: "http-two", port: 8081 },
  { name: "grpc", port: 8082 },
  { name: "bytes", port: 7000 },
];
const SERVICES: Readonly<Record<string, object>> = {
  plain: { ipFamilyPolicy: "RequireDualStack" },
  six: { ipFamilies: ["IPv6"] },
  headless: { clusterIP: "None" },
  published: { publishNotReadyAddresses: true },
  exposed: { type: "NodePort" },
  sticky: { sessionAffinity: "ClientIP" },
  local: { internalTrafficPolicy: "Local" },
};

export const HOSTS = [...Object.keys(SERVICES), "server.headless", "alias", "manual"];

export class Twin {
  readonly namespace: string;
  /** The names of pods by their addresses, also of those that have gone. */
  readonly #names = new Map<string, string>();

  constructor(namespace: string) {
    this.namespace = namespace;
  }

  kubectl(...args: string[]): Promise<string> {
    return east.kubectl("-n", this.namespace, ...args);
  }

  async create(): Promise<void> {
    const { namespace } = this;
    const service = (name: string, spec: object) =>
      object("v1", "Service", `${namespace}/${name}`, { spec: { ports: PORTS, ...spec } });
    const container = { command: ["node", "-e", CLIENT] };
    const spec = { terminationGracePeriodSeconds: 1 };
    await east.apply([
      object("v1", "Namespace", namespace),
      ...Object.entries(SERVICES).map(([name, more]) =>
        service(name, { selector: { app: "server" }, ...more }),
      ),
      service("alias", {
        type: "ExternalName",
        externalName: `plain.${namespace}.svc.cluster.local`,
      }),
      service("manual", {}),
      ...pod(`${namespace}/far`, "n1", { container, spec }),
      ...pod(`${namespace}/near`, "n2", { container, spec }),
    ]);
    await this.startServer();
  }

  async startServer(): Promise<void> {
    const { namespace } = this;
    const container = {
      command: ["node", "-e", `{${SERVER}}{${CLIENT}}`],
      ports: [{ name: "web", containerPort: 8080 }],
      readinessProbe: {
        httpGet: { port: "web", path: "/ready" },
        periodSeconds: 1,
        timeoutSeconds: 10,
      },
    };
    const spec = { hostname: "server", subdomain: "headless" };
    await east.apply(pod(`${namespace}/server`, "n2", { container, spec }));
    await allReady(east, namespace);
    const { items } = await east.get<{ items: Pod[] }>("-n", namespace, "pods");
    for (const { metadata, status } of items) {
      for (const { ip } of status?.podIPs ?? []) this.#names.set(ip, metadata.name);
    }
    const server = items.find(({ metadata }) => metadata.name === "server");
    const slice = object("discovery.k8s.io/v1", "EndpointSlice", "manual", {
      metadata: { name: "manual", namespace, labels: { "kubernetes.io/service-name": "manual" } },
      addressType: "IPv4",
      ports: PORTS.map(({ name, port }) => ({ name, port })),
      endpoints: [{ addresses: [server?.status?.podIP] }],
    });
    await east.apply([slice]);
  }

  async look(
    from: string,
    hosts: readonly string[],
    kinds: readonly Kind[] = KINDS,
  ): Promise<Sights> {
    const probes = hosts.flatMap((host) => kinds.map((kind) => [kind, host]));
    const command = `curl -sS 127.0.0.1:7777 -d '${JSON.stringify(probes)}'`;
    const answers: string[] = JSON.parse(await east.exec(`${this.namespace}/${from}`, command));
    return Object.fromEntries(
      probes.map((probe, at) => [probe.join(" "), this.#describe(`${answers[at]}`)]),
    );
  }

  #describe(answer: string): string {
    // kube-proxy refuses with ICMP, which the kernel rations.
    if (answer === "ECONNREFUSED" || answer === "ETIMEDOUT") return "not connected";
    if (!answer.startsWith("{")) return answer;
    const { pod: server, peer, forwarded } = JSON.parse(answer);
    const named = this.#names.get(peer);
    if (named !== undefined) return `${server} from ${named}`;
    const through = this.#names.get(forwarded);
    return `${server} from ${through === undefined ? "a node" : `a node for ${through}`}`;
  }
}
