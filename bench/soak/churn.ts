/** What comes and goes in a mesh under requests. Each step does one thing, and checks its result. */
import { rmSync } from "node:fs";
import { Agent } from "node:http";
import { type AgentProcess, type Fleet, get } from "../../test/support/fleet.ts";
import { eventually } from "../../test/support/polling.ts";
import { callApi } from "../harness/local-api.ts";
import { SHAPES } from "../sizes/policies.ts";

const POLICIES_AT_A_TIME = 20;
/** Names of policies recur, because a deletion is meant to be remembered for months. */
const POLICY_NAMES = 100;
const REQUESTS_AT_A_TIME = 8;

export class Churn {
  readonly counts = { requests: 0, failed: 0, instances: 0, policies: 0, agents: 0 };
  /** Failed requests, by the agent's error. */
  readonly failures = new Map<string, number>();
  readonly #fleet: Fleet;
  readonly #agents: readonly [AgentProcess, AgentProcess];
  readonly #port: number;
  readonly #instancesAtATime: number;
  readonly #connections = new Agent({ keepAlive: true });
  #visitor: AgentProcess | undefined;

  /**
   * `port`: where the service of all instances listens. Requests go to instances in the middle of their
   * life, of which `instancesAtATime` must make several seconds: an agent whose instances change
   * constantly tells the others only once a second.
   */
  constructor(
    fleet: Fleet,
    agents: readonly [AgentProcess, AgentProcess],
    port: number,
    instancesAtATime: number,
  ) {
    this.#instancesAtATime = instancesAtATime;
    this.#fleet = fleet;
    this.#agents = agents;
    this.#port = port;
  }

  /** Registers the first instances, so that no request asks for a service that never existed. */
  async prepare(): Promise<void> {
    while (this.counts.instances < this.#instancesAtATime) await this.replaceInstance();
    for (const agent of this.#agents) {
      for (let at = 0; at < this.#instancesAtATime; at += 1) {
        const ask = () => get(agent, `http://${serviceOf(at)}.mesh/`);
        await eventually(serviceOf(at), 20_000, ask, ({ status }) => status === 200);
      }
    }
  }

  /** Every other instance is a service of its own, whose name is never used again. */
  async replaceInstance(): Promise<void> {
    const at = this.counts.instances;
    const pathOf = (each: number) => `/v1/services/default/${serviceOf(each)}/i${each}`;
    const agent = this.#agentOf(at >> 1);
    const check = { type: "tcp" };
    await callApi(agent, "PUT", pathOf(at), { ports: [{ port: this.#port }], check });
    this.counts.instances += 1;
    const old = at - this.#instancesAtATime;
    if (old >= 0) await callApi(agent, "DELETE", pathOf(old));
  }

  async replacePolicy(): Promise<void> {
    const at = this.counts.policies++;
    const body = (each: number) => ({ objects: [SHAPES["mixed"]?.(each % POLICY_NAMES)] });
    const agent = this.#agentOf(at);
    await callApi(agent, "PUT", "/v1/policies", body(at));
    const old = at - POLICIES_AT_A_TIME;
    if (old >= 0) await callApi(agent, "DELETE", "/v1/policies", body(old));
  }

  /** The last visitor leaves or crashes, and an agent with a new identity joins. */
  async replaceAgent(): Promise<void> {
    const at = this.counts.agents++;
    if (this.#visitor !== undefined) {
      this.#visitor.child.kill(at % 2 === 0 ? "SIGTERM" : "SIGKILL");
      await this.#visitor.exited;
      rmSync(this.#visitor.dataDir, { recursive: true, force: true });
    }
    this.#visitor = await this.#fleet.agent(`visitor-${at}`, { join: this.#agentOf(at).bind });
    const ports = [{ port: this.#port }];
    await callApi(this.#visitor, "PUT", `/v1/services/default/web/v${at}`, { ports });
    await get(this.#visitor, "http://web.mesh/");
  }

  async request(): Promise<void> {
    const asking = Array.from({ length: REQUESTS_AT_A_TIME }, async (_, next) => {
      const at = this.counts.requests++;
      const service = serviceOf(this.counts.instances - this.#instancesAtATime / 2 - (next >> 1));
      const url = `http://${service}.mesh/items/${at}`;
      const { status, headers } = await get(this.#agentOf(at), url, {}, this.#connections);
      if (status === 200) return;
      const [error = ""] = String(headers["grapevine-error"] ?? status).split(";");
      this.counts.failed += 1;
      this.failures.set(error, (this.failures.get(error) ?? 0) + 1);
    });
    await Promise.all(asking);
  }

  /** Agents keep thousands of failed requests, and that buffer would otherwise take hours to fill. */
  async misdial(): Promise<void> {
    for (const agent of this.#agents)
      await get(agent, "http://absent.mesh/", {}, this.#connections);
  }

  #agentOf(at: number): AgentProcess {
    return this.#agents[at % 2 === 0 ? 0 : 1];
  }
}

function serviceOf(instance: number): string {
  return instance < 0 || instance % 2 === 0 ? "web" : `job-${instance}`;
}
