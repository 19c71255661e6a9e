/** System calls that open and close the sockets of clients, where Node does not. Linux only. */
import { loadKoffi } from "../koffi.ts";
import { onThreadEnd } from "./thread-end.ts";

/** One end of a connection, in the notation of Node, except that IPv4 addresses are never mapped to IPv6. */
export interface SocketEnd {
  readonly address: string;
  readonly port: number;
}

export interface SocketCalls {
  /**
   * Returns -1 on failure. The descriptor is closed when the thread ends, as Node's own are, until it is passed to
   * `close` or `release`.
   */
  accept(listener: number): number;
  /** The peer of the last `accept`, if no other call has followed. Undefined if its address needs a zone. */
  acceptedEnd(): SocketEnd | undefined;
  localEnd(descriptor: number): SocketEnd | undefined;
  /** Ends this side's direction. A failure shows in the next read. */
  shutDown(descriptor: number): void;
  /** Makes `close` send a reset. */
  disableLinger(descriptor: number): void;
  close(descriptor: number): void;
  /** Leaves it to the caller to close the descriptor. */
  release(descriptor: number): void;
}

const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const SHUT_WR = 1;
const SOL_SOCKET = 1;
const SO_LINGER = 13;
const AF_INET = 2;
const AF_INET6 = 10;

/** A sockaddr_in6, or the shorter sockaddr_in. */
const ADDRESS_BYTES = 28;
const [PORT_AT, IPV4_AT, IPV6_AT, SCOPE_AT] = [2, 4, 8, 24];
/** The other arguments follow it in the same memory. */
const [LENGTH_AT, LINGER_AT, TEXT_AT] = [28, 32, 40];
const TEXT_BYTES = 48;

/** Throws if the package or a function is missing. */
export function loadSocketCalls(): SocketCalls {
  const { koffi, find } = loadKoffi();
  // Memory of its own: the runtime may move short arrays.
  const bytes = Buffer.from(new ArrayBuffer(TEXT_AT + TEXT_BYTES));
  const words = new Int32Array(bytes.buffer);
  const base = Number(koffi.address(bytes));
  const accept = find("accept4", "int", "int", "uint64_t", "uint64_t", "int");
  const getName = find("getsockname", "int", "int", "uint64_t", "uint64_t");
  const setOption = find("setsockopt", "int", "int", "int", "int", "uint64_t", "int");
  const shutDown = find("shutdown", "int", "int", "int");
  const close = find("close", "int", "int");
  const format = find("uv_inet_ntop", "int", "int", "uint64_t", "uint64_t", "size_t");
  const closing = onThreadEnd("close");
  words[LINGER_AT / 4] = 1;
  const readEnd = endReader(bytes, () => {
    format(AF_INET6, base + IPV6_AT, base + TEXT_AT, TEXT_BYTES);
    return bytes.toString("latin1", TEXT_AT, bytes.indexOf(0, TEXT_AT));
  });
  return {
    accept: (listener) => {
      words[LENGTH_AT / 4] = ADDRESS_BYTES;
      const descriptor = accept(listener, base, base + LENGTH_AT, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (descriptor >= 0) closing.add(descriptor);
      return descriptor;
    },
    acceptedEnd: readEnd,
    localEnd: (descriptor) => {
      words[LENGTH_AT / 4] = ADDRESS_BYTES;
      return getName(descriptor, base, base + LENGTH_AT) === 0 ? readEnd() : undefined;
    },
    shutDown: (descriptor) => void shutDown(descriptor, SHUT_WR),
    disableLinger: (descriptor) =>
      void setOption(descriptor, SOL_SOCKET, SO_LINGER, base + LINGER_AT, TEXT_AT - LINGER_AT),
    close: (descriptor) => {
      closing.remove(descriptor);
      close(descriptor);
    },
    release: closing.remove,
  };
}

/** Returns a function that reads the socket address at the start of `bytes`. */
function endReader(bytes: Buffer, formatIpv6: () => string): () => SocketEnd | undefined {
  const family = new Uint16Array(bytes.buffer, 0, 1);
  /** Most clients are local, and share this string. */
  let last = { number: 0, text: "0.0.0.0" };
  const readIpv4 = (at: number) => {
    const number = bytes.readInt32BE(at);
    if (number !== last.number) last = { number, text: bytes.subarray(at, at + 4).join(".") };
    return last.text;
  };
  return () => {
    const port = bytes.readUInt16BE(PORT_AT);
    if (family[0] === AF_INET) return { address: readIpv4(IPV4_AT), port };
    if (family[0] !== AF_INET6 || bytes.readInt32BE(SCOPE_AT) !== 0) return undefined;
    const prefix = bytes.readInt32BE(IPV6_AT) | bytes.readInt32BE(IPV6_AT + 4);
    const isMapped = prefix === 0 && bytes.readInt32BE(IPV6_AT + 8) === 0xffff;
    return { address: isMapped ? readIpv4(IPV6_AT + 12) : formatIpv6(), port };
  };
}
