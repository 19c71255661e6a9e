/**
 * Lets programs reach services by name: a DNS server resolves names in the zone `mesh` to virtual
 * addresses, where the agent listens. Assigned addresses are stored on disk.
 */

import {
  type AddressBlock,
  formatAddressBlock,
  spareAddress,
} from "../../core/dns/address-block.ts";
import { asAsked, inMeshZone, type KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import {
  type DnsTransport,
  readQuery,
  writeErrorResponse,
  writeResponse,
} from "../../core/dns/message.ts";
import { VirtualAddresses } from "../../core/dns/virtual-addresses.ts";
import {
  type AddressBook,
  answerQuestion,
  askedForAddress,
  isOffered,
} from "../../core/dns/zone.ts";
import type { GrapevineError } from "../../core/errors.ts";
import { isMeshHost, meshHostOf, parseMeshHost } from "../../core/names.ts";
import type { ServiceKey } from "../../core/types.ts";
import { hasMeshName, type MeshView } from "../../core/view.ts";
import { type HostPort, isBoundTo, parseHostPort } from "../../transport/addresses.ts";
import { DnsServer } from "../../transport/dns/dns-server.ts";
import { Forwarder } from "../../transport/dns/forwarder.ts";
import { SystemServers } from "../../transport/dns/resolv-conf.ts";
import type { AgentState } from "../../transport/storage/state.ts";
import type { ListenAddress } from "../config/config.ts";
import { listenAt } from "../listeners/listen.ts";
import type { OpenServiceListener } from "../listeners/service-listener.ts";
import { Retry } from "../retry.ts";
import { PortSurvey } from "./port-survey.ts";
import { describeProblems } from "./problems.ts";
import { VirtualPorts } from "./virtual-ports.ts";

export interface NamesOptions {
  readonly openListener: OpenServiceListener;
  /** Resolves once this agent knows the mesh; queries wait for it. */
  readonly opened: Promise<void>;
  /** Undefined: off. */
  readonly dns: ListenAddress | undefined;
  /** Servers for other names. Empty: refuse them. Undefined: use the system's servers. */
  readonly forward: readonly HostPort[] | undefined;
  /** Undefined: names have no addresses. */
  readonly block: AddressBlock | undefined;
  readonly kubernetesNames?: KubernetesNames | undefined;
  readonly state: Pick<AgentState, "names" | "putNames">;
  readonly view: () => MeshView;
  readonly warn: (text: string) => void;
}

/** The record on disk. */
interface StoredNames {
  readonly addresses: readonly (readonly [string, string])[];
  readonly resolved: readonly string[];
  readonly takenPorts: readonly number[];
}

const NOTHING_STORED: StoredNames = { addresses: [], resolved: [], takenPorts: [] };
const RECLAIM_MS = 10_000;
const FAILED = { code: "SERVFAIL", answers: [], authorities: [] } as const;
const REFUSED = { code: "REFUSED", answers: [], authorities: [] } as const;

/** Present only with a block of virtual addresses. */
interface Virtual {
  readonly addresses: VirtualAddresses;
  readonly survey: PortSurvey;
  readonly ports: VirtualPorts;
}

export class Names {
  readonly #options: NamesOptions;
  readonly #virtual: Virtual | undefined;
  readonly #book: AddressBook;
  readonly #forwarder: Forwarder;
  readonly #reopen = new Retry(() => this.#openServer());
  readonly #restore = new Retry(() => this.#store());
  #reclaiming: NodeJS.Timeout | undefined;
  #server: DnsServer | undefined;
  #serverProblem: string | undefined;
  #isOpen = false;
  #services: MeshView["services"] | undefined;
  #stored = "";
  #storeProblem = "";

  constructor(options: NamesOptions) {
    this.#options = options;
    const { block, state } = options;
    const stored = { ...NOTHING_STORED, ...(state.names() as StoredNames | undefined) };
    const virtual = block === undefined ? undefined : makeVirtual(block, stored, options);
    this.#virtual = virtual;
    this.#book = {
      block,
      addressOf: (name) =>
        virtual?.ports.isReachable(name) === true ? virtual.addresses.addressOf(name) : undefined,
      nameOf: (address) => virtual?.addresses.nameOf(address),
    };
    this.#forwarder = new Forwarder(forwardServers(options, () => this.#server?.address));
  }

  /** HOST:PORT of the DNS server, or "off". */
  get address(): string {
    return this.#server?.address ?? "off";
  }

  /** Why the DNS server does not listen, although it should. */
  get serverProblem(): string | undefined {
    return this.#server === undefined ? this.#serverProblem : undefined;
  }

  /** Rejects with `address_in_use` if the DNS server cannot listen. */
  async open(): Promise<void> {
    const { dns, view, warn } = this.#options;
    this.#isOpen = true;
    await this.onView(view());
    if (this.#virtual !== undefined) {
      this.#reclaiming = setInterval(() => void this.#reclaim(), RECLAIM_MS).unref();
    }
    try {
      await this.#openServer();
    } catch (error) {
      if (dns?.isOptional !== true || (error as GrapevineError).short !== "address_in_use")
        throw error;
      this.#serverProblem = (error as Error).message;
      warn(`this agent resolves no names until the port is free: ${this.#serverProblem}`);
      this.#reopen.after(true);
    }
  }

  async #openServer(): Promise<void> {
    const { dns } = this.#options;
    if (dns === undefined || !this.#isOpen) return;
    this.#server = await listenAt(dns, "--dns", (host, port) =>
      DnsServer.open(host, port, (message, transport) => this.#answer(message, transport)),
    );
    if (!this.#isOpen) await this.#server.close();
  }

  async #reclaim(): Promise<void> {
    const { survey, ports } = this.#virtual ?? {};
    if ((await survey?.reclaim(this.#options.view(), performance.now())) !== true) return;
    await ports?.refresh();
    await this.#store();
  }

  async onView(view: MeshView): Promise<void> {
    if (!this.#isOpen || this.#virtual === undefined || view.services === this.#services) return;
    this.#services = view.services;
    const names: string[] = [];
    for (const service of view.services.values()) {
      if (hasMeshName(service))
        names.push(meshHostOf({ service: service.key, instance: undefined }));
    }
    this.#assign(names, view);
    await this.#virtual.ports.refresh();
    await this.#store();
  }

  /** Retries ports that other programs had taken. */
  async reload(): Promise<void> {
    this.#virtual?.survey.forgetTaken();
    await this.#virtual?.ports.refresh();
    await this.#store();
  }

  /** Resolves once names no longer bind these ports, and bind again those that are missing. */
  async yieldPorts(ports: ReadonlySet<number>): Promise<void> {
    this.#virtual?.survey.setGatewayPorts(ports);
    if (this.#isOpen) await this.#virtual?.ports.refresh();
  }

  virtualAddress(service: ServiceKey): string | undefined {
    return this.#virtual?.addresses.addressOf(meshHostOf({ service, instance: undefined }));
  }

  /** The block of virtual addresses, and the ports that could not be opened. */
  status(): { readonly block: string; readonly problems: readonly string[] } {
    const { block, view } = this.#options;
    if (block === undefined || this.#virtual === undefined) return { block: "off", problems: [] };
    const { survey, ports } = this.#virtual;
    const problems = [...describeProblems(survey, view()), ...ports.problems()];
    return { block: formatAddressBlock(block), problems };
  }

  retire(): void {
    this.#virtual?.ports.retire();
  }

  async stopListening(): Promise<void> {
    await this.#virtual?.ports.stopListening();
  }

  async drain(): Promise<void> {
    await this.#virtual?.ports.drain();
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    clearInterval(this.#reclaiming);
    this.#reopen.after(false);
    this.#restore.after(false);
    await Promise.all([this.#server?.close(), this.#virtual?.ports.close()]);
  }

  async #answer(message: Uint8Array, transport: DnsTransport): Promise<Uint8Array | undefined> {
    const query = readQuery(message);
    if (query === undefined) return undefined;
    if (typeof query === "string") return writeErrorResponse(message, query);
    const { forward, opened, view, kubernetesNames: names } = this.#options;
    // Not for Kubernetes' names: the agent may be looking up one of its own seeds.
    if (isMeshHost(query.question.name)) await opened;
    const question = inMeshZone(query.question, names, view());
    const asked = askedForAddress(question, view());
    if (asked !== undefined) await this.#listenFor(meshHostOf(asked), view());
    const response = answerQuestion(question, view(), this.#book);
    if (response !== undefined)
      return writeResponse(query, asAsked(response, query.question, question), transport);
    if (forward?.length === 0) return writeResponse(query, REFUSED, transport);
    const answer = await this.#forwarder.ask(message, transport);
    return answer ?? writeResponse(query, FAILED, transport);
  }

  async #listenFor(name: string, view: MeshView): Promise<void> {
    if (this.#virtual === undefined || this.#virtual.ports.isReachable(name)) return;
    this.#assign([name], view);
    if (await this.#virtual.ports.open(name)) await this.#store();
  }

  #assign(names: readonly string[], view: MeshView): void {
    this.#virtual?.addresses.assign(names, (name) => {
      const target = parseMeshHost(name);
      return target !== undefined && isOffered(target, view);
    });
  }

  /** Before an address is used: after a restart, it must still belong to the same name. */
  async #store(): Promise<void> {
    if (this.#virtual === undefined) return;
    const { addresses, survey, ports } = this.#virtual;
    const names: StoredNames = {
      addresses: addresses.entries(),
      resolved: ports.resolvedNames(),
      takenPorts: survey.takenPorts(),
    };
    const text = JSON.stringify(names);
    if (text === this.#stored) return;
    this.#stored = text;
    try {
      await this.#options.state.putNames(names);
      this.#storeProblem = "";
    } catch (error) {
      this.#stored = "";
      const why = (error as Error).message;
      if (why !== this.#storeProblem) {
        this.#options.warn(`names may get other addresses after a restart: ${why}`);
      }
      this.#storeProblem = why;
      this.#restore.after(this.#isOpen);
    }
  }
}

function makeVirtual(block: AddressBlock, stored: StoredNames, options: NamesOptions): Virtual {
  const addresses = new VirtualAddresses(block, stored.addresses);
  const survey = new PortSurvey(spareAddress(block), stored.takenPorts);
  const addressOf = (name: string) => addresses.addressOf(name);
  const ports = new VirtualPorts({ ...options, addressOf, survey }, stored.resolved);
  return { addresses, survey, ports };
}

/** Excludes this agent itself, which /etc/resolv.conf may list. */
function forwardServers(
  { forward }: NamesOptions,
  ownAddress: () => string | undefined,
): () => readonly HostPort[] {
  const system = new SystemServers();
  return () => {
    const own = parseHostPort(ownAddress() ?? "");
    const servers = forward ?? system.list();
    return servers.filter(({ host, port }) => port !== own?.port || !isBoundTo(host, own.host));
  };
}
