/** Two agents and an instance at the far one; clients reach it through a port of the near one. */
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

export class AgentPair implements AsyncDisposable {
  readonly fleet: Fleet;
  readonly #near: AgentProcess;
  readonly #far: AgentProcess;

  private constructor(fleet: Fleet, near: AgentProcess, far: AgentProcess) {
    this.fleet = fleet;
    this.#near = near;
    this.#far = far;
  }

  static async start(
    env: Record<string, string> = {},
    nearArgs: readonly string[] = [],
  ): Promise<AgentPair> {
    const fleet = new Fleet();
    try {
      const far = await fleet.agent("far", { env });
      const near = await fleet.agent("near", { join: far.bind, env, args: nearArgs });
      return new AgentPair(fleet, near, far);
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** In the order of `pids`. */
  get both(): readonly [far: AgentProcess, near: AgentProcess] {
    return [this.#far, this.#near];
  }

  get pids(): readonly number[] {
    return [this.#far.pid, this.#near.pid];
  }

  /** Registers an instance of a service, and returns the port of the near agent that leads to it. */
  async offer(
    service: string,
    port: number,
    protocol: "http" | "tcp" | "grpc" = "http",
  ): Promise<number> {
    const body = { protocol, ports: [{ port }] };
    await this.fleet.api(this.#far, "PUT", `/v1/services/default/${service}/one`, body);
    await eventually(
      `the near agent knows ${service}`,
      10_000,
      async () => (await this.fleet.api(this.#near, "GET", "/v1/services")) as { name: string }[],
      (services) => services.some(({ name }) => name === service),
    );
    const forward = { service, listen: "127.0.0.1:0" };
    const answer = await this.fleet.api(this.#near, "PUT", "/v1/forwards", forward);
    return Number((answer as { listen: string }).listen.split(":").at(-1));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.fleet[Symbol.asyncDispose]();
  }
}
