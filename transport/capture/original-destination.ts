/** Asks the system what the client of a redirected connection has dialled. It needs no privileges. */
import type { HostPort } from "../addresses.ts";
import { loadKoffi } from "../koffi.ts";
import { type AcceptedSocket, BareSocket } from "../loop/bare-socket.ts";
import { fixedBytes } from "./libc.ts";

const [SOL_IP, SOL_IPV6, SO_ORIGINAL_DST] = [0, 41, 80];
const AF_INET6 = 10;
/** A sockaddr_in6, its length, and the address as text. */
const [ADDRESS_BYTES, TEXT_AT, TEXT_BYTES] = [28, 32, 48];

export type OriginalDestination = (socket: AcceptedSocket, isIPv6: boolean) => HostPort | undefined;

let loaded: OriginalDestination | undefined;

/** IPv6 addresses are in the notation of `SocketAddress`. */
export function originalDestination(socket: AcceptedSocket, isIPv6: boolean): HostPort | undefined {
  loaded ??= load();
  return loaded(socket, isIPv6);
}

function load(): OriginalDestination {
  const { koffi, find } = loadKoffi();
  const getOption = find("getsockopt", "int", "int", "int", "int", "uint64_t", "uint64_t");
  const format = find("uv_inet_ntop", "int", "int", "uint64_t", "uint64_t", "size_t");
  const bytes = fixedBytes(TEXT_AT + TEXT_BYTES);
  const base = Number(koffi.address(bytes));
  return (socket, isIPv6) => {
    bytes.writeInt32LE(ADDRESS_BYTES, ADDRESS_BYTES);
    const level = isIPv6 ? SOL_IPV6 : SOL_IP;
    if (getOption(descriptorOf(socket), level, SO_ORIGINAL_DST, base, base + ADDRESS_BYTES) !== 0) {
      return undefined;
    }
    const port = bytes.readUInt16BE(2);
    if (!isIPv6) return { host: `${bytes[4]}.${bytes[5]}.${bytes[6]}.${bytes[7]}`, port };
    format(AF_INET6, base + 8, base + TEXT_AT, TEXT_BYTES);
    return { host: bytes.toString("latin1", TEXT_AT, bytes.indexOf(0, TEXT_AT)), port };
  };
}

function descriptorOf(socket: AcceptedSocket): number {
  if (socket instanceof BareSocket) return socket.descriptor;
  return (socket as unknown as { _handle: { fd: number } | null })._handle?.fd ?? -1;
}
