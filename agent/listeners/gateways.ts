/**
 * Opens and closes the ports of Gateways on this agent as the policies change. A port that cannot
 * be opened is tried again until it can.
 */
import { isDeepStrictEqual } from "node:util";
import type { PolicyDocument } from "../../core/policy.ts";
import type { PolicyReplica } from "../../membership/policies/replica.ts";
import type { GatewayPort } from "../../policies/gateways/gateway-routing.ts";
import { isPortHeld } from "../../transport/http/held-port.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import { Retry } from "../retry.ts";
import { Sequencer } from "../sequencer.ts";
import type { Log } from "../telemetry/log.ts";
import type { GatewayListeners } from "./gateway-listeners.ts";
import type { OpenServiceListener, ServiceListener } from "./service-listener.ts";

export interface GatewaysOptions {
  readonly config: Pick<AgentConfig, "bind" | "labels" | "drainTimeoutMs">;
  readonly trust: Pick<Trust, "identity">;
  readonly log: Log;
  readonly policies: Pick<PolicyReplica, "enforced">;
  /** Those of the main thread, which know the ports also where other threads serve them. */
  readonly listeners: GatewayListeners;
  readonly openListener: OpenServiceListener;
  /** Resolves once names have left these ports to listeners on all addresses. */
  readonly claimPorts: (ports: ReadonlySet<number>) => Promise<void>;
}

/** What an agent tells a bridge, which writes the status of Gateways. */
export interface GatewayReport {
  /** The versions of the Gateways whose ports it has tried to open. */
  readonly followed: readonly string[];
  /** `gateway`: "NAMESPACE/NAME". `address` is "" for the agent's own. */
  readonly closed: readonly { gateway: string; address: string; why: string }[];
}

export const GATEWAYS_QUESTION = "gateways";

export function versionOf({ namespace, name, createdAt, generation }: PolicyDocument): string {
  return `${namespace}/${name} ${createdAt} ${generation}`;
}

interface Failure {
  readonly why: string;
  /** Unix milliseconds. */
  readonly sinceMs: number;
}

const WILDCARDS = ["0.0.0.0", "::"];

export class Gateways {
  readonly #options: GatewaysOptions;
  readonly #open = new Map<
    string,
    { readonly port: GatewayPort; readonly listener: ServiceListener }
  >();
  readonly #failed = new Map<string, Failure & { readonly port: GatewayPort }>();
  readonly #retry = new Retry(() => this.#enqueue(() => this.#follow()));
  readonly #sequencer = new Sequencer();
  #isClosed = false;
  #followed: readonly string[] = [];
  #claimed: ReadonlySet<number> = new Set();

  constructor(options: GatewaysOptions) {
    this.#options = options;
  }

  /** Addresses at which the last attempt to listen has failed. */
  get unusableAddresses(): readonly string[] {
    return [...this.#failed.values()].flatMap(({ port }) => port.address || []);
  }

  /** The ports that are not open, and why. `gateway`: "NAMESPACE/NAME". */
  waiting(): readonly (Failure & { readonly gateway: string })[] {
    return [...this.#failed.values()].map(({ port, ...rest }) => ({
      gateway: port.gateway,
      ...rest,
    }));
  }

  closedPorts(gateway: string): readonly string[] {
    return this.waiting().flatMap((port) => (port.gateway === gateway ? port.why : []));
  }

  /** Waits until the ports follow the policies. */
  async report(): Promise<GatewayReport> {
    await this.#sequencer.whenIdle();
    const closed = [...this.#failed.values()].map(({ port: { gateway, address }, why }) => {
      return { gateway, address, why };
    });
    return { followed: this.#followed, closed };
  }

  /** The policies or the agent's certificate have changed. */
  update(): Promise<void> {
    const { config, trust, policies, listeners } = this.#options;
    if (config.labels["gateway"] !== "true") return Promise.resolve();
    return this.#enqueue(async () => {
      const documents = policies.enforced();
      await listeners.update(documents, trust.identity.certificate);
      await this.#follow();
      this.#followed = documents.filter(({ kind }) => kind === "Gateway").map(versionOf);
    });
  }

  stopListening(): Promise<void> {
    return this.#end("stopListening");
  }

  async drain(): Promise<void> {
    await this.#end("stopListening");
    await this.#end("drain");
  }

  close(): Promise<void> {
    return this.#end("close");
  }

  async #end(how: "stopListening" | "drain" | "close"): Promise<void> {
    this.#isClosed = true;
    await this.#sequencer.whenIdle();
    this.#retry.after(false);
    await Promise.all([...this.#open.values()].map(({ listener }) => listener[how]()));
  }

  #enqueue(update: () => Promise<void>): Promise<void> {
    return this.#sequencer
      .run("", async () => (this.#isClosed ? undefined : update()))
      .catch((error: unknown) => this.#logger.error({ err: error }, "cannot update the Gateways"));
  }

  async #follow(): Promise<void> {
    const wanted = this.#options.listeners.ports;
    for (const key of this.#failed.keys()) if (!wanted.has(key)) this.#failed.delete(key);
    for (const [key, { port, listener }] of this.#open) {
      if (wanted.has(key)) continue;
      this.#open.delete(key);
      const what = `stopped listening at ${listener.address}: Gateway ${port.gateway} has changed`;
      this.#logger.info(`${what}; see \`grapevine policy get\``);
      // Another address may include this one.
      await listener.stopListening();
      // TCP connections and streams do not end by themselves.
      const timer = setTimeout(() => void listener.close(), this.#options.config.drainTimeoutMs);
      timer.unref();
      void listener.drain().finally(() => clearTimeout(timer));
    }
    for (const [key, port] of wanted) if (!this.#open.has(key)) await this.#listen(key, port);
    // Names take back what another program has kept a Gateway from using.
    await this.#claim([]);
    this.#retry.after(this.#failed.size > 0);
  }

  /** Claims the ports that are open, and these. */
  async #claim(more: readonly GatewayPort[]): Promise<void> {
    const ports = [...[...this.#open.values()].map(({ port }) => port), ...more];
    const everywhere = ports.filter((port) => WILDCARDS.includes(this.#hostOf(port)));
    const claimed = new Set(everywhere.map(({ port }) => port));
    if (isDeepStrictEqual(claimed, this.#claimed)) return;
    this.#claimed = claimed;
    await this.#options.claimPorts(claimed);
  }

  async #listen(key: string, port: GatewayPort): Promise<void> {
    const address = { host: this.#hostOf(port), port: port.port };
    const name = `gateway:${address.host}:${address.port}`;
    // Names close their connections when they leave the port, so a futile attempt would hurt them.
    const isRepeated = this.#failed.has(key) && WILDCARDS.includes(address.host);
    if (isRepeated && (await isPortHeld(address.port))) return;
    try {
      await this.#claim([port]);
      const listener = await this.#options.openListener(address, name, { gateway: key });
      this.#open.set(key, { port, listener });
      this.#failed.delete(key);
      this.#logger.info(`listening at ${listener.address} for ${port.gateway}`);
    } catch (error) {
      const why = (error as Error).message;
      if (this.#failed.get(key)?.why !== why) {
        this.#logger.error(`Gateway ${port.gateway}: ${why}; will retry`);
      }
      const sinceMs = this.#failed.get(key)?.sinceMs ?? Date.now();
      this.#failed.set(key, { port, why, sinceMs });
    }
  }

  #hostOf({ address }: GatewayPort): string {
    return address === "" ? this.#options.config.bind.host : address;
  }

  get #logger() {
    return this.#options.log.component("gateway");
  }
}
