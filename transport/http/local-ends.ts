/**
 * Recognizes the connections that this process has opened by their other end. A service registered
 * at the agent's own proxy, or an external name that resolves to it, would send requests in a
 * loop. The listener detects such connections, whatever name or address was dialled.
 */
import type { Socket } from "node:net";
import type { AcceptedSocket } from "../loop/bare-socket.ts";

interface End {
  readonly address?: string | undefined;
  readonly port?: number | undefined;
}

export class LocalEnds {
  readonly #connecting = new Set<Socket>();
  readonly #connected = new Set<string>();

  /** Tracks a socket from its first attempt to connect until it closes. */
  add(socket: Socket): void {
    // Node would remember that a socket had no local port if it were asked earlier.
    socket.once("connectionAttempt", () => this.#connecting.add(socket));
    let ends: string | undefined;
    socket.once("connect", () => {
      this.#connecting.delete(socket);
      ends = nameOf(localEnd(socket), remoteEnd(socket));
      this.#connected.add(ends);
    });
    socket.once("close", () => {
      this.#connecting.delete(socket);
      if (ends !== undefined) this.#connected.delete(ends);
    });
  }

  /** Whether an accepted socket is the other end of one that was added. */
  has(accepted: AcceptedSocket): boolean {
    if (this.#connected.size + this.#connecting.size === 0) return false;
    const ends = nameOf(remoteEnd(accepted), localEnd(accepted));
    if (this.#connected.has(ends)) return true;
    // The listener may see a connection one turn before its dialer does.
    for (const socket of this.#connecting) {
      if (socket.localPort !== accepted.remotePort) continue;
      // Connections to different addresses can share a local port.
      if (nameOf(localEnd(socket), reachedEnd(socket)) === ends) return true;
    }
    return false;
  }
}

function localEnd({ localAddress, localPort }: AcceptedSocket): End {
  return { address: localAddress, port: localPort };
}

function remoteEnd({ remoteAddress, remotePort }: AcceptedSocket): End {
  return { address: remoteAddress, port: remotePort };
}

/** Like remoteEnd, but before the "connect" event. Empty if nobody has answered yet. */
function reachedEnd(socket: Socket): End {
  const { _handle: handle } = socket as unknown as {
    readonly _handle?: { getpeername?(end: End): number } | null;
  };
  const end: End = {};
  handle?.getpeername?.(end);
  return end;
}

function nameOf(dialer: End, listener: End): string {
  return `${plain(dialer.address)} ${dialer.port} ${plain(listener.address)} ${listener.port}`;
}

/** On dual-stack sockets, IPv4 addresses are converted back. */
function plain(address: string | undefined): string {
  return (address ?? "").replace(/^::ffff:/, "");
}
