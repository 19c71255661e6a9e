/**
 * The DNS servers of this host, as listed in /etc/resolv.conf. The stub of systemd-resolved is replaced
 * by the servers behind it, because the stub may forward to the agent.
 */
import { readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { orUndefined } from "../../core/errors.ts";
import type { HostPort } from "../addresses.ts";

export const RESOLV_CONF = "/etc/resolv.conf";
const RESOLVED_SERVERS = "/run/systemd/resolve/resolv.conf";
const RESOLVED_STUBS: readonly string[] = ["127.0.0.53", "127.0.0.54"];
const DNS_PORT = 53;

/** The addresses of the "nameserver" lines, in order. */
export function readNameservers(text: string): string[] {
  return text.split("\n").flatMap((line) => {
    const [, address = ""] = /^nameserver\s+(\S+)/.exec(line) ?? [];
    return isIP(address) === 0 ? [] : [address];
  });
}

/** The servers that a program asks with this file. Without any, it asks its own host. */
export function readResolvers(text: string): string[] {
  const listed = readNameservers(text).filter((address) => !address.includes("%"));
  return listed.length === 0 ? ["127.0.0.1"] : [...new Set(listed)];
}

interface Search {
  readonly domains: readonly string[];
  /** A name with fewer dots is tried in the domains first. */
  readonly ndots: number;
}

/** The last "search" or "domain" line counts, and the environment overrides the file. */
export function readSearch(text: string, env: NodeJS.ProcessEnv): Search {
  const lines = [...text.matchAll(/^(?:search|domain)[ \t]+([^#;\n]*)/gm)];
  const domains = (env["LOCALDOMAIN"] ?? lines.at(-1)?.[1] ?? "").split(/\s+/);
  const options = [...(text.match(/^options\s.*/gm) ?? []), env["RES_OPTIONS"]].join(" ");
  const ndots = [...options.matchAll(/\bndots:(\d+)/g)].at(-1)?.[1] ?? 1;
  return { domains: domains.filter((each) => each !== "" && each !== "."), ndots: Number(ndots) };
}

/** The names to ask for, in order. */
export function searchedNames(name: string, { domains, ndots }: Search): readonly string[] {
  if (name.endsWith(".")) return [name];
  const within = domains.map((domain) => `${name}.${domain}`);
  return name.split(".").length > ndots ? [name, ...within] : [...within, name];
}

export function isResolvedStub(address: string): boolean {
  return RESOLVED_STUBS.includes(address);
}

/** Follows changes of the file: a host that joins another network gets other servers. */
export class SystemServers {
  readonly #paths: readonly [string, string];
  #version = "";
  #servers: readonly HostPort[] = [];

  constructor(paths: readonly [string, string] = [RESOLV_CONF, RESOLVED_SERVERS]) {
    this.#paths = paths;
  }

  list(): readonly HostPort[] {
    const version = this.#paths.map(modifiedAt).join(" ");
    if (version === this.#version) return this.#servers;
    const [own, resolved] = this.#paths;
    const listed = nameserversIn(own);
    const others = listed.filter((address) => !isResolvedStub(address));
    const addresses =
      listed.length > others.length ? [...others, ...nameserversIn(resolved)] : others;
    this.#servers = [...new Set(addresses)].map((host) => ({ host, port: DNS_PORT }));
    this.#version = version;
    return this.#servers;
  }
}

export function modifiedAt(path: string): string {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats === undefined ? "-" : `${stats.ino}:${stats.mtimeMs}:${stats.size}`;
}

function nameserversIn(path: string): string[] {
  return orUndefined(() => readNameservers(readFileSync(path, "utf8"))) ?? [];
}
