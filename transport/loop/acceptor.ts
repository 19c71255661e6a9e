/**
 * Accepts the connections of a server in place of Node, where epoll is used. Node creates a socket for each, and
 * accepts one per turn of its event loop, so that every request would get a message of its own on the link.
 */
import type net from "node:net";
import { type AcceptedSocket, BareSocket, wrapDescriptor } from "./bare-socket.ts";
import { type Epoll, epollInUse, type Watched } from "./epoll.ts";
import type { SocketEnd } from "./socket-calls.ts";

/** For the `net.Server`. The acceptor gives its connections the same settings. */
export const SERVER_OPTIONS = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
  // Reading starts once the socket has its handler.
  pauseOnConnect: true,
} as const;

/** Open connections get their turn in between. */
const PER_TURN_MAX = 32;
const ANY_ADDRESS = ["0.0.0.0", "::"];

interface ServerHandle {
  readonly fd: number;
  setNoDelay(isOn: boolean): number;
  setKeepAlive(isOn: boolean, delaySeconds: number): number;
}

export class Acceptor implements Watched {
  readonly #server: net.Server;
  readonly #onAccepted: (socket: AcceptedSocket) => void;
  readonly #perTurnMax: number;
  /** Set while it accepts. */
  #epoll: Epoll | undefined;
  #descriptor = -1;
  #watchId = -1;
  #local: SocketEnd | undefined;
  /** Connections inherit the options of the listening socket, except those that were waiting when it got them. */
  #areOptionsInherited = false;
  #isStopped = false;

  /** `isContended`: other threads accept from the same socket, and must get their share. */
  constructor(
    server: net.Server,
    isContended: boolean,
    onAccepted: (socket: AcceptedSocket) => void,
  ) {
    this.#server = server;
    this.#onAccepted = onAccepted;
    this.#perTurnMax = isContended ? 1 : PER_TURN_MAX;
    // Only then is it certain that Node's event loop watches the socket, and can be told not to.
    server.on("connection", () => this.#takeOver());
  }

  /** Node accepts from now on. Must precede closing the server, or passing on its socket. */
  stop(): void {
    this.#isStopped = true;
    this.#giveBack();
  }

  onReadable(): void {
    for (let count = 0; count < this.#perTurnMax; count += 1) {
      if (!this.#accept()) return;
    }
  }

  /** Connections that still wait are reported again. */
  abort(): void {}

  #takeOver(): void {
    const epoll = epollInUse();
    if (epoll === undefined || this.#epoll !== undefined || this.#isStopped) return;
    const { _handle: handle } = this.#server as unknown as { _handle?: ServerHandle | null };
    const delaySeconds = SERVER_OPTIONS.keepAliveInitialDelay / 1_000;
    if (handle?.setNoDelay?.(true) !== 0 || handle.setKeepAlive(true, delaySeconds) !== 0) return;
    const id = epoll.takeOverListener(handle.fd, this);
    if (id === undefined) return;
    const local = epoll.sockets.localEnd(handle.fd);
    this.#local = ANY_ADDRESS.includes(local?.address ?? "") ? undefined : local;
    this.#epoll = epoll;
    this.#descriptor = handle.fd;
    this.#watchId = id;
    this.onReadable();
  }

  #giveBack(): void {
    this.#epoll?.giveBackListener(this.#descriptor, this.#watchId);
    this.#epoll = undefined;
  }

  /** Returns whether there was a connection. */
  #accept(): boolean {
    const epoll = this.#epoll;
    if (epoll === undefined) return false;
    const { sockets } = epoll;
    const descriptor = sockets.accept(this.#descriptor);
    if (descriptor < 0) {
      // Node reports errors, and sheds connections when there are no descriptors left.
      if (epoll.errno !== 0) this.#giveBack();
      else this.#areOptionsInherited = true;
      return false;
    }
    const remote = this.#areOptionsInherited ? sockets.acceptedEnd() : undefined;
    if (remote === undefined) {
      const socket = wrapDescriptor(sockets, descriptor).setNoDelay(true);
      this.#onAccepted(socket.setKeepAlive(true, SERVER_OPTIONS.keepAliveInitialDelay));
    } else this.#onAccepted(new BareSocket(epoll, descriptor, remote, this.#local));
    return true;
  }
}
