/**
 * Sends and receives the messages of a WebSocket past Node's streams, which cost more than the system calls.
 * `ws` still opens and closes the connection, parses all input, and sends the control frames.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import type { RawData, WebSocket } from "ws";
import { shareReads } from "../../transport/loop/shared-reads.ts";

/** The longest header of a WebSocket frame. */
export const MESSAGE_AT = 14;

const FINAL_BINARY = 0x82;
const MASKED = 0x80;
const MASK_BYTES = 4;
/** In place of a length that follows in two or in eight bytes. */
const LENGTH_16 = 126;
const LENGTH_64 = 127;

export interface Messages {
  /** Bytes that the kernel has not accepted yet. */
  readonly bufferedAmount: number;
  listen(onMessage: (data: RawData, isBinary: boolean) => void): void;
  /** Sends the bytes from MESSAGE_AT to `end`, and overwrites those before. Keeps no reference to the buffer. */
  send(buffer: Buffer, end: number): void;
}

export class DirectMessages implements Messages {
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  readonly #isClient: boolean;

  /** `socket`: the one under the WebSocket, which must not use compression. */
  constructor(webSocket: WebSocket, socket: Socket, role: "client" | "server") {
    this.#webSocket = webSocket;
    this.#socket = socket;
    this.#isClient = role === "client";
  }

  get bufferedAmount(): number {
    return this.#socket.writableLength;
  }

  listen(onMessage: (data: RawData, isBinary: boolean) => void): void {
    this.#webSocket.on("message", onMessage);
  }

  send(buffer: Buffer, end: number): void {
    if (this.#webSocket.readyState !== this.#webSocket.OPEN) return;
    const from = writeHeader(buffer, end - MESSAGE_AT, this.#isClient);
    const rest = from + writeAtOnce(this.#socket, buffer, from, end);
    if (rest < end) this.#socket.write(Buffer.copyBytesFrom(buffer, rest, end - rest));
  }
}

/** Spares Node a new buffer for each read. `ws` must have taken the socket already. */
export function readShared(socket: Socket): void {
  shareReads(socket, (input) => emitCopy(socket, input));
}

/** Passes input to `ws`. Arguments and results are views of what it gets, and outlive the call. */
export function emitCopy(socket: Socket, input: Buffer): void {
  socket.emit("data", Buffer.from(input));
}

/** Writes the header of a frame so that it ends at MESSAGE_AT. Returns where it begins. */
function writeHeader(buffer: Buffer, length: number, isMasked: boolean): number {
  let at = MESSAGE_AT;
  if (isMasked) {
    // Masking protects intermediaries, which a Unix socket lacks, so the mask is zero.
    at -= MASK_BYTES;
    buffer.writeUInt32BE(0, at);
  }
  let shortLength = length;
  if (length > 0xffff) {
    at -= 8;
    buffer.writeBigUInt64BE(BigInt(length), at);
    shortLength = LENGTH_64;
  } else if (length >= LENGTH_16) {
    at -= 2;
    buffer.writeUInt16BE(length, at);
    shortLength = LENGTH_16;
  }
  buffer[at - 2] = FINAL_BINARY;
  buffer[at - 1] = isMasked ? MASKED | shortLength : shortLength;
  return at - 2;
}

/** Returns how many bytes the kernel has accepted; Node must send the others. */
function writeAtOnce(socket: Socket, buffer: Buffer, from: number, end: number): number {
  const { _handle: handle } = socket as unknown as {
    readonly _handle?: { readonly fd: number } | null;
  };
  const descriptor = handle?.fd ?? -1;
  if (descriptor < 0 || socket.writableLength > 0) return 0;
  try {
    return writeSync(descriptor, buffer, from, end - from);
  } catch {
    // The socket is full, or else Node's write fails as well, and ends it.
    return 0;
  }
}
