/** A namespace in which real programs run: without the label, with it, or with it and closed by a policy. */
import type { Pod } from "../../../agent/kubernetes/objects.ts";
import { CAPTURE_PORT } from "../../../transport/capture/contract.ts";
import { SERVERS_IMAGE } from "../images.ts";
import { until } from "../lab.ts";
import { grapevine } from "../mesh.ts";
import { east } from "../shared-lab.ts";
import { object, pod } from "../workloads.ts";

export const MODES = ["plain", "labelled", "closed"] as const;
type Mode = (typeof MODES)[number];

/** A container that runs a shell script. */
export function running(name: string, script: string, more: object = {}): object {
  return { name, image: SERVERS_IMAGE, command: ["sh", "-ec", script], ...more };
}

export class Site {
  readonly mode: Mode;
  readonly namespace: string;
  /** The names of pods by their addresses, also of those that have gone. */
  readonly #names = new Map<string, string>();

  constructor(name: string, mode: Mode) {
    this.mode = mode;
    this.namespace = `${name}-${mode}`;
  }

  /** `policies`: the specs of those that close it. By default, they admit its own pods. */
  async create(policies: readonly object[] = [{ allow: [{ from: [`${this.namespace}/*`] }] }]) {
    const { mode, namespace } = this;
    const labels = mode === "plain" ? {} : { "grapevine.dev/mesh": "enabled" };
    await east.apply([
      object("v1", "Namespace", namespace, { metadata: { name: namespace, labels } }),
      ...(mode === "closed" ? policies : []).map((spec, at) =>
        object("grapevine.dev/v1", "AccessPolicy", `${namespace}/policy-${at}`, { spec }),
      ),
    ]);
  }

  async remove(): Promise<void> {
    await east.kubectl("delete", "namespace", this.namespace, "--wait=false");
  }

  kubectl(...args: string[]): Promise<string> {
    return east.kubectl("-n", this.namespace, ...args);
  }

  async exec(name: string, script: string): Promise<string> {
    return (await east.exec(`${this.namespace}/${name}`, script)).trim();
  }

  async addService(name: string, spec: object): Promise<void> {
    await east.apply([object("v1", "Service", `${this.namespace}/${name}`, { spec })]);
  }

  /** Resolves once its containers run. */
  async startPod(name: string, node: string, app: string, spec: object) {
    const more = { app, account: app, spec: { terminationGracePeriodSeconds: 1, ...spec } };
    await east.apply(pod(`${this.namespace}/${name}`, node, more));
    await this.kubectl(
      "wait",
      "--for=jsonpath={.status.phase}=Running",
      "--timeout=300s",
      `pod/${name}`,
    );
    const { status } = await east.get<Pod>("-n", this.namespace, "pod", name);
    for (const { ip } of status?.podIPs ?? []) this.#names.set(ip, name);
  }

  /** Connections that are made before this would stay outside the mesh, and prove nothing. */
  async offered(service: string, name: string): Promise<void> {
    if (this.mode === "plain") return;
    for (const node of east.nodes) {
      const list = () => grapevine(east, node, `services ${this.namespace}/${service}`);
      await until(async () => (await list()).includes(`${name}-`));
    }
  }

  /** Whether the agent holds a connection of this pod. */
  async isCaptured(name: string): Promise<boolean> {
    const port = CAPTURE_PORT.toString(16).toUpperCase();
    const sockets = await this.exec(name, "cat /proc/net/tcp /proc/net/tcp6");
    return new RegExp(`:${port} \\w+:\\w+ 01 `).test(sockets);
  }

  /** Replaces the addresses of pods with their names, and any other with "a node". */
  named(text: string): string {
    return text.replaceAll(/\d+(?:\.\d+){3}/g, (address) => this.#names.get(address) ?? "a node");
  }
}
