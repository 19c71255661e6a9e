/**
 * A socket after its handshake: encrypts output, decrypts input, and reports once why it has ended.
 * A batch leaves in one system call.
 */
import type { Socket } from "node:net";
import { buffer, memory, RECEIVED_READ_BYTES, SEALED } from "../../core/bytes/arena.ts";
import type { CloseReason } from "../../core/seams.ts";
import type { CipherStates } from "../crypto/cipher-state.ts";
import { DirectSocket } from "../loop/direct-socket.ts";
import { shareReads } from "../loop/shared-reads.ts";
import { MESSAGE, Opener, PAYLOAD_BYTES_MAX, Sealer } from "./sealing.ts";

export interface SealedSocketEvents {
  /** The payload is only valid during the call. */
  onMessage(kind: number, payload: Buffer): void;
  onDrain(): void;
  /** Called once, whichever side has ended it. */
  onGone(reason: CloseReason): void;
}

/** From this length on, the memory of copies is reused, so that bodies create no garbage. */
const LONG_BYTES = 16 * 1024;
const LONG_CAPACITY = 66 * 1024;
const SPARE_COUNT = 64;
const spare: Buffer[] = [];

function memoryFor(length: number): Buffer {
  if (length < LONG_BYTES) return Buffer.allocUnsafe(length);
  return (spare.pop() ?? Buffer.allocUnsafeSlow(LONG_CAPACITY)).subarray(0, length);
}

/** Reclaims the memory of a copy once the kernel has accepted it. */
function reuse({ length, buffer: memory }: Buffer): void {
  if (length < LONG_BYTES || spare.length >= SPARE_COUNT) return;
  spare.push(Buffer.from(memory as ArrayBuffer, 0, LONG_CAPACITY));
}

/** Unsent bytes at which writers must wait; a call may find this much ahead of it. */
const HIGH_WATER_BYTES = 256 * 1024;
/** From the close message to the forced end of the socket. */
const LINGER_MS = 2_000;
const UNEXPECTED_END: CloseReason = {
  kind: "reset",
  detail: "the connection ended without a close message",
};

export class SealedSocket {
  readonly #socket: Socket;
  readonly #sealer: Sealer;
  readonly #opener: Opener;
  readonly #events: SealedSocketEvents;
  /** Set where epoll is used. */
  #direct: DirectSocket | undefined;
  #awaitsDrain = false;
  #ending = false;
  #gone = false;
  /** The first known reason; later ones are vaguer and do not replace it. */
  #reason: CloseReason | undefined;

  constructor(socket: Socket, { sending, receiving }: CipherStates, events: SealedSocketEvents) {
    this.#socket = socket;
    this.#sealer = new Sealer(sending);
    this.#opener = new Opener(receiving);
    this.#events = events;
    socket.on("data", (chunk: Buffer) => this.#copy(chunk));
    socket.on("drain", () => {
      if (!this.#awaitsDrain || this.#gone) return;
      this.#awaitsDrain = false;
      this.#events.onDrain();
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      this.#reason ??= reasonOf(error);
    });
    socket.on("end", () => {
      this.#end(UNEXPECTED_END);
    });
    socket.on("close", () => {
      this.#end({ kind: "reset", detail: "the connection was lost" });
    });
  }

  /** Called while input is handled, so that none is left in the socket. */
  readDirectly(): void {
    this.#direct = DirectSocket.takeOver(this.#socket, {
      inputAt: () => this.#opener.end,
      readBytes: RECEIVED_READ_BYTES,
      onInput: (length) => this.#read(length),
      onEnd: () => {
        this.#end(UNEXPECTED_END);
        this.#socket.destroySoon();
      },
    });
    if (this.#direct === undefined) shareReads(this.#socket, (chunk) => this.#copy(chunk));
  }

  /** Handles bytes that arrived with the end of the handshake. */
  replay(chunks: readonly Buffer[]): void {
    for (const chunk of chunks) this.#copy(chunk);
  }

  /** Encrypts and sends a batch. Returns false if the caller should wait for onDrain. */
  sendBatch(batch: Uint8Array): boolean {
    if (batch.length <= PAYLOAD_BYTES_MAX) return this.send(MESSAGE.batch, batch);
    this.#socket.cork();
    let at = 0;
    while (batch.length - at > PAYLOAD_BYTES_MAX) {
      this.send(MESSAGE.part, batch.subarray(at, at + PAYLOAD_BYTES_MAX));
      at += PAYLOAD_BYTES_MAX;
    }
    const canGoOn = this.send(MESSAGE.batch, batch.subarray(at));
    this.#socket.uncork();
    return canGoOn;
  }

  send(kind: number, payload: Uint8Array): boolean {
    if (this.#ending || this.#gone || this.#socket.destroyed) return true;
    if (this.#sealer.isSpent) {
      this.destroy({ kind: "closed", detail: "the sending key is exhausted" });
      return true;
    }
    const length = this.#sealer.seal(kind, payload);
    const sent = this.#direct?.write(SEALED, length) ?? 0;
    if (sent < length) this.#queue(SEALED + sent, length - sent);
    if (this.#socket.writableLength < HIGH_WATER_BYTES) return true;
    this.#awaitsDrain = true;
    return false;
  }

  /** Sends a last message, then ends the socket. */
  close(kind: number, text: string): void {
    if (this.#ending || this.#gone) return;
    this.send(kind, Buffer.from(text).subarray(0, PAYLOAD_BYTES_MAX));
    this.#ending = true;
    this.#reason ??= { kind: "closed", detail: text };
    this.#socket.end();
    const timer = setTimeout(() => this.#socket.destroy(), LINGER_MS);
    timer.unref();
    this.#socket.once("close", () => clearTimeout(timer));
  }

  destroy(reason: CloseReason): void {
    this.#reason ??= reason;
    this.#socket.destroy();
  }

  /** Hands bytes of the arena to Node. */
  #queue(at: number, length: number): void {
    const copy = memoryFor(length);
    buffer.copy(copy, 0, at, at + length);
    this.#socket.write(copy, (error) => {
      if (!error) reuse(copy);
    });
  }

  #copy(chunk: Buffer): void {
    for (let at = 0; at < chunk.length; at += RECEIVED_READ_BYTES) {
      const part = chunk.subarray(at, at + RECEIVED_READ_BYTES);
      memory.set(part, this.#opener.end);
      this.#read(part.length);
    }
  }

  #read(length: number): void {
    if (this.#gone) return;
    const verdict = this.#opener.read(length, (kind, payload) => {
      if (kind === MESSAGE.close) {
        this.#reason ??= {
          kind: "closed",
          detail: `closed by the peer: ${payload.toString("utf8")}`,
        };
        this.#socket.end();
        this.#end(this.#reason);
      } else this.#events.onMessage(kind, payload);
      return !this.#gone;
    });
    if (verdict !== undefined) this.destroy({ kind: "rejected", detail: verdict });
  }

  #end(reason: CloseReason): void {
    if (this.#gone) return;
    this.#gone = true;
    this.#reason ??= reason;
    if (!this.#ending) this.#socket.destroySoon();
    this.#events.onGone(this.#reason);
  }
}

/** Converts a socket error into the reason why a link has ended. */
export function reasonOf(error: NodeJS.ErrnoException): CloseReason {
  const detail = error.code === undefined ? error.message : `${error.code}: ${error.message}`;
  switch (error.code) {
    case "ECONNREFUSED":
      return { kind: "refused", detail };
    case "ECONNRESET":
    case "EPIPE":
    case "ECONNABORTED":
      return { kind: "reset", detail };
    case "ETIMEDOUT":
      return { kind: "timeout", detail };
    default:
      return { kind: "unreachable", detail };
  }
}
