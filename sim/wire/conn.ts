/** The data path's side of a simulated socket: what transport/loop/net-conn.ts is for a real one. */
import { buffer, memory, READ } from "../../core/bytes/arena.ts";
import type { Conn, ConnHandler } from "../../core/sockets.ts";
import { type Kernel, type Loop, SimSocket, socketError } from "./socket.ts";

const NOTHING = Buffer.alloc(0);

export class SimConn implements Conn {
  readonly address = "127.0.0.1";
  remote = "127.0.0.1:1";
  /** The application's side. */
  readonly peer: SimSocket;
  readonly #socket: SimSocket;
  readonly #handler: ConnHandler;
  readonly #loop: Loop;
  #rest: Buffer = NOTHING;
  #isPaused = false;

  constructor(kernel: Kernel, loop: Loop, peerLoop: Loop, handler: ConnHandler) {
    const [socket, peer] = SimSocket.pair(kernel, loop, peerLoop);
    this.#socket = socket;
    this.peer = peer;
    this.#handler = handler;
    this.#loop = loop;
    socket.onData = (piece) => this.#show(piece);
    socket.onEnd = (error) => handler.onEnd(error);
    socket.onDrain = () => handler.onDrain();
    socket.onReset = (error) => handler.onClose(error);
    socket.onClose = () => handler.onClose(undefined);
  }

  /** Opens a dialled connection in a later turn. `accept` returns false if nothing listens. */
  connect(accept: (peer: SimSocket) => boolean): this {
    const { peer } = this;
    peer.pause();
    this.#loop.after(0, () => {
      if (this.isClosed) return;
      peer.resume();
      if (accept(peer)) this.#handler.onConnect();
      else {
        peer.close();
        this.#socket.close();
        this.#handler.onClose(socketError("ECONNREFUSED", "connect"));
      }
    });
    return this;
  }

  get isClosed(): boolean {
    return this.#socket.isClosed;
  }

  get queuedBytes(): number {
    return this.#socket.queuedBytes;
  }

  get keptBytes(): number {
    return this.isClosed ? 0 : this.#rest.length;
  }

  write(at: number, length: number): void {
    this.#socket.write(buffer.subarray(at, at + length));
  }

  /** Simulated sockets report a reset when it arrives. */
  checkReset(): void {}

  end(): void {
    this.#socket.end();
  }

  close(): void {
    this.#socket.close();
  }

  reset(): void {
    this.#socket.reset();
  }

  pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#socket.resume();
    this.showAgain();
  }

  showAgain(): void {
    this.#socket.poke();
  }

  #show(piece: Buffer): void {
    const end = READ + this.#rest.length + piece.length;
    if (end === READ) return;
    memory.set(this.#rest, READ);
    memory.set(piece, READ + this.#rest.length);
    const used = this.#handler.onData(READ, end);
    this.#rest = used === end ? NOTHING : Buffer.from(buffer.subarray(used, end));
  }
}
