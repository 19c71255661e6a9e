/**
 * A listener on all addresses keeps every other one off its port. Listeners of the same process can
 * be its guests instead: they bind nothing, and it hands them the connections to their addresses.
 */
import type { AcceptedSocket } from "../loop/bare-socket.ts";

type Accept = (socket: AcceptedSocket) => void;

export class WildcardPorts {
  /** By "HOST PORT". */
  readonly #guests = new Map<string, Accept>();

  /** Returns the function that removes the guest. */
  add(host: string, port: number, accept: Accept): () => void {
    const key = `${host} ${port}`;
    this.#guests.set(key, accept);
    return () => {
      if (this.#guests.get(key) === accept) this.#guests.delete(key);
    };
  }

  /** Returns whether a guest has taken the connection. */
  handOver(socket: AcceptedSocket): boolean {
    if (this.#guests.size === 0) return false;
    const host = socket.localAddress?.replace(/^::ffff:/, "");
    const accept = this.#guests.get(`${host} ${socket.localPort}`);
    accept?.(socket);
    return accept !== undefined;
  }
}
