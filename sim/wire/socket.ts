/**
 * TCP sockets between two processes of one machine, as Linux and Node present them. Reads cut and
 * merge writes at random, a side that does not read applies backpressure, and either direction may
 * end first. A reset discards what the sender's kernel still holds; closing with unread input, or
 * writing to a closed peer, causes one.
 */
import type { Random } from "../../core/seams.ts";
import type { SocketError } from "../../core/sockets.ts";
import { BODY_FRAME_BYTES } from "../../core/stream/stream.ts";

/** The event loop of a process. A socket does nothing while its process does not run. */
export interface Loop {
  /** With 0, `run` follows in a later turn. */
  after(ms: number, run: () => void): void;
}

export interface Kernel {
  readonly random: Random;
  /** Of each direction: half for the sender, and half for the receiver. */
  readonly bufferBytes: number;
}

/** As in transport/loop/net-conn.ts: time for pending data to leave, and to read a peer's last input. */
const LINGER_MS = 2_000;
const LAST_INPUT_MS = 10_000;
const NOTHING = Buffer.alloc(0);

export function socketError(code: string, syscall: string): SocketError {
  return Object.assign(new Error(`${syscall} ${code}`), { code, syscall });
}

export class SimSocket {
  onData: (bytes: Buffer) => void = () => {};
  /** With the error if a write has failed; `onReset` follows. */
  onEnd: (error?: SocketError) => void = () => {};
  onDrain: () => void = () => {};
  /** The connection broke. */
  onReset: (error: SocketError) => void = () => {};
  /** Both directions have ended. */
  onClose: () => void = () => {};
  isClosed = false;
  /** Bytes that the kernel has not accepted, as of the last write. */
  queuedBytes = 0;
  readonly #kernel: Kernel;
  readonly #loop: Loop;
  #peer!: SimSocket;
  /** What the peer has written and this side has not read, wherever it is buffered. */
  #input: Buffer[] = [];
  #inputBytes = 0;
  /** What follows the input. */
  #inputEnd: "end" | "reset" | undefined;
  #isEndTold = false;
  #isEnding = false;
  #needsDrain = false;
  #isPaused = false;
  #isAwake = false;
  #isPoked = false;
  /** A reset has arrived. */
  #isBroken = false;
  #writeError: SocketError | undefined;

  private constructor(kernel: Kernel, loop: Loop) {
    this.#kernel = kernel;
    this.#loop = loop;
  }

  static pair(kernel: Kernel, one: Loop, other: Loop): [SimSocket, SimSocket] {
    const near = new SimSocket(kernel, one);
    const far = new SimSocket(kernel, other);
    near.#peer = far;
    far.#peer = near;
    return [near, far];
  }

  /** Strings are sent as Latin-1. */
  write(data: string | Uint8Array): void {
    if (this.isClosed || this.#isEnding || data.length === 0) return;
    const peer = this.#peer;
    if (this.#isBroken) this.#failWrite();
    else if (peer.isClosed) this.#break();
    else {
      peer.#input.push(typeof data === "string" ? Buffer.from(data, "latin1") : Buffer.from(data));
      peer.#inputBytes += data.length;
      peer.#wake();
      this.queuedBytes = this.#unsentBytes;
      this.#needsDrain ||= this.queuedBytes > 0;
    }
  }

  end(): void {
    if (this.isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.#peer.#inputEnd ??= "end";
    this.#peer.#wake();
    if (this.#isEndTold) this.#wake();
  }

  close(): void {
    if (this.isClosed) return;
    if (this.#inputBytes > 0) {
      this.reset();
      return;
    }
    this.end();
    this.isClosed = true;
    if (this.#unsentBytes === 0) return;
    this.#loop.after(LINGER_MS, () => {
      if (this.#unsentBytes > 0) this.#peer.#break();
    });
  }

  reset(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#peer.#break();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#wake();
  }

  /** Calls `onData` without bytes, before any further input. */
  poke(): void {
    this.#isPoked = true;
    this.#wake();
  }

  get #unsentBytes(): number {
    return this.#isBroken ? 0 : Math.max(0, this.#peer.#inputBytes - this.#kernel.bufferBytes);
  }

  /** Only what has reached the receive buffer can still be read. */
  #break(): void {
    if (this.#isBroken || this.isClosed) return;
    const hasUnsent = this.#unsentBytes > 0;
    const receivedBytes = this.#kernel.bufferBytes >> 1;
    if (this.#inputBytes > receivedBytes) {
      this.#input = [this.#take(receivedBytes)];
      this.#inputBytes = receivedBytes;
      this.#inputEnd = undefined;
    }
    this.#inputEnd ??= "reset";
    this.#isBroken = true;
    if (hasUnsent) this.#failWrite();
    this.#wake();
  }

  #failWrite(): void {
    if (this.#writeError !== undefined) return;
    const error = socketError(this.#inputEnd === "end" ? "EPIPE" : "ECONNRESET", "write");
    this.#writeError = error;
    this.#needsDrain = false;
    this.queuedBytes = 0;
    this.#wake();
    this.#loop.after(LAST_INPUT_MS, () => this.#finish(error));
  }

  #wake(): void {
    if (this.#isAwake || this.isClosed) return;
    this.#isAwake = true;
    this.#loop.after(0, this.#turn);
  }

  readonly #turn = (): void => {
    this.#isAwake = false;
    if (this.#needsDrain && this.#unsentBytes === 0 && !this.isClosed) {
      this.#needsDrain = false;
      this.queuedBytes = 0;
      // Node emits no "drain" after the end.
      if (!this.#isEnding) this.onDrain();
    }
    if (!this.isClosed && !this.#isPaused) this.#read();
    if (!this.#isEndTold) return;
    if (this.#writeError !== undefined) this.#finish(this.#writeError);
    else if (this.#isEnding && this.#unsentBytes === 0) this.#finish(undefined);
  };

  #read(): void {
    if (this.#isPoked) {
      this.#isPoked = false;
      this.#wake();
      this.onData(NOTHING);
    } else if (this.#inputBytes > 0) {
      const piece = this.#take(this.#drawLength());
      if (this.#inputBytes > 0 || this.#inputEnd !== undefined) this.#wake();
      if (this.#peer.#needsDrain && this.#peer.#unsentBytes === 0) this.#peer.#wake();
      this.onData(piece);
    } else if (this.#inputEnd === "reset") {
      this.#finish(this.#writeError ?? socketError("ECONNRESET", "read"));
    } else if (this.#inputEnd === "end" && !this.#isEndTold) {
      this.#isEndTold = true;
      this.onEnd(this.#writeError);
    }
  }

  /** Most reads take all they can. The others end anywhere, often just before the last bytes. */
  #drawLength(): number {
    const { random, bufferBytes } = this.#kernel;
    const most = Math.min(this.#inputBytes, bufferBytes, BODY_FRAME_BYTES);
    const kind = random.below(8);
    if (kind > 1) return most;
    return most - random.below(kind === 0 ? most : Math.min(most, 16));
  }

  #take(length: number): Buffer {
    let count = 0;
    for (let bytes = 0; bytes < length; count += 1) bytes += (this.#input[count] as Buffer).length;
    const joined =
      count === 1 ? (this.#input.shift() as Buffer) : Buffer.concat(this.#input.splice(0, count));
    this.#inputBytes -= length;
    if (joined.length === length) return joined;
    this.#input.unshift(joined.subarray(length));
    return joined.subarray(0, length);
  }

  #finish(error: SocketError | undefined): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (error === undefined) this.onClose();
    else this.onReset(error);
  }
}
