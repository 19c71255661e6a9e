/**
 * The registrations of applications in a real run. Each call goes to the agent's own socket and is
 * retried until it is acknowledged, because the agent may be killed or paused meanwhile. It is then
 * reported, and compared with what all agents list at the end.
 */
import { GrapevineError } from "../../core/errors.ts";
import type { AgentProcess } from "./agent-process.ts";
import type { Applications } from "./applications.ts";
import type { Journal } from "./journal.ts";

const RETRY_MS = 250;
const ANSWER_MS = 3_000;
const NAMESPACE = "default";

export class Registrations {
  /** namespace/service/id of the instances on each agent's disk. */
  readonly acknowledged: readonly Set<string>[];
  readonly #applications: Applications;
  readonly #journal: Journal;
  readonly #signal: AbortSignal;
  readonly #pending = new Set<Promise<void>>();

  /** Retries stop once `signal` is aborted. */
  constructor(nodes: number, applications: Applications, journal: Journal, signal: AbortSignal) {
    this.acknowledged = Array.from({ length: nodes }, () => new Set<string>());
    this.#applications = applications;
    this.#journal = journal;
    this.#signal = signal;
  }

  add(agent: AgentProcess, service: string, id: string): Promise<void> {
    const { node } = agent;
    const instance = `${NAMESPACE}/${service}/${id}`;
    return this.#track(async () => {
      const port = await this.#applications.portOf(node, instance);
      // The instance can be used before the agent's response arrives.
      const at = this.#journal.now();
      if (!(await this.#callUntilAcknowledged(agent, "PUT", service, id, { ports: [{ port }] })))
        return;
      this.acknowledged[node]?.add(instance);
      this.#journal.emit({ kind: "registered", node, instance }, at);
    });
  }

  remove(agent: AgentProcess, service: string, id: string): Promise<void> {
    const { node } = agent;
    const instance = `${NAMESPACE}/${service}/${id}`;
    return this.#track(async () => {
      const isKnown = this.acknowledged[node]?.has(instance) === true;
      if (!isKnown || !(await this.#callUntilAcknowledged(agent, "DELETE", service, id, undefined)))
        return;
      this.acknowledged[node]?.delete(instance);
      this.#journal.emit({ kind: "deregistered", node, instance });
    });
  }

  /** The agent's disk is lost, and its acknowledgements with it. */
  forget(agent: AgentProcess): void {
    this.acknowledged[agent.node]?.clear();
  }

  /** Waits until all calls have been acknowledged. */
  async settled(): Promise<void> {
    await Promise.all(this.#pending);
  }

  #track(call: () => Promise<void>): Promise<void> {
    const pending = call().finally(() => this.#pending.delete(pending));
    this.#pending.add(pending);
    return pending;
  }

  /** Returns false if the run ended before the acknowledgement. */
  async #callUntilAcknowledged(
    agent: AgentProcess,
    method: "PUT" | "DELETE",
    service: string,
    id: string,
    body: unknown,
  ): Promise<boolean> {
    const path = `/v1/services/${NAMESPACE}/${service}/${id}` as const;
    while (!this.#signal.aborted) {
      const { life } = agent;
      try {
        if (life !== undefined) {
          await life.client.request(method, path, { body, timeoutMs: ANSWER_MS });
          return true;
        }
      } catch (error) {
        const short = error instanceof GrapevineError ? error.short : "";
        // The removal succeeded, but its response was lost.
        if (method === "DELETE" && short === "not_found") return true;
        const isPassing = ["agent_unreachable", "timeout", "draining"].includes(short);
        if (!isPassing) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    return false;
  }
}
