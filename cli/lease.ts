/**
 * A registration that expires unless it is renewed. If the agent has dropped it, because it
 * restarted or was unreachable for a while, the instance is registered again.
 */

import type { AgentClient } from "../agent/api/agent-client.ts";
import { GrapevineError, messageOf } from "../core/errors.ts";
import { DEREGISTER_MS_MAX } from "../core/limits.ts";
import type { ServiceName } from "../core/names.ts";
import type { RegistrationBody } from "./registration-flags.ts";
import { type ServicePath, servicePath } from "./service-names.ts";

/** How long the registration outlives a killed `run`. */
const LEASE_MS = 10_000;
/** Two renewals may fail before the lease expires. */
const RENEW_MS = 3_000;
const REQUEST_TIMEOUT_MS = 2_000;

export class Lease {
  /** The instance's id. */
  readonly instance: string;
  readonly #agent: AgentClient;
  readonly #path: ServicePath;
  readonly #body: RegistrationBody;
  readonly #warn: (text: string) => void;
  readonly #timer: NodeJS.Timeout;
  #healthy = true;
  #released: Promise<void> | undefined;
  #renewing: Promise<void> = Promise.resolve();

  private constructor(
    agent: AgentClient,
    path: ServicePath,
    instance: string,
    body: RegistrationBody,
    warn: (text: string) => void,
  ) {
    this.#agent = agent;
    this.#path = path;
    this.instance = instance;
    this.#body = body;
    this.#warn = warn;
    this.#timer = setInterval(() => {
      this.#renewing = this.#renew();
    }, RENEW_MS);
  }

  /**
   * Registers the instance and renews until released. `warn` reports when renewal fails and
   * recovers.
   */
  static async take(
    agent: AgentClient,
    service: ServiceName,
    id: string,
    registration: RegistrationBody,
    warn: (text: string) => void,
  ): Promise<Lease> {
    const body = { ...registration, leaseMs: LEASE_MS };
    const path = servicePath(service);
    const { id: instance } = await agent.request("PUT", `${path}/${id}`, { body });
    return new Lease(agent, `${path}/${instance}`, instance, body, warn);
  }

  /** Removes the registration. Never throws: a lease that cannot be removed expires. */
  release(): Promise<void> {
    this.#released ??= this.#deregister();
    return this.#released;
  }

  async #deregister(): Promise<void> {
    clearInterval(this.#timer);
    await this.#renewing;
    try {
      const timeoutMs = DEREGISTER_MS_MAX + REQUEST_TIMEOUT_MS;
      await this.#agent.request("DELETE", this.#path, { timeoutMs });
    } catch (error) {
      if (error instanceof GrapevineError && error.short === "not_found") return;
      this.#warn(`cannot remove the registration; it will expire: ${messageOf(error)}`);
    }
  }

  async #renew(): Promise<void> {
    const timeoutMs = REQUEST_TIMEOUT_MS;
    try {
      await this.#agent.request("POST", `${this.#path}/pass`, { timeoutMs });
      this.#recovered();
    } catch (error) {
      if (!(error instanceof GrapevineError && error.short === "not_found")) {
        this.#lost(error);
        return;
      }
      try {
        await this.#agent.request("PUT", this.#path, { body: this.#body, timeoutMs });
        this.#recovered();
      } catch (again) {
        this.#lost(again);
      }
    }
  }

  #lost(error: unknown): void {
    if (this.#healthy) this.#warn(`cannot renew the registration: ${messageOf(error)}`);
    this.#healthy = false;
  }

  #recovered(): void {
    if (!this.#healthy) this.#warn("the registration has been renewed");
    this.#healthy = true;
  }
}
