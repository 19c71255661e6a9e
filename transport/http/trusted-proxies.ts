/** Decides whose forwarding fields a listener believes. */
import { BlockList, isIP } from "node:net";
import { memoize } from "../../core/collections/memoize.ts";
import { isLoopback } from "../addresses.ts";

/**
 * Returns a test for the addresses of clients. `networks`: ADDRESS/BITS. Programs on this host are
 * trusted as well, except at a Gateway, where a tunnel or a port mapping may deliver anyone's request.
 */
export function trustedProxies(
  networks: readonly string[],
  isGateway: boolean,
): (address: string) => boolean {
  const list = new BlockList();
  for (const network of networks) {
    const [address = "", bits] = network.split("/");
    list.addSubnet(address, Number(bits), familyOf(address));
  }
  return memoize(
    (address) =>
      (!isGateway && isLoopback(address)) ||
      (networks.length > 0 && list.check(address, familyOf(address))),
  );
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIP(address) === 6 ? "ipv6" : "ipv4";
}
