/**
 * A client's connection that is only a descriptor. Creating and closing one of Node's sockets costs more than a whole
 * request, so the connection gets one only if it needs it, as for output that has to wait.
 */
import net from "node:net";
import type { Epoll } from "./epoll.ts";
import type { SocketCalls, SocketEnd } from "./socket-calls.ts";

/** What a listener has accepted. Nothing reads it yet. */
export type AcceptedSocket = net.Socket | BareSocket;

/** Whoever holds it must call one of `close`, `reset` and `toSocket`, and nothing afterwards. */
export class BareSocket {
  readonly epoll: Epoll;
  readonly descriptor: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  isShutDown = false;
  readonly #calls: SocketCalls;
  #local: SocketEnd | undefined;

  /** `local`: undefined if the listener is on all addresses. */
  constructor(epoll: Epoll, descriptor: number, remote: SocketEnd, local: SocketEnd | undefined) {
    this.epoll = epoll;
    this.#calls = epoll.sockets;
    this.descriptor = descriptor;
    this.remoteAddress = remote.address;
    this.remotePort = remote.port;
    this.#local = local;
  }

  get localAddress(): string | undefined {
    return this.#localEnd()?.address;
  }

  get localPort(): number | undefined {
    return this.#localEnd()?.port;
  }

  shutDown(): void {
    this.isShutDown = true;
    this.#calls.shutDown(this.descriptor);
  }

  close(): void {
    this.#calls.close(this.descriptor);
  }

  reset(): void {
    this.#calls.disableLinger(this.descriptor);
    this.close();
  }

  toSocket(): net.Socket {
    const socket = wrapDescriptor(this.#calls, this.descriptor);
    return this.isShutDown ? socket.end() : socket;
  }

  #localEnd(): SocketEnd | undefined {
    this.#local ??= this.#calls.localEnd(this.descriptor);
    return this.#local;
  }
}

export function asSocket(accepted: AcceptedSocket): net.Socket {
  return accepted instanceof BareSocket ? accepted.toSocket() : accepted;
}

/** Leaves an accepted descriptor to Node. The socket is like those of a server with `pauseOnConnect`. */
export function wrapDescriptor(calls: SocketCalls, descriptor: number): net.Socket {
  const options = { fd: descriptor, allowHalfOpen: true, pauseOnCreate: true };
  calls.release(descriptor);
  return new net.Socket(options);
}
