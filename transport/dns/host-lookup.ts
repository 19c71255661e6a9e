/**
 * Finds the addresses of a host without blocking the lookup of others. The system's resolver runs in
 * libuv's pool, two lookups at a time, so two names whose server is silent would block all. DNS is
 * therefore asked directly. The system only gets names that DNS has denied, for its other sources.
 */
import type { LookupAddress } from "node:dns";
import { lookup, Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { getOrCreate } from "../../core/collections/maps.ts";
import type { ResolvedAddress } from "../../core/dns/followed-name.ts";
import { isLoopback } from "../addresses.ts";
import { modifiedAt, RESOLV_CONF, readSearch, searchedNames } from "./resolv-conf.ts";

export type Addresses = readonly (LookupAddress & ResolvedAddress)[];

export interface LookupSources {
  readonly hostsFile: string;
  readonly resolvConf: string;
  /** Instead of those of the system. */
  readonly servers?: readonly string[];
  readonly system: (host: string) => Promise<Addresses>;
  /** For the first query to a server. */
  readonly timeoutMs: number;
}

const SYSTEM_SOURCES: LookupSources = {
  hostsFile: "/etc/hosts",
  resolvConf: RESOLV_CONF,
  system: (host) => lookup(host, { all: true }),
  timeoutMs: 1_500,
};

/** The wait for the other family once one has addresses. Some servers drop queries for IPv6. */
const OTHER_FAMILY_MS = { 4: 100, 6: 1_000 } as const;
/** The server has answered, or there is none: the system's resolver would not wait either. */
const DENIALS = new Set(["ENOTFOUND", "ENODATA", "EBADNAME", "EREFUSED", "ECONNREFUSED"]);
/** Such as "127.1", which only the system reads. */
const NUMERIC = /^(?:(?:\d+|0x[\da-f]+)(?:\.|$))+$/i;

export class HostLookup {
  readonly #sources: LookupSources;
  readonly #hosts: () => ReadonlyMap<string, Addresses>;
  readonly #search: () => ReturnType<typeof readSearch>;
  readonly #pending = new Map<string, Promise<Addresses>>();

  constructor(sources = SYSTEM_SOURCES) {
    this.#sources = sources;
    this.#hosts = following(sources.hostsFile, readHosts);
    this.#search = following(sources.resolvConf, (text) => readSearch(text, process.env));
  }

  /** At least one address. Rejects with the codes of `dns.lookup`. */
  find(host: string): Promise<Addresses> {
    const name = host.toLowerCase();
    return getOrCreate(this.#pending, name, () =>
      this.#find(name).finally(() => this.#pending.delete(name)),
    );
  }

  async #find(name: string): Promise<Addresses> {
    if (isIP(name) !== 0) return [addressOf(name)];
    const listed = this.#hosts().get(name.replace(/\.$/, ""));
    if (listed !== undefined) return listed;
    if (isLoopback(name)) return ["127.0.0.1", "::1"].map(addressOf);
    if (NUMERIC.test(name)) return await this.#sources.system(name);
    let failure: string | undefined;
    for (const searched of searchedNames(name, this.#search())) {
      const answer = await this.#ask(searched);
      if (typeof answer !== "string") return answer;
      if (!DENIALS.has(answer)) failure = answer;
      // After silence, a later domain could lead to another host than usual.
      if (answer === "ETIMEOUT") break;
    }
    if (failure === undefined) return await this.#sources.system(name);
    const error = new Error(`DNS gave no answer for ${name} (${failure})`);
    throw Object.assign(error, { code: "EAI_AGAIN" });
  }

  /** The addresses, IPv4 first, or the code of the error. */
  async #ask(name: string): Promise<Addresses | string> {
    const { servers, timeoutMs } = this.#sources;
    // A new one reads the system's servers again, and can be canceled alone.
    const resolver = new Resolver({ timeout: timeoutMs, tries: 2 });
    if (servers !== undefined) resolver.setServers(servers);
    let timer: NodeJS.Timeout | undefined;
    const results = await Promise.allSettled(
      ([4, 6] as const).map(async (family) => {
        const found = await (family === 4
          ? resolver.resolve4(name, { ttl: true })
          : resolver.resolve6(name, { ttl: true }));
        if (found.length > 0)
          timer ??= setTimeout(() => resolver.cancel(), OTHER_FAMILY_MS[family]);
        return found.map(({ address, ttl }) => ({ address, family, ttlMs: ttl * 1_000 }));
      }),
    );
    clearTimeout(timer);
    const addresses = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
    if (addresses.length > 0) return addresses;
    const codes = results.flatMap((each) => (each.status === "rejected" ? each.reason.code : []));
    return codes.find((code) => !DENIALS.has(code)) ?? "ENOTFOUND";
  }
}

const SYSTEM_LOOKUP = new HostLookup();

export function lookupHost(host: string): Promise<Addresses> {
  return SYSTEM_LOOKUP.find(host);
}

function addressOf(address: string): LookupAddress {
  return { address, family: isIP(address) };
}

function readHosts(text: string): ReadonlyMap<string, Addresses> {
  const hosts = new Map<string, Addresses>();
  for (const line of text.split("\n")) {
    const [address = "", ...names] = line.replace(/#.*/, "").trim().split(/\s+/);
    if (isIP(address) === 0) continue;
    for (const name of names.map((each) => each.toLowerCase())) {
      const others = (hosts.get(name) ?? []).filter((each) => each.address !== address);
      hosts.set(name, [...others, addressOf(address)]);
    }
  }
  return hosts;
}

/** Parses the file again whenever it has changed. An unreadable one counts as empty. */
function following<Content>(path: string, parse: (text: string) => Content): () => Content {
  let known: { readonly version: string; readonly content: Content } | undefined;
  return () => {
    try {
      const version = modifiedAt(path);
      if (known?.version !== version)
        known = { version, content: parse(readFileSync(path, "utf8")) };
      return known.content;
    } catch {
      return parse("");
    }
  };
}
