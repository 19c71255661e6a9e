/** How the addresses of clients are recorded. Those on loopback name a program, not a person, and stay. */
import { memoize } from "../../core/collections/memoize.ts";

const LOCAL = /^(?:(?:\[?::ffff:)?127\.|\[::1\]|::1:\d+$|this (?:host|process)$|$)/;
const IPV4 = /^(?:\[?::ffff:)?(\d+\.\d+\.\d+)\.\d+\]?(?::\d+)?$/;
const IPV6 = /^\[([0-9a-f:]+)(?:%[^\]]*)?\](?::\d+)?$/i;
const HIDDEN = "hidden";

export const hideAddress = memoize((remote) => (LOCAL.test(remote) ? remote : HIDDEN));

/** The client's network: /24 or /48. */
export const maskAddress = memoize((remote) => {
  if (LOCAL.test(remote)) return remote;
  const [, network] = IPV4.exec(remote) ?? [];
  if (network !== undefined) return `${network}.0/24`;
  const [, address] = IPV6.exec(remote) ?? [];
  if (address === undefined) return HIDDEN;
  const [front = [], back = []] = address
    .split("::")
    .map((part) => part.split(":").filter(Boolean));
  const zeros = Array(Math.max(0, 8 - front.length - back.length)).fill("0");
  return `${[...front, ...zeros, ...back].slice(0, 3).join(":")}::/48`;
});
