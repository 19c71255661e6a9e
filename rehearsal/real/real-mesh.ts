/** The mesh of a file as real agents on this machine, behind a relay that delays and cuts their paths. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentClient } from "../../agent/api/agent-client.ts";
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import { AgentProcess } from "../../lab/real/agent-process.ts";
import { Dialers } from "../../lab/real/dialers.ts";
import { Relay } from "../../lab/real/relay.ts";
import { Paths } from "../../sim/network/paths.ts";
import { createAuthority } from "../../transport/identity/authority.ts";
import { issueIdentity } from "../../transport/identity/issue.ts";
import type { Mesh } from "../mesh.ts";
import { inForce } from "../model/policies.ts";
import { planOf } from "../run.ts";
import { loopbackAddress, withMovedGateways } from "./gateways.ts";
import { RealHost } from "./real-host.ts";

const SEEDS = 3;
const FORM_MS_MAX = 60_000;
const POLL_MS = 200;

export class RealMesh implements AsyncDisposable {
  readonly mesh: Mesh;
  readonly hosts: RealHost[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "grapevine-real-"));
  readonly #zones: readonly number[];
  readonly #relay: Relay;
  readonly #atExit = () => {
    for (const host of this.hosts) void host.kill();
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  };

  constructor(mesh: Mesh) {
    this.mesh = mesh;
    this.#zones = [...mesh.zones.values()].flatMap((hosts, zone) => hosts.map(() => zone));
    const pids = () =>
      new Map(
        this.hosts.flatMap(({ agent: { pid, node } }) => (pid ? [[pid, node] as const] : [])),
      );
    const paths = new Paths(1, planOf(mesh, 1).network, (node) => this.#zones[node] ?? 0, {
      get now() {
        return Math.round(performance.now() * 1_000);
      },
    });
    this.#relay = new Relay(paths, new Dialers(pids), 1);
    process.once("exit", this.#atExit);
  }

  /** The first agent. */
  get client(): AgentClient {
    return this.hosts[0]?.agent.life?.client as AgentClient;
  }

  /** By default, the applications are stand-ins that do what the file says. */
  async start(
    program = createRequire(import.meta.url).resolve("#rehearsal-stand-in"),
  ): Promise<void> {
    await this.#prepare(program);
    const [first, ...others] = this.hosts;
    await first?.start();
    const { policies, namespace } = this.mesh;
    if (policies.length > 0) {
      const body = { objects: inForce(policies, namespace).map(withMovedGateways) };
      await this.client.request("PUT", `/v1/policies?namespace=${namespace}`, { body });
    }
    for (const host of others) await host.start();
    const deadline = performance.now() + FORM_MS_MAX;
    while (!(await this.#isFormed())) {
      if (performance.now() > deadline)
        throw new GrapevineError("unreachable", "the mesh did not form");
      await sleep(POLL_MS);
    }
  }

  /** Cuts these hosts off from the others; returns a function that heals that. */
  cut(hosts: readonly RealHost[]): () => void {
    const nodesOf = (some: readonly RealHost[]) => new Set(some.map(({ agent }) => agent.node));
    const [near, far] = [
      nodesOf(hosts),
      nodesOf(this.hosts.filter((host) => !hosts.includes(host))),
    ];
    const whole = { block: "cut", loss: 0, delayUs: 0, jitterUs: 0, bytesPerSecond: 0 } as const;
    const faults = [
      { ...whole, from: near, to: far },
      { ...whole, from: far, to: near },
    ];
    for (const fault of faults) this.#relay.addFault(fault);
    return () => {
      for (const fault of faults) this.#relay.removeFault(fault);
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.kill()));
    this.#relay.close();
    process.off("exit", this.#atExit);
    this.#atExit();
  }

  async #prepare(program: string): Promise<void> {
    const { mesh } = this;
    const [folder, dir] = [this.#folder, join(this.#folder, "authority")];
    createAuthority(dir, "rehearsal", undefined);
    const gateOf = async (node: number) => ({
      control: await this.#relay.gate(node),
      link: await this.#relay.gate(node),
    });
    const allGates = await Promise.all(mesh.hosts.map((_, node) => gateOf(node)));
    const zoneNames = [...mesh.zones.keys()];
    for (const [node, gates] of allGates.entries()) {
      const labelOf = (names: readonly string[], at: number) =>
        names.every(isLabel) ? (names[at] as string) : `n${at}`;
      const [name, zone] = [labelOf(mesh.hosts, node), labelOf(zoneNames, this.#zones[node] ?? 0)];
      const rights = { services: ["*/*"], policies: ["*/*"], gateways: ["*/*"] };
      const { bundle, id } = issueIdentity({ dir, passphrase: undefined, name, zone, ...rights });
      writeFileSync(join(folder, `${name}.id`), bundle, { mode: 0o600 });
      const seeds = allGates.slice(0, Math.min(node, SEEDS)).map(({ control }) => control.address);
      const isEntrance = mesh.clients.some(
        ({ call, via }) => call.gateway && via.includes(mesh.hosts[node] as string),
      );
      const gatewayHost = isEntrance ? loopbackAddress() : undefined;
      const place = {
        folder,
        node,
        id,
        name,
        zone,
        gates,
        seeds,
        gatewayHost,
        namespace: mesh.namespace,
      };
      this.hosts.push(
        new RealHost(mesh.hosts[node] as string, new AgentProcess(place), mesh, program),
      );
    }
  }

  async #isFormed(): Promise<boolean> {
    const wanted = [...this.mesh.services.values()].flatMap(({ hosts }) => hosts).length;
    const counts = this.hosts.map(async ({ agent }) => {
      const client = agent.life?.client;
      if (client === undefined) throw new Error("an agent has ended before the mesh formed");
      const instances = (await client.get("/v1/services")).flatMap((each) => each.instances);
      const hosts = (await client.get("/v1/actors")).flatMap((each) => each.hosts);
      return instances.length + hosts.length;
    });
    return (await Promise.all(counts)).every((count) => count >= wanted);
  }
}
