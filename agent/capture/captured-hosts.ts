/**
 * The addresses that containers get for the host names of XBackends. The server's real address would not do: other
 * names may share it. Each namespace of the mesh has its own, because it may declare the host differently.
 */
import { type AddressBlock, parseAddressBlock } from "../../core/dns/address-block.ts";
import { VirtualAddresses } from "../../core/dns/virtual-addresses.ts";
import type { ExternalHost, ExternalHosts } from "../../core/router/external-hosts.ts";
import { HOSTS_BLOCK } from "../../transport/capture/contract.ts";
import { type CaptureTarget, ipv6AddressOfName } from "../listeners/captured-targets.ts";
import { AddressFile } from "./address-file.ts";

const FILE = "captured-hosts.json";
const HTTP_PORT = 80;
const HTTPS_PORT = 443;

export class CapturedHosts {
  readonly #file: AddressFile;
  /** By "NAMESPACE/HOST". */
  readonly #addresses: VirtualAddresses;
  /** The keys of the hosts that are declared now. */
  #declared: ReadonlySet<string> = new Set();
  #stored: Promise<void> = Promise.resolve();
  #applied: Promise<void> = Promise.resolve();

  constructor(dataDir: string, warn: (text: string) => void) {
    this.#file = new AddressFile(dataDir, FILE, warn);
    const block = parseAddressBlock(HOSTS_BLOCK) as AddressBlock;
    this.#addresses = new VirtualAddresses(block, this.#file.read());
  }

  /** Has the declared ports captured for callers from these namespaces. `apply` resolves once the rules list them. */
  update(
    namespaces: readonly string[],
    declared: ExternalHosts,
    apply: (targets: readonly CaptureTarget[]) => Promise<void>,
  ): Promise<void> {
    const byHost = Map.groupBy(declared.all, ({ host }) => host);
    const wanted = [...new Set(namespaces)].flatMap((namespace) =>
      [...byHost].map(([host, backends]) => ({ namespace, host, backends })),
    );
    this.#declared = new Set(wanted.map(({ namespace, host }) => keyOf(namespace, host)));
    if (this.#addresses.assign(this.#declared, (key) => this.#declared.has(key)))
      this.#stored = this.#file.write(this.#addresses.entries());
    const targets = wanted.flatMap(({ namespace, host, backends }) => {
      const address = this.#addresses.addressOf(keyOf(namespace, host));
      const ports = new Set([HTTP_PORT, ...backends.map(({ port }) => port)]);
      return [...ports].flatMap((port) => {
        const backend = declared.find(host, port, namespace);
        if (address === undefined || backend === undefined) return [];
        const target = { port, service: backend.service, isHttp: isHttpAt(backend, port) };
        return [address, ipv6AddressOfName(address)].map((each) => ({ address: each, ...target }));
      });
    });
    this.#applied = apply(targets);
    return this.#applied;
  }

  /** Resolves once connections to it are captured. Undefined unless the host is declared. */
  async addressOf(namespace: string, host: string): Promise<string | undefined> {
    const key = keyOf(namespace, host);
    if (!this.#declared.has(key)) return undefined;
    await Promise.all([this.#stored, this.#applied]);
    return this.#addresses.addressOf(key);
  }

  /** Also if it is no longer declared: programs keep addresses. */
  hostAt(address: string): string | undefined {
    const key = this.#addresses.nameOf(asIPv4(address));
    return key?.slice(key.indexOf("/") + 1);
  }
}

function keyOf(namespace: string, host: string): string {
  return `${namespace}/${host}`;
}

/** A program that dials a port for TLS brings its own, which passes through unread. */
function isHttpAt({ protocol, tls, port: declared }: ExternalHost, port: number): boolean {
  if (protocol === "tcp" || port === HTTPS_PORT) return false;
  return tls === undefined || port !== declared;
}

/** The inverse of `ipv6AddressOfName`. */
function asIPv4(address: string): string {
  if (!address.includes(":")) return address;
  const groups = address.split(":").slice(-2);
  const numbers = groups.map((group) => Number.parseInt(group || "0", 16));
  return numbers.flatMap((number) => [number >> 8, number & 255]).join(".");
}
