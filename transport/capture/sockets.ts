/**
 * Creates sockets in the namespace in which the thread is. Node's own functions are of no use for that: they
 * bind later, when the thread has returned.
 */
import { closeSync } from "node:fs";
import { FORWARDING_MARK } from "./contract.ts";
import { addressOf, fixedBytes, systemCall } from "./libc.ts";

const [AF_UNIX, AF_INET, AF_INET6] = [1, 2, 10];
const [SOCK_STREAM, SOCK_DGRAM, SOCK_NONBLOCK, SOCK_CLOEXEC] = [1, 2, 0x800, 0x8_0000];
const [SOL_IP, IP_FREEBIND, IP_TRANSPARENT, IP_BIND_ADDRESS_NO_PORT] = [0, 15, 19, 24];
const [SOL_SOCKET, SO_REUSEADDR, SO_REUSEPORT, SO_MARK, SO_ATTACH_REUSEPORT_CBPF] = [
  1, 2, 15, 36, 51,
];
const BPF_RETURN_CONSTANT = 6;
const BACKLOG = 511;

const socket = systemCall("socket");
const bind = systemCall("bind");
const listen = systemCall("listen");
const parseAddress = systemCall("inet_pton");
const setOption = systemCall("setsockopt");

export interface SocketKind {
  readonly isTcp: boolean;
  readonly isIPv6: boolean;
}

/** A successor may bind the same port, and then gets all new connections. */
export function bindLoopback(kind: SocketKind, port: number): number {
  return create(kind, (descriptor) => {
    // With UDP, this option would let any program of the namespace take the port over.
    if (kind.isTcp) setNumber(descriptor, SOL_SOCKET, SO_REUSEADDR, 1);
    setNumber(descriptor, SOL_SOCKET, SO_REUSEPORT, 1);
    // In a new namespace, loopback may not be up yet.
    setNumber(descriptor, SOL_IP, IP_FREEBIND, 1);
    const address = fixedBytes(kind.isIPv6 ? 28 : 16);
    address.writeUInt16LE(kind.isIPv6 ? AF_INET6 : AF_INET, 0);
    address.writeUInt16BE(port, 2);
    if (kind.isIPv6) address[23] = 1;
    else address.set([127, 0, 0, 1], 4);
    bind(descriptor, address, address.length);
    if (kind.isTcp) listen(descriptor, BACKLOG);
    preferSecond(descriptor);
  });
}

/** A TCP socket with an address that the namespace does not have. Its port is chosen when it connects. */
export function bindForeign(host: string, mark: number): number {
  const isIPv6 = host.includes(":");
  return create({ isTcp: true, isIPv6 }, (descriptor) => {
    setNumber(descriptor, SOL_IP, IP_TRANSPARENT, 1);
    setNumber(descriptor, SOL_IP, IP_BIND_ADDRESS_NO_PORT, 1);
    setNumber(descriptor, SOL_SOCKET, SO_MARK, mark);
    const family = isIPv6 ? AF_INET6 : AF_INET;
    const address = fixedBytes(isIPv6 ? 28 : 16);
    const text = fixedBytes(host.length + 1);
    text.write(host);
    address.writeUInt16LE(family, 0);
    parseAddress(family, text, address.subarray(isIPv6 ? 8 : 4));
    bind(descriptor, address, address.length);
  });
}

/** A Unix socket that has a name in the namespace, but no file. It accepts no connections. */
export function bindAbstract(name: string): number {
  const address = fixedBytes(3 + name.length);
  address.writeUInt16LE(AF_UNIX, 0);
  address.write(name, 3);
  const descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  return prepared(descriptor, () => bind(descriptor, address, address.length));
}

export function createForwardingSocket(kind: SocketKind): number {
  return create(kind, (descriptor) => setNumber(descriptor, SOL_SOCKET, SO_MARK, FORWARDING_MARK));
}

/**
 * The system resets connections that wait at a socket when it closes, so the older of two must get none. If
 * there is no second socket, the system ignores the choice.
 */
function preferSecond(descriptor: number): void {
  const program = fixedBytes(24);
  program.writeUInt16LE(1, 0);
  program.writeBigUInt64LE(addressOf(program) + 16n, 8);
  program.writeUInt16LE(BPF_RETURN_CONSTANT, 16);
  program.writeUInt32LE(1, 20);
  setOption(descriptor, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, program, 16);
}

function create({ isTcp, isIPv6 }: SocketKind, prepare: (descriptor: number) => void): number {
  const type = (isTcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC;
  return prepared(socket(isIPv6 ? AF_INET6 : AF_INET, type, 0), prepare);
}

/** Closes the socket if `prepare` throws. */
function prepared(descriptor: number, prepare: (descriptor: number) => void): number {
  try {
    prepare(descriptor);
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

function setNumber(descriptor: number, level: number, option: number, value: number): void {
  const bytes = fixedBytes(4);
  bytes.writeInt32LE(value);
  setOption(descriptor, level, option, bytes, 4);
}
