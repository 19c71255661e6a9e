/**
 * The listeners of Gateways in one thread. They continue with the newest routes and certificates,
 * and are replaced without closing their port if its protocol changes.
 */
import { isDeepStrictEqual } from "node:util";
import { GrapevineError } from "../../core/errors.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { GatewayEntry } from "../../core/router/front.ts";
import { permits, readCertificate } from "../../core/trust/certificate.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import { type GatewayPort, gatewayPorts } from "../../policies/gateways/gateway-routing.ts";
import { hostFits } from "../../policies/gateways/hostnames.ts";
import { systemRandom } from "../../transport/entropy.ts";
import {
  createHttpListener,
  createTcpListener,
  createTlsListener,
  type Listener,
  type ListenerOptions,
  type ReplaceableListener,
} from "../../transport/http/listener.ts";
import { WildcardPorts } from "../../transport/http/wildcard-ports.ts";
import { openTlsSecret, type TlsSecret } from "../policies/secrets.ts";
import { Sequencer } from "../sequencer.ts";
import { certificatesFor } from "./certificate-choice.ts";

/** The agent, as the reader of the Secrets that are encrypted for it. */
export interface SecretReader {
  readonly id: NodeId;
  readonly secretKey: Uint8Array;
}

interface OpenPort {
  readonly options: ListenerOptions;
  /** The listener reads the port's settings from here; its successor gets another holder. */
  settings: { port: GatewayPort };
  listener: ReplaceableListener;
}

export class GatewayListeners {
  /** The names that share a port with a Gateway on all addresses. */
  readonly guests = new WildcardPorts();
  readonly #reader: SecretReader;
  readonly #random = systemRandom();
  readonly #open = new Map<string, OpenPort>();
  readonly #sequencer = new Sequencer();
  /** Decrypting one takes almost as long as a handshake. */
  readonly #decrypted = new WeakMap<PolicyDocument, TlsSecret | undefined>();
  #documents: readonly PolicyDocument[] = [];
  /** Compiled on demand, because most agents serve no Gateway. */
  #ports: ReadonlyMap<string, GatewayPort> | undefined;
  #secrets: ReadonlyMap<string, PolicyDocument> | undefined;

  constructor(reader: SecretReader) {
    this.#reader = reader;
  }

  /** The ports that the policies ask for, by their keys. */
  get ports(): ReadonlyMap<string, GatewayPort> {
    this.#ports ??= new Map(
      gatewayPorts(this.#documents, this.#random).map((port) => [
        `${port.address} ${port.port}`,
        port,
      ]),
    );
    return this.#ports;
  }

  /** Follows those of the policies' Gateways that the agent's certificate permits. */
  update(documents: readonly PolicyDocument[], certificate: Uint8Array): Promise<void> {
    const { gateways = [] } = readCertificate(certificate) ?? {};
    const isServed = ({ kind, namespace, name }: PolicyDocument) =>
      kind !== "Gateway" || permits(gateways, namespace, name);
    this.#documents = gateways.length === 0 ? [] : documents.filter(isServed);
    this.#ports = this.#secrets = undefined;
    return this.#sequencer.run("", () => this.#follow());
  }

  /** Rejects with `address_in_use` or `invalid_argument`. */
  listen(key: string, options: ListenerOptions): Promise<Omit<Listener, "connections">> {
    return this.#sequencer.run("", async () => {
      const port = this.ports.get(key);
      if (port === undefined) throw new GrapevineError("invalid_argument", "its Gateway is gone");
      const settings = { port };
      const open = { options, settings, listener: await this.#create(settings, options) };
      this.#open.set(key, open);
      const end = (how: "stopListening" | "drain" | "close") => async () => {
        await this.#sequencer.run("", async () => {
          if (this.#open.get(key) === open) this.#open.delete(key);
        });
        await open.listener[how]();
      };
      return {
        address: open.listener.address,
        port: open.listener.port,
        retire: () => open.listener.retire(),
        stopListening: end("stopListening"),
        drain: end("drain"),
        close: end("close"),
      };
    });
  }

  async #follow(): Promise<void> {
    for (const [key, open] of this.#open) {
      const port = this.ports.get(key);
      if (port === undefined) continue;
      if (canContinue(open.settings.port, port)) {
        open.settings.port = port;
        continue;
      }
      const predecessor = open.listener;
      open.settings = { port };
      open.listener = await this.#create(open.settings, { ...open.options, predecessor });
      void predecessor.drain();
    }
  }

  #create(settings: OpenPort["settings"], options: ListenerOptions): Promise<ReplaceableListener> {
    const { gateway, port, wire, clientCheck } = settings.port;
    const modeOf = (entry: () => GatewayEntry) => {
      return { kind: "gateway", service: gateway as ServiceKey, port, entry } as const;
    };
    const scheme = wire === "TLS" ? "https" : "http";
    const mode = modeOf(() => ({ table: settings.port.requests, scheme }));
    const tcpMode = modeOf(() => ({ table: settings.port.streams, scheme }));
    const common = { ...options, guests: this.guests };
    if (wire === "HTTP") return createHttpListener({ ...common, mode });
    if (wire === "TCP") return createTcpListener({ ...common, mode: tcpMode });
    return createTlsListener({
      ...common,
      mode,
      tcpMode,
      clientCertificates: clientCheck,
      certificateFor: (server) => this.#certificates(settings.port, server),
      endFor: (server) => settings.port.streams.endFor(server),
    });
  }

  #certificates(port: GatewayPort, name: string): readonly TlsSecret[] {
    const certificates = port.certificates
      .filter(({ host }) => name === "" || hostFits(host, name))
      .flatMap(({ secrets }) => secrets)
      .flatMap((secret) => this.#read(secret) ?? []);
    return certificatesFor(name, certificates);
  }

  #read(key: string): TlsSecret | undefined {
    this.#secrets ??= new Map(
      this.#documents
        .filter(({ kind }) => kind === "Secret")
        .map((secret) => [`${secret.namespace}/${secret.name}`, secret]),
    );
    const secret = this.#secrets.get(key);
    if (secret === undefined) return undefined;
    if (!this.#decrypted.has(secret)) {
      const { id, secretKey } = this.#reader;
      this.#decrypted.set(secret, openTlsSecret(secret, id, secretKey));
    }
    return this.#decrypted.get(secret);
  }
}

/** Whether an open listener can adopt the new settings: it reads all others for each connection. */
function canContinue(open: GatewayPort, wanted: GatewayPort): boolean {
  return open.wire === wanted.wire && isDeepStrictEqual(open.clientCheck, wanted.clientCheck);
}
