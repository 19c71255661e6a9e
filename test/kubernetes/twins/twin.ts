/** One of two namespaces with the same objects, of which only one is labelled. */
import { readFileSync } from "node:fs";
import type { Pod } from "../../../agent/kubernetes/objects.ts";
import { TOOLS_IMAGE } from "../images.ts";
import { ADDRESSES, until } from "../lab.ts";
import { east, lab } from "../shared-lab.ts";
import { allReady, curl, object, pod } from "../workloads.ts";
import type { Probe } from "./client/main.ts";

export type Kind = Probe["kind"];
/** "far" runs on n1 and "near" on n2, as the server does. "guest" runs on n1, in a namespace of its own. */
export type Caller = "far" | "near" | "guest" | "server";

export interface Sight {
  readonly kind: Kind;
  readonly target: string;
  /** "POD from CALLER", or what went wrong. */
  readonly seen: string;
}

/** The second port has HTTP/2 behind a name that says "http". */
const PORTS = [
  { name: "http", port: 8080 },
  { name: "http-two", port: 8081 },
  { name: "grpc", port: 8082 },
  { name: "bytes", port: 7000 },
];
const PORT_OF: Readonly<Record<Kind, string>> = {
  http: "http",
  "keep-alive": "http",
  http2: "http-two",
  "kept http2": "http-two",
  grpc: "grpc",
  tcp: "bytes",
  "kept tcp": "bytes",
};
export const KINDS = Object.keys(PORT_OF) as readonly Kind[];

/** The Service "named" has each port twice, and finds the pod's by a name that two containers use. */
const SHIFT = 10_000;
const NAMED_PORTS = PORTS.flatMap(({ name, port }) => [
  { name, port, targetPort: name },
  { name: `${name}-again`, port: port + SHIFT, targetPort: name },
]);
const SERVICES: Readonly<Record<string, object>> = {
  plain: { ipFamilyPolicy: "RequireDualStack" },
  six: { ipFamilies: ["IPv6"] },
  named: { ports: NAMED_PORTS },
  headless: { clusterIP: "None" },
  peers: { clusterIP: "None", publishNotReadyAddresses: true },
  published: { publishNotReadyAddresses: true },
  exposed: { type: "NodePort" },
  sticky: { sessionAffinity: "ClientIP" },
  local: { internalTrafficPolicy: "Local" },
};
export const TARGETS = [
  ...Object.keys(SERVICES),
  ...["named again", "server.headless", "alias", "manual", "node port", "address"],
];

const PROGRAMS = { name: "programs", configMap: { name: "programs" } };

function containerOf(program: "client" | "server") {
  return {
    name: program,
    image: TOOLS_IMAGE,
    command: ["node", `/programs/${program}.mts`],
    volumeMounts: [{ name: PROGRAMS.name, mountPath: "/programs" }],
  };
}

/** kube-proxy refuses with ICMP, which the kernel would ration, so that callers would wait instead. */
export async function liftIcmpLimits(): Promise<void> {
  const script = "cd /proc/sys/net; echo 0 >ipv4/icmp_ratemask; echo 0 >ipv6/icmp/ratelimit";
  await Promise.all(east.nodes.map((node) => lab.run(node, ["sh", "-ec", script])));
}

export class Twin {
  readonly namespace: string;
  readonly guests: string;
  /** The names of pods by their addresses, also of those that have gone. */
  readonly #names = new Map<string, string>();
  #nodePorts: readonly { name: string; nodePort: number }[] = [];
  /** That of the newest pod "server". */
  #address = "";

  constructor(namespace: string) {
    this.namespace = namespace;
    this.guests = `${namespace}-guests`;
  }

  kubectl(...args: string[]): Promise<string> {
    return east.kubectl("-n", this.namespace, ...args);
  }

  async create(callers: readonly Caller[]): Promise<void> {
    const read = (program: string) => readFileSync(new URL(`${program}/main.ts`, import.meta.url));
    const data = { "client.mts": `${read("client")}`, "server.mts": `${read("server")}` };
    const spec = { containers: [containerOf("client")], volumes: [PROGRAMS] };
    await east.apply([
      ...[this.namespace, this.guests].flatMap((namespace) => [
        object("v1", "Namespace", namespace),
        object("v1", "ConfigMap", `${namespace}/programs`, { data }),
      ]),
      ...callers.flatMap((name) => pod(this.#keyOf(name), name === "near" ? "n2" : "n1", { spec })),
    ]);
    await this.createServices();
    await this.startServer();
    if (callers.includes("guest")) await this.#learnNames(this.guests);
  }

  async createServices(): Promise<void> {
    const { namespace } = this;
    const service = (name: string, spec: object) =>
      object("v1", "Service", `${namespace}/${name}`, { spec: { ports: PORTS, ...spec } });
    const externalName = `plain.${namespace}.svc.cluster.local`;
    await east.apply([
      ...Object.entries(SERVICES).map(([name, more]) =>
        service(name, { selector: { app: "server" }, ...more }),
      ),
      service("alias", { type: "ExternalName", externalName }),
      service("manual", {}),
    ]);
    const ports = await this.kubectl("get", "service", "exposed", "-o", "jsonpath={.spec.ports}");
    this.#nodePorts = JSON.parse(ports);
  }

  /** Only the pod "server" has a name of its own in DNS, and is the endpoint of the Service "manual". */
  async startServer(name = "server", node = "n2"): Promise<void> {
    const { namespace } = this;
    const portsAt = (shift: number) =>
      PORTS.map(({ name, port }) => ({ name, containerPort: port + shift }));
    const httpGet = { port: 8080, path: "/ready" };
    const server = {
      ...containerOf("server"),
      ports: portsAt(0),
      readinessProbe: { httpGet, periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 1 },
    };
    const spec = {
      hostname: name,
      subdomain: "headless",
      containers: [server, { ...containerOf("client"), ports: portsAt(SHIFT) }],
      volumes: [PROGRAMS],
      terminationGracePeriodSeconds: 600,
    };
    await east.apply(pod(`${namespace}/${name}`, node, { app: "server", spec }));
    const pods = await this.#learnNames(namespace);
    if (name !== "server") return;
    this.#address = pods.find(({ metadata }) => metadata.name === name)?.status?.podIP ?? "";
    const slice = object("discovery.k8s.io/v1", "EndpointSlice", "manual", {
      metadata: { name: "manual", namespace, labels: { "kubernetes.io/service-name": "manual" } },
      addressType: "IPv4",
      ports: PORTS,
      endpoints: [{ addresses: [this.#address] }],
    });
    await east.apply([slice]);
  }

  async tell(state: "ready" | "unready" | "lingering" | "crashed" | "exited"): Promise<void> {
    const call = curl(east, `${this.namespace}/server`, `localhost:8080/set/${state}`);
    // The container's end takes curl with it.
    await (state === "exited" ? call.catch(() => {}) : call);
  }

  async look(from: Caller, targets: readonly string[], kinds: readonly Kind[]): Promise<Sight[]> {
    const asked = targets.flatMap((target) => kinds.map((kind) => ({ kind, target })));
    const answers = await this.#command<string>(from, "look", asked);
    return asked.map((each, at) => ({ ...each, seen: this.#describe(`${answers[at]}`) }));
  }

  /** Repeats calls in the background. The result ends that, and gives each sight with its count. */
  async startCalls(from: Caller, targets: readonly string[], kinds: readonly Kind[]) {
    const asked = targets.flatMap((target) => kinds.map((kind) => ({ kind, target })));
    await this.#command(from, "start", asked);
    return async (): Promise<(Sight & { count: number })[]> => {
      const tallies = await this.#command<Record<string, number>>(from, "stop", []);
      return asked.flatMap((each, at) =>
        Object.entries(tallies[at] ?? {}).map(([answer, count]) => {
          return { ...each, seen: this.#describe(answer), count };
        }),
      );
    };
  }

  async closeConnections(from: Caller): Promise<void> {
    await until(() => this.#command(from, "forget", []));
  }

  #keyOf(caller: Caller): string {
    return `${caller === "guest" ? this.guests : this.namespace}/${caller}`;
  }

  async #learnNames(namespace: string): Promise<Pod[]> {
    await allReady(east, namespace);
    const { items } = await east.get<{ items: Pod[] }>("-n", namespace, "pods");
    for (const { metadata, status } of items) {
      for (const { ip } of status?.podIPs ?? []) this.#names.set(ip, metadata.name);
    }
    return items;
  }

  async #command<Answer>(from: Caller, command: string, asked: readonly Omit<Sight, "seen">[]) {
    const probes = JSON.stringify(asked.map(({ kind, target }) => this.#probe(kind, target)));
    const script = `curl -sS 127.0.0.1:7777/${command} -d '${probes}'`;
    return JSON.parse(await east.exec(this.#keyOf(from), script)) as Answer[];
  }

  #probe(kind: Kind, target: string): Probe {
    const isOfKind = ({ name }: { name: string }) => name === PORT_OF[kind];
    const port = PORTS.find(isOfKind)?.port ?? 0;
    const domain = `${this.namespace}.svc.cluster.local`;
    switch (target) {
      case "address":
        return { kind, host: this.#address, port };
      case "node port":
        return { kind, host: ADDRESSES.n1, port: this.#nodePorts.find(isOfKind)?.nodePort ?? 0 };
      case "named again":
        return { kind, host: `named.${domain}.`, port: port + SHIFT };
      default:
        return { kind, host: `${target}.${domain}.`, port };
    }
  }

  #describe(answer: string): string {
    if (answer === "ECONNREFUSED") return "refused";
    if (answer === "EHOSTUNREACH" || answer === "ETIMEDOUT") return "unreachable";
    if (!answer.startsWith("{")) return answer;
    const { pod: server, peer, forwarded } = JSON.parse(answer);
    const named = this.#names.get(peer);
    if (named !== undefined) return `${server} from ${named}`;
    const through = this.#names.get(forwarded);
    return `${server} from ${through === undefined ? "a node" : `a node for ${through}`}`;
  }
}
