/** A network for the dialer that asks no DNS server and connects only to loopback. */
import net from "node:net";
import { type Network, SYSTEM_NETWORK } from "../../../transport/http/dial.ts";

export class LoopbackNetwork implements Network {
  readonly names = new Map<string, readonly string[]>([
    ["localhost", ["127.0.0.1", "::1"]],
    ["self.test", ["127.0.0.1", "::1"]],
  ]);
  /** The addresses that the dialer asked for, including those that were not connected. */
  readonly dialled: string[] = [];

  lookup: Network["lookup"] = async (host) => {
    const addresses = this.names.get(host);
    if (addresses === undefined) throw errorOf("ENOTFOUND", host);
    return addresses.map((address) => ({ address, family: net.isIP(address) }));
  };

  connect: Network["connect"] = (options, tls) => {
    const { host = "", lookup } = options;
    if (net.isIP(host) !== 0 && !this.#admits(host)) {
      return new net.Socket().destroy(errorOf("ENETUNREACH", host));
    }
    const confined: net.LookupFunction = (name, wanted, done) =>
      lookup?.(name, wanted, (error, found, family) => {
        const addresses = typeof found === "string" ? [found] : found.map((each) => each.address);
        const others = addresses.filter((address) => !this.#admits(address));
        done(others.length > 0 ? errorOf("ENETUNREACH", name) : error, found, family);
      });
    return SYSTEM_NETWORK.connect({ ...options, lookup: confined }, tls);
  };

  #admits(address: string): boolean {
    this.dialled.push(address);
    // The kernel leads 0.0.0.0 to loopback.
    return ["::1", "0.0.0.0"].includes(address) || address.startsWith("127.");
  }
}

function errorOf(code: string, host: string): Error {
  return Object.assign(new Error(`${code} ${host}`), { code });
}
