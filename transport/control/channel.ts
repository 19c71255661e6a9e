/**
 * A connection to a peer with its control stream. Packets are sent in batches, one per turn. If the
 * stream is full, they wait in a bounded queue that drops the oldest, because the protocol
 * tolerates loss and new packets matter more. A connection that ends without a goodbye means that
 * the peer has crashed rather than left.
 */
import type { Connection, Stream, StreamCloseEvent, StreamMessageEvent } from "@libp2p/interface";
import { CONTROL_QUEUE_BYTES_MAX } from "../../core/limits.ts";
import type { CloseReason } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import {
  encodeFrame,
  FRAME_CERTIFICATE,
  FRAME_GOODBYE,
  FRAME_PACKET,
  FrameDecoder,
} from "./frames.ts";
import type { SocketEnds } from "./handshakes.ts";
import { abortConnection } from "./node.ts";
import { reasonOf } from "./reasons.ts";
import type { ProvedPeer } from "./secure-channel.ts";

/** Bounds how long a small packet waits for larger ones. */
const BATCH_BYTES_MAX = 64 * 1024;
/** Time to send a goodbye before the connection is aborted. */
const CLOSE_MS_MAX = 1_000;
const GOODBYE_BYTES_MAX = 1_024;

export interface ChannelListener {
  onChannelPacket(channel: ControlChannel, packet: Uint8Array): void;
  onChannelCertificate(channel: ControlChannel, certificate: Uint8Array): void;
  /** A frame of any other type. */
  onChannelFrame(channel: ControlChannel, type: number, payload: Uint8Array): void;
  /** Called once. */
  onChannelClosed(channel: ControlChannel, reason: CloseReason): void;
}

export class ControlChannel {
  readonly peer: NodeId;
  readonly connection: Connection;
  /** The address that was dialled; undefined if the peer dialled. */
  readonly address: string | undefined;
  certificate: Uint8Array;
  expiresWallMs: number;
  refusedCertificates = 0;
  /** The hosts at both ends of the socket. */
  readonly ends: SocketEnds;
  readonly openedAt = performance.now();
  heardAt = this.openedAt;
  readonly #stream: Stream;
  readonly #listener: ChannelListener;
  readonly #decoder = new FrameDecoder();
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #flushing = false;
  #dropped = 0;
  #closed = false;

  constructor(
    connection: Connection,
    stream: Stream,
    proved: ProvedPeer & { readonly ends: SocketEnds },
    address: string | undefined,
    listener: ChannelListener,
  ) {
    this.connection = connection;
    this.peer = proved.peer;
    this.certificate = proved.certificate;
    this.expiresWallMs = proved.expiresWallMs;
    this.ends = proved.ends;
    this.address = address;
    this.#stream = stream;
    this.#listener = listener;
  }

  /** Starts reading; packets received earlier are delivered now. */
  open(): void {
    this.connection.addEventListener("close", (event) => this.#onClose(event));
    this.#stream.addEventListener("close", (event) => this.#onClose(event));
    this.#stream.addEventListener("remoteCloseWrite", () => this.#onClose(undefined));
    this.#stream.addEventListener("drain", () => this.#flushSoon());
    this.#stream.addEventListener("message", (event) => this.#onMessage(event));
    if (this.connection.status !== "open" || this.#stream.status !== "open") {
      queueMicrotask(() => this.#onClose(undefined));
    }
  }

  send(packet: Uint8Array): void {
    this.#enqueue(encodeFrame(FRAME_PACKET, packet));
  }

  sendFrame(type: number, payload: Uint8Array): void {
    this.#enqueue(encodeFrame(type, payload));
  }

  /** Sends this node's renewed certificate. */
  sendCertificate(certificate: Uint8Array): void {
    this.#enqueue(encodeFrame(FRAME_CERTIFICATE, certificate));
  }

  /** Packets dropped since the last call because the peer did not read fast enough. */
  takeDropped(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Sends a goodbye and closes gracefully; resolves once the socket is closed. */
  async close(reason: string): Promise<void> {
    if (this.#closed) return;
    this.#flush();
    const words = new TextEncoder().encode(reason).subarray(0, GOODBYE_BYTES_MAX);
    this.#trySend(encodeFrame(FRAME_GOODBYE, words));
    this.#end({ kind: "closed", detail: reason });
    try {
      await this.connection.close({ signal: AbortSignal.timeout(CLOSE_MS_MAX) });
    } catch (error) {
      this.#cut(error);
    }
  }

  /** Aborts the connection. */
  abort(reason: CloseReason): void {
    if (this.#closed) return;
    this.#end(reason);
    this.#cut(new Error(reason.detail));
  }

  #enqueue(frame: Uint8Array): void {
    if (this.#closed) return;
    this.#queue.push(frame);
    this.#queuedBytes += frame.length;
    while (this.#queuedBytes > CONTROL_QUEUE_BYTES_MAX) {
      const oldest = this.#queue.shift();
      if (oldest === undefined) break;
      this.#queuedBytes -= oldest.length;
      this.#dropped += 1;
    }
    this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#flushing || this.#closed) return;
    this.#flushing = true;
    queueMicrotask(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (!this.#closed && this.#queue.length > 0 && !this.#stream.writableNeedsDrain) {
      let bytes = 0;
      let count = 0;
      for (const frame of this.#queue) {
        if (count > 0 && bytes + frame.length > BATCH_BYTES_MAX) break;
        bytes += frame.length;
        count += 1;
      }
      const batch = this.#queue.splice(0, count);
      this.#queuedBytes -= bytes;
      if (!this.#trySend(Buffer.concat(batch, bytes))) return;
    }
  }

  /** A stream that refuses data is closing; its close event follows. */
  #trySend(bytes: Uint8Array): boolean {
    try {
      return this.#stream.send(bytes);
    } catch {
      return false;
    }
  }

  #onMessage(event: StreamMessageEvent): void {
    this.heardAt = performance.now();
    const chunks = event.data instanceof Uint8Array ? [event.data] : event.data;
    for (const chunk of chunks) {
      if (this.#closed) return;
      const wrong = this.#decoder.push(chunk, (type, payload) => this.#onFrame(type, payload));
      if (wrong !== undefined) {
        this.abort({ kind: "rejected", detail: `${this.peer} sent ${wrong}` });
        return;
      }
    }
  }

  #onFrame(type: number, payload: Uint8Array): void {
    if (this.#closed) return;
    if (type === FRAME_PACKET) this.#listener.onChannelPacket(this, payload);
    else if (type === FRAME_CERTIFICATE) this.#listener.onChannelCertificate(this, payload);
    else if (type === FRAME_GOODBYE) {
      const words = new TextDecoder().decode(payload.subarray(0, GOODBYE_BYTES_MAX));
      this.#end({ kind: "closed", detail: `the peer closed: ${words}` });
      // The peer closes its side now; this is a safeguard.
      this.connection
        .close({ signal: AbortSignal.timeout(CLOSE_MS_MAX) })
        .catch((error: unknown) => this.#cut(error));
    } else this.#listener.onChannelFrame(this, type, payload);
  }

  /** The connection or its stream has ended without a goodbye. */
  #onClose(event: StreamCloseEvent | undefined): void {
    if (this.#closed) return;
    const error = event?.error;
    this.#end(
      error === undefined
        ? { kind: "reset", detail: "the connection ended without a goodbye" }
        : reasonOf(error, "reset"),
    );
    this.#cut(error ?? new Error("the control stream has ended"));
  }

  #cut(error: unknown): void {
    abortConnection(this.connection, error instanceof Error ? error : new Error(String(error)));
  }

  #end(reason: CloseReason): void {
    this.#closed = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#listener.onChannelClosed(this, reason);
  }
}
