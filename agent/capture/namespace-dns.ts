/**
 * Stands in for the DNS servers of a captured namespace. It answers names of the mesh and of XBackends, and sends other queries on
 * to the server that they were meant for, from inside the namespace: an engine's server tells its clients by address.
 */
import { isIPv6 } from "node:net";
import { asAsked, inMeshZone, type KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import {
  type DnsResponse,
  type DnsTransport,
  type Question,
  type ResourceRecord,
  readQuery,
  writeResponse,
} from "../../core/dns/message.ts";
import { answerQuestion, askedForAddress } from "../../core/dns/zone.ts";
import type { MeshView } from "../../core/view.ts";
import { FIRST_DNS_PORT } from "../../transport/capture/contract.ts";
import type { ParentLink } from "../../transport/capture/parent-link.ts";
import { DnsServer } from "../../transport/dns/dns-server.ts";
import { Forwarder, type OpenSocket } from "../../transport/dns/forwarder.ts";
import { ipv6AddressOfName } from "../listeners/captured-targets.ts";
import type { CapturedHosts } from "./captured-hosts.ts";
import { HostRelay } from "./host-relay.ts";
import type { NameAddresses } from "./name-addresses.ts";

export interface NamespaceDnsOptions {
  readonly parent: Pick<ParentLink, "ask">;
  readonly path: string;
  readonly addresses: NameAddresses;
  readonly view: () => MeshView;
  /** With the namespace of its workload. */
  readonly kubernetesNames: KubernetesNames | undefined;
  /** With the namespace of its workload. Undefined on the host, whose queries include those of the agent itself. */
  readonly declared: { readonly hosts: CapturedHosts; readonly namespace: string } | undefined;
}

const DNS_PORT = 53;
const FAILED = { code: "SERVFAIL", answers: [], authorities: [] } as const;
const HOST_TTL_S = 5;
/** The last two are SVCB and HTTPS, whose records may carry addresses. */
const WITH_ADDRESSES = ["A", "AAAA", "ANY", "UNKNOWN_64", "UNKNOWN_65"];

export class NamespaceDns {
  readonly #options: NamespaceDnsOptions;
  readonly #servers: DnsServer[] = [];
  #relay: HostRelay | undefined;

  constructor(options: NamespaceDnsOptions) {
    this.#options = options;
  }

  /** If it rejects, nothing is left open. */
  async open(resolvers: readonly string[]): Promise<this> {
    try {
      for (const [index, resolver] of resolvers.entries()) await this.#standIn(resolver, index);
      await this.#openRelay(resolvers);
      return this;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#relay?.close();
    await Promise.all(this.#servers.splice(0).map((server) => server.close()));
  }

  async #standIn(resolver: string, index: number): Promise<void> {
    const { parent, path } = this.#options;
    const isSix = isIPv6(resolver);
    const [tcp = -1, udp = -1] = await parent.ask({ kind: "resolver", path, index, isIPv6: isSix });
    const forwarder = this.#forwarderTo([resolver]);
    const address = { host: isSix ? "::1" : "127.0.0.1", port: FIRST_DNS_PORT + index };
    // The namespace may go away at any moment, and its client with it.
    const answer = (message: Uint8Array, transport: DnsTransport) =>
      this.#answer(message, transport, forwarder).catch(() => undefined);
    this.#servers.push(DnsServer.inherit(tcp, udp, address, answer));
  }

  async #openRelay(resolvers: readonly string[]): Promise<void> {
    const { parent, path, declared } = this.#options;
    if (declared === undefined) return;
    const forwarder = this.#forwarderTo(resolvers);
    const ask = (query: Uint8Array, transport: DnsTransport) => forwarder.ask(query, transport);
    this.#relay = new HostRelay({ parent, path, hosts: declared.hosts, ask });
    await this.#relay.open();
  }

  #forwarderTo(resolvers: readonly string[]): Forwarder {
    const { parent, path } = this.#options;
    const openSocket: OpenSocket = async (transport, isSix) => {
      const kind = { isTcp: transport === "tcp", isIPv6: isSix };
      const [socket = -1] = await parent.ask({ kind: "forwarder", path, ...kind });
      return socket;
    };
    const servers = resolvers.map((host) => ({ host, port: DNS_PORT }));
    return new Forwarder(() => servers, undefined, openSocket);
  }

  async #answer(
    message: Uint8Array,
    transport: DnsTransport,
    forwarder: Forwarder,
  ): Promise<Uint8Array | undefined> {
    const query = readQuery(message);
    if (query === undefined) return undefined;
    // What the agent does not understand, such as an update, may still mean something to the server.
    if (typeof query === "string") return await forwarder.ask(message, transport);
    const question = inMeshZone(
      query.question,
      this.#options.kubernetesNames,
      this.#options.view(),
    );
    const response = (await this.#resolve(question)) ?? (await this.#resolveDeclared(question));
    if (response !== undefined)
      return writeResponse(query, asAsked(response, query.question, question), transport);
    return (await forwarder.ask(message, transport)) ?? writeResponse(query, FAILED, transport);
  }

  /** Undefined if the name is not the mesh's. */
  async #resolve(question: Question): Promise<DnsResponse | undefined> {
    const { addresses, view } = this.#options;
    const asIPv4 = { name: question.name, type: "A" };
    const isOffered = askedForAddress(asIPv4, view()) !== undefined;
    const wantsIPv6 = isOffered && question.type === "AAAA" && (await this.#hasOnlyIPv6());
    const asked = wantsIPv6 ? asIPv4 : question;
    const target = askedForAddress(asked, view());
    if (target !== undefined) await addresses.assign(target, view());
    const response = answerQuestion(asked, view(), addresses);
    if (response === undefined || !wantsIPv6) return response;
    const answers = response.answers.map((each) =>
      each.type === "A"
        ? { ...each, type: "AAAA" as const, data: ipv6AddressOfName(each.data) }
        : each,
    );
    return { ...response, answers };
  }

  /** Undefined unless it asks where the host of an XBackend is. No answer reveals the real address. */
  async #resolveDeclared({ name, type }: Question): Promise<DnsResponse | undefined> {
    const { declared } = this.#options;
    if (declared === undefined || !WITH_ADDRESSES.includes(type)) return undefined;
    const address = await declared.hosts.addressOf(declared.namespace, name);
    if (address === undefined) return undefined;
    const record = { name, ttl: HOST_TTL_S };
    const answers: ResourceRecord[] = [];
    if (type === "A" || type === "ANY") answers.push({ ...record, type: "A", data: address });
    else if (type === "AAAA" && (await this.#hasOnlyIPv6()))
      answers.push({ ...record, type: "AAAA", data: ipv6AddressOfName(address) });
    return { code: "NOERROR", answers, authorities: [] };
  }

  /** Programs there may ask for IPv6 addresses only. */
  async #hasOnlyIPv6(): Promise<boolean> {
    const { parent, path } = this.#options;
    const addresses = await parent.ask({ kind: "addresses", path });
    return addresses.length > 0 && addresses.every((each) => isIPv6(each));
  }
}
