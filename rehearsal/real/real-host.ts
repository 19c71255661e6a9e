/** A host of a real run: an agent, and one process for its applications. Faults take both. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { AgentProcess, AgentRun } from "../../lab/real/agent-process.ts";
import type { Mesh } from "../mesh.ts";
import { conditionOf, type Trouble } from "../model/instance.ts";
import type { Change, Entrance, Ports, Setup } from "./contract.ts";

export class RealHost {
  readonly name: string;
  readonly agent: AgentProcess;
  readonly #mesh: Mesh;
  readonly #program: string;
  readonly #troubles = new Map<string, Set<Trouble>>();
  #applications: ChildProcess | undefined;

  /** `program` speaks contract.ts. */
  constructor(name: string, agent: AgentProcess, mesh: Mesh, program: string) {
    this.name = name;
    this.agent = agent;
    this.#mesh = mesh;
    this.#program = program;
  }

  /** Undefined while clients would avoid the host. */
  get entrance(): Entrance | undefined {
    const { life } = this.agent;
    return life?.isPaused === false ? this.#entranceOf(life) : undefined;
  }

  start(): Promise<void> {
    return this.agent.start((life) => this.#startApplications(life));
  }

  async kill(): Promise<void> {
    this.#applications?.kill("SIGKILL");
    await this.agent.kill();
  }

  async leave(): Promise<void> {
    await this.agent.leave();
    this.#applications?.kill("SIGKILL");
  }

  pause(): void {
    this.agent.pause();
    this.#applications?.kill("SIGSTOP");
  }

  resume(): void {
    this.agent.resume();
    this.#applications?.kill("SIGCONT");
  }

  /** Returns a function that ends the trouble. */
  trouble(service: string, trouble: Trouble): () => void {
    const troubles = this.#troubles.get(service) ?? new Set();
    this.#troubles.set(service, troubles.add(trouble));
    this.#tell(service);
    return () => {
      troubles.delete(trouble);
      this.#tell(service);
    };
  }

  #tell(service: string): void {
    const condition = conditionOf([...(this.#troubles.get(service) ?? [])]);
    // A process that has been killed is told again when it starts.
    this.#applications?.send({ service, condition } satisfies Change, () => undefined);
  }

  #entranceOf({ proxy, client }: AgentRun): Entrance {
    return { proxy, socket: client.socket, gatewayHost: this.agent.gatewayHost };
  }

  async #startApplications(life: AgentRun): Promise<void> {
    const { services } = this.#mesh;
    const own = [...services.values()].filter(({ hosts }) => hosts.includes(this.name));
    const child = fork(this.#program, { serialization: "advanced", execArgv: [] });
    this.#applications = child;
    child.send({ ...this.#entranceOf(life), own, services } satisfies Setup);
    const [ports] = (await Promise.race([once(child, "message"), once(child, "exit")])) as [Ports];
    if (child.exitCode !== null || child.killed) throw new Error(`${this.#program} has ended`);
    for (const service of this.#troubles.keys()) this.#tell(service);
    for (const { key, name, port, protocol } of own) {
      if (protocol === "actor") continue;
      const body = { protocol, ports: [{ port: ports[name], servicePort: port }] };
      await life.client.request("PUT", `/v1/services/${key}/${this.agent.name}`, { body });
    }
  }
}
