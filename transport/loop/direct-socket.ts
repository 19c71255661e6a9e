/**
 * Reads and writes a socket of a link through its descriptor, where epoll is used. Node's `net` still
 * closes the socket, and sends what the kernel does not accept at once.
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { type Epoll, epollInUse, inputError, systemError, type Watched } from "./epoll.ts";

export interface DirectSocketEvents {
  /** Where in the arena the next input must be put, up to `readBytes` of it. */
  inputAt(): number;
  readonly readBytes: number;
  /** The input is only valid during the call. */
  onInput(length: number): void;
  /** The peer has ended its direction. Node does not notice, so the socket must be destroyed. */
  onEnd(): void;
}

/** A peer whose input takes longer than this is read in smaller steps, so that the others get their turns. */
const INPUT_MS_MAX = 5;
const READ_BYTES_MIN = 4 * 1024;

export class DirectSocket implements Watched {
  readonly #epoll: Epoll;
  readonly #socket: Socket;
  #descriptor = -1;
  readonly #events: DirectSocketEvents;
  /** There may be something behind what the last read has returned, such as the end. */
  #mayHaveMore = false;
  #readBytes: number;
  /** The next read is scheduled. */
  #isDue = false;
  readonly #nextRead: Watched = {
    onReadable: () => {
      this.#isDue = false;
      this.#read();
    },
    abort: () => this.abort(),
  };

  private constructor(epoll: Epoll, socket: Socket, events: DirectSocketEvents) {
    this.#epoll = epoll;
    this.#socket = socket;
    this.#events = events;
    this.#readBytes = events.readBytes;
  }

  /** Takes over a socket that has delivered all its input. Undefined if Node must go on reading it. */
  static takeOver(socket: Socket, events: DirectSocketEvents): DirectSocket | undefined {
    const epoll = epollInUse();
    if (epoll === undefined || socket.readableLength > 0) return undefined;
    const direct = new DirectSocket(epoll, socket, events);
    const taken = epoll.takeOver(socket, direct);
    if (taken === undefined) return undefined;
    direct.#descriptor = taken.descriptor;
    socket.once("close", () => epoll.remove(taken.id));
    return direct;
  }

  onReadable(mayHaveMore: boolean): void {
    this.#mayHaveMore ||= mayHaveMore;
    if (!this.#isDue) this.#read();
  }

  /** Reads once, so that others get their turn; what is left follows in a later one. */
  #read(): void {
    // The descriptor of a closed socket may already belong to another one.
    if (this.#socket.destroyed) return;
    const readBytes = this.#readBytes;
    const length = this.#epoll.read(this.#descriptor, this.#events.inputAt(), readBytes);
    if (length <= 0) {
      this.#onNoInput(length, this.#epoll.errno);
      return;
    }
    const startedAt = performance.now();
    this.#events.onInput(length);
    this.#adapt(performance.now() - startedAt);
    if (length < readBytes && !this.#mayHaveMore) return;
    this.#isDue = true;
    this.#epoll.showAgain(this.#nextRead);
  }

  #adapt(inputMs: number): void {
    if (inputMs > INPUT_MS_MAX) this.#readBytes = Math.max(READ_BYTES_MIN, this.#readBytes / 4);
    else this.#readBytes = Math.min(this.#events.readBytes, this.#readBytes * 2);
  }

  abort(): void {
    this.#socket.destroy(inputError());
  }

  /** Writes from the arena. Returns how many bytes the kernel has accepted; Node must send the others. */
  write(at: number, length: number): number {
    const { destroyed, writableLength } = this.#socket;
    if (destroyed || writableLength > 0) return 0;
    // Node's write fails as well, and ends the socket.
    return Math.max(0, this.#epoll.write(this.#descriptor, at, length));
  }

  #onNoInput(length: number, errno: number): void {
    if (length === 0) this.#events.onEnd();
    else if (errno !== 0) this.#socket.destroy(systemError("read", errno));
  }
}
