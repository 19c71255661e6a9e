/**
 * The listeners of Gateways on this agent. They follow the policies: new listeners open, removed ones
 * finish their requests, and all others continue with the newest routes.
 */

import { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { PolicyDocument } from "../../core/policy.ts";
import type { GatewayEntry } from "../../core/router/front.ts";
import { permits, readCertificate } from "../../core/trust/certificate.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { PolicyReplica } from "../../membership/policies/replica.ts";
import { type GatewayPort, gatewayPorts } from "../../policies/gateways/gateway-routing.ts";
import { hostFits } from "../../policies/gateways/hostnames.ts";
import { systemRandom } from "../../transport/entropy.ts";
import {
  createHttpListener,
  createTcpListener,
  createTlsListener,
  type ListenerEvent,
  type ReplaceableListener,
} from "../../transport/http/listener.ts";
import type { WildcardPorts } from "../../transport/http/wildcard-ports.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import { openTlsSecret, type TlsSecret } from "../policies/secrets.ts";
import type { Log } from "../telemetry/log.ts";
import type { ServiceFront } from "./service-listener.ts";

export interface GatewaysOptions {
  readonly config: Pick<AgentConfig, "bind" | "labels">;
  readonly trust: Pick<Trust, "identity">;
  readonly log: Log;
  readonly policies: Pick<PolicyReplica, "enforced" | "documents">;
  readonly front: Pick<ServiceFront, "requests" | "opened" | "isOwn">;
  readonly guests: WildcardPorts;
  /** Resolves once names have left these ports to listeners on all addresses. */
  readonly claimPorts: (ports: ReadonlySet<number>) => Promise<void>;
}

const WILDCARDS = ["0.0.0.0", "::"];

interface OpenPort {
  port: GatewayPort;
  listener: ReplaceableListener | undefined;
}

export class Gateways {
  readonly #options: GatewaysOptions;
  readonly #random = systemRandom();
  readonly #open = new Map<string, OpenPort>();
  /** Updates run one after the other. */
  #updates: Promise<void> = Promise.resolve();
  #isClosed = false;
  #claimed: ReadonlySet<number> = new Set();
  readonly #unusable = new Set<string>();
  /** Decrypting one takes almost as long as a handshake. */
  readonly #secrets = new WeakMap<PolicyDocument, TlsSecret | undefined>();

  constructor(options: GatewaysOptions) {
    this.#options = options;
  }

  /** Addresses at which the last attempt to listen has failed. */
  get unusableAddresses(): readonly string[] {
    return [...this.#unusable];
  }

  /** The policies have changed. */
  update(): Promise<void> {
    this.#updates = this.#updates.then(() => this.#update());
    return this.#updates;
  }

  async stopListening(): Promise<void> {
    this.#isClosed = true;
    await this.#updates;
    await Promise.all([...this.#open.values()].map(({ listener }) => listener?.stopListening()));
  }

  async drain(): Promise<void> {
    await this.stopListening();
    await Promise.all([...this.#open.values()].map(({ listener }) => listener?.drain()));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#updates;
    await Promise.all([...this.#open.values()].map(({ listener }) => listener?.close()));
  }

  async #update(): Promise<void> {
    if (this.#isClosed) return;
    const wanted = new Map(this.#ports().map((port) => [keyOf(port), port]));
    const addresses = new Set([...wanted.values()].map(({ address }) => address));
    for (const address of this.#unusable) {
      if (!addresses.has(address)) this.#unusable.delete(address);
    }
    for (const [key, open] of this.#open) {
      if (wanted.has(key)) continue;
      this.#open.delete(key);
      const { address = "its address" } = open.listener ?? {};
      const what = `stopped listening at ${address}: Gateway ${open.port.gateway} has changed`;
      this.#options.log.component("gateway").info(`${what}; see \`grapevine policy get\``);
      // Another address may include this one.
      await open.listener?.stopListening();
      void open.listener?.drain();
    }
    await this.#claim([...wanted.values()]);
    for (const [key, port] of wanted) {
      const known = this.#open.get(key);
      if (known !== undefined && canContinue(known.port, port)) known.port = port;
      else await this.#listen(key, port, known?.listener);
    }
    // Names take back what another program has kept a Gateway from using.
    await this.#claim([...this.#open.values()].map(({ port }) => port));
  }

  async #claim(ports: readonly GatewayPort[]): Promise<void> {
    const everywhere = ports.filter((port) => WILDCARDS.includes(this.#hostOf(port)));
    const claimed = new Set(everywhere.map(({ port }) => port));
    if (isDeepStrictEqual(claimed, this.#claimed)) return;
    this.#claimed = claimed;
    await this.#options.claimPorts(claimed);
  }

  #hostOf({ address }: GatewayPort): string {
    return address === "" ? this.#options.config.bind.host : address;
  }

  /** Of the Gateways that this agent may serve. */
  #ports(): readonly GatewayPort[] {
    const { config, trust, policies } = this.#options;
    const { gateways = [] } = readCertificate(trust.identity.certificate) ?? {};
    if (config.labels["gateway"] !== "true" || gateways.length === 0) return [];
    const documents = policies
      .enforced()
      .filter(
        ({ kind, namespace, name }) => kind !== "Gateway" || permits(gateways, namespace, name),
      );
    return gatewayPorts(documents, this.#random);
  }

  /** `predecessor`: the listener that has the port now. */
  async #listen(
    key: string,
    port: GatewayPort,
    predecessor: ReplaceableListener | undefined,
  ): Promise<void> {
    const { front, log, guests } = this.#options;
    const logger = log.component("gateway");
    const open: OpenPort = { port, listener: undefined };
    const host = this.#hostOf(port);
    const service = port.gateway as ServiceKey;
    const modeOf = (entry: () => GatewayEntry) => {
      return { kind: "gateway", service, port: port.port, entry } as const;
    };
    const scheme = port.wire === "TLS" ? "https" : "http";
    const mode = modeOf(() => ({ table: open.port.requests, scheme }));
    const tcpMode = modeOf(() => ({ table: open.port.streams, scheme }));
    const name = `gateway:${host}:${port.port}`;
    const report = (event: ListenerEvent) => logger.debug(event);
    const common = { ...front, host, port: port.port, name, report, predecessor, guests };
    try {
      open.listener = await {
        HTTP: () => createHttpListener({ ...common, mode }),
        TCP: () => createTcpListener({ ...common, mode: tcpMode }),
        TLS: () => {
          const certificateFor = (server: string) => this.#certificate(open, server);
          const endFor = (server: string) => open.port.streams.endFor(server);
          const clientCertificates = port.clientCheck;
          const tls = { certificateFor, clientCertificates, endFor };
          return createTlsListener({ ...common, ...tls, mode, tcpMode });
        },
      }[port.wire]();
      this.#open.set(key, open);
      void predecessor?.drain();
      this.#unusable.delete(port.address);
      logger.info(`listening at ${open.listener.address} for ${service}`);
    } catch (error) {
      // Retried with the next change.
      if (port.address !== "") this.#unusable.add(port.address);
      logger.error(`Gateway ${service}: ${(error as Error).message}`);
    }
  }

  #certificate({ port }: OpenPort, name: string): TlsSecret | undefined {
    const { policies } = this.#options;
    const fitting = port.certificates.filter(({ host }) => name === "" || hostFits(host, name));
    const certificates = fitting
      .flatMap(({ secrets }) => secrets)
      .flatMap((secret) => {
        const document = policies.documents().find(({ kind, namespace, name: last }) => {
          return kind === "Secret" && `${namespace}/${last}` === secret;
        });
        return (document && this.#read(document)) ?? [];
      });
    return bestFor(name, certificates);
  }

  #read(secret: PolicyDocument): TlsSecret | undefined {
    if (!this.#secrets.has(secret)) {
      const { id, privateKey } = this.#options.trust.identity;
      this.#secrets.set(secret, openTlsSecret(secret, id, privateKey.raw));
    }
    return this.#secrets.get(secret);
  }
}

function keyOf({ address, port }: GatewayPort): string {
  return `${address} ${port}`;
}

/** Whether an open listener can adopt the new settings: it reads all others for each connection. */
function canContinue(open: GatewayPort, wanted: GatewayPort): boolean {
  return open.wire === wanted.wire && isDeepStrictEqual(open.clientCheck, wanted.clientCheck);
}

/** The certificate that names the host most precisely; the first if none does. */
function bestFor(host: string, certificates: readonly TlsSecret[]): TlsSecret | undefined {
  let [best] = certificates;
  if (certificates.length < 2 || host === "") return best;
  let length = 0;
  for (const each of certificates) {
    const named = new X509Certificate(each.cert).checkHost(host) ?? "";
    // "*.example.org" is shorter than any host that it matches.
    if (named.length <= length) continue;
    length = named.length;
    best = each;
  }
  return best;
}
