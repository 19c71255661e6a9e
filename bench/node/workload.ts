/** The pods and Services that fill the node n1, and how to tell that its agent has caught up with them. */
import { setTimeout as delay } from "node:timers/promises";
import { type Cluster, until } from "../../test/kubernetes/lab.ts";
import { grapevine } from "../../test/kubernetes/mesh.ts";
import { object, pod } from "../../test/kubernetes/workloads.ts";

/** The most that a route can have. */
const PARENTS = 32;
const BATCH_OBJECTS = 250;
/** kubectl creates one object after the other. */
const CLIENTS = 4;
const PATIENCE_MS = 900_000;
const CHECK_MS = 3_000;
const IDLE = { image: "localhost/pause:1" };
/** Otherwise, a container gets seven variables for each Service, and cannot start with 5,000. */
const NO_LINKS = { enableServiceLinks: false };
const PROBE = { exec: { command: ["test", "!", "-e", "/tmp/unready"] }, failureThreshold: 1 };

export const names = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`);

function service(key: string, selector?: object): object {
  const spec = { selector, ports: [{ name: "http", port: 80 }] };
  return object("v1", "Service", key, { spec });
}

/** A pod with an account and a Service of its own. */
export function application(name: string): object[] {
  const own = pod(`full/${name}`, "n1", { container: IDLE, spec: NO_LINKS });
  return [...own, service(`full/${name}`, { app: name })];
}

/** Another pod of app-0. Its account is new, so the node needs a new certificate. */
export function replica(name: string): object[] {
  const container = { ...IDLE, readinessProbe: { ...PROBE, periodSeconds: 2, timeoutSeconds: 10 } };
  return pod(`full/${name}`, "n1", { app: "app-0", account: name, container, spec: NO_LINKS });
}

/** Services without pods. Their routes make the mesh serve them, so all pods capture them. */
export function routed(all: readonly string[]): object[] {
  const groups = Map.groupBy(all, (_, at) => Math.floor(at / PARENTS));
  const routes = [...groups.values()].map((group) => {
    const parentRefs = group.map((name) => ({ group: "", kind: "Service", name }));
    const backendRefs = [{ namespace: "full", name: "app-0", port: 80 }];
    const spec = { parentRefs, rules: [{ backendRefs }] };
    return object("gateway.networking.k8s.io/v1", "HTTPRoute", `others/${group[0]}`, { spec });
  });
  return [...all.map((name) => service(`others/${name}`)), ...routes];
}

export class Workload {
  readonly #cluster: Cluster;
  readonly #progress: (text: string) => void;

  constructor(cluster: Cluster, progress: (text: string) => void) {
    this.#cluster = cluster;
    this.#progress = progress;
  }

  async enrol(namespace: string): Promise<void> {
    await this.#cluster.kubectl("label", "namespace", namespace, "grapevine.dev/mesh=enabled");
  }

  async create(items: readonly object[]): Promise<void> {
    const { lab, env } = this.#cluster;
    const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    await lab.run("lab", ["kubectl", "create", "--validate=false", "-f", "-"], { env, input });
  }

  /** In no particular order. */
  async createMany(all: readonly object[]): Promise<void> {
    const batches = Map.groupBy(all, (_, at) => Math.floor(at / BATCH_OBJECTS)).values();
    let created = 0;
    const work = async () => {
      for (const batch of batches) {
        await this.create(batch);
        created += batch.length;
        this.#progress(`${created} of ${all.length} objects are created`);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, work));
  }

  async makeUnready(name: string): Promise<void> {
    await this.#cluster.exec(`full/${name}`, "touch /tmp/unready");
  }

  /** Resolves once so many pods have a listener, and rules for so many Services. */
  async captured(pods: number, services: number): Promise<void> {
    const count = `nsenter --net=$ns nft list set inet grapevine ends4 | grep -o ' \\. 80' | wc -l`;
    // Listing the rules of all pods takes long, so it ends at the first that lacks some.
    const script = `for ns in /run/netns/*; do n=$(${count}); [ $n = ${services} ] || break; done; echo $n`;
    await this.#await("pods are captured", pods, async () => {
      const listed = await grapevine(this.#cluster, "n1", "capture list");
      return listed.match(/^full\/.* captured/gm)?.length ?? 0;
    });
    await this.#await("Services are captured", services, async () =>
      Number(await this.#cluster.lab.run("n1", ["sh", "-c", script])),
    );
  }

  /** Resolves once so many Services are signed. It asks the other node, whose memory is not measured. */
  signed(services: number): Promise<void> {
    return this.#await("Services are signed", services, async () => {
      const listed = await grapevine(this.#cluster, "n2", "policy get service");
      return listed.match(/^Service /gm)?.length ?? 0;
    });
  }

  /** Resolves once app-0 has so many instances. */
  offered(instances: number): Promise<void> {
    return this.#await("instances are offered", instances, async () => {
      const listed = await grapevine(this.#cluster, "n1", "services full/app-0");
      return listed.match(/k8s-n1-/g)?.length ?? 0;
    });
  }

  async #await(what: string, wanted: number, count: () => Promise<number>): Promise<void> {
    await until(async () => {
      const found = await count();
      if (found === wanted) return;
      this.#progress(`${found} of ${wanted} ${what}`);
      await delay(CHECK_MS);
      throw new Error(`${found} instead of ${wanted} ${what}`);
    }, PATIENCE_MS);
  }
}
