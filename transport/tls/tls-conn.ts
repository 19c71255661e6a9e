/**
 * A client's connection with TLS, without Node's streams. It handles the events of the encrypted connection, and is
 * itself the connection that the data path sees.
 */
import { READ, READ_BYTES, SCRATCH } from "../../core/bytes/arena.ts";
import { ByteQueue } from "../../core/bytes/byte-queue.ts";
import type { Conn, ConnHandler, SocketError } from "../../core/sockets.ts";
import { inputError } from "../loop/epoll.ts";
import { Rest } from "../loop/rest.ts";
import { throwLater } from "../loop/turn-end.ts";
import { type ProtocolChoice, type ServerContext, TlsSession } from "./session.ts";

/** Takes over a client's connection, whose events then go to the handler. */
export type Accept = (handler: ConnHandler) => Conn;

export interface TlsConnOptions {
  readonly context: ServerContext;
  /** In lower case; "" if the client has sent none. */
  readonly serverName: string;
  readonly chooseProtocol: ProtocolChoice;
  readonly handshakeTimeoutMs: number;
  /** Follows a successful handshake, and must call `accept`. */
  readonly onSecure: (accept: Accept) => void;
}

/** Begins the handshake on a connection. One that fails is closed without further notice. */
export function acceptTls(accept: Accept, options: TlsConnOptions): void {
  new TlsConn(accept, options);
}

class TlsConn implements Conn, ConnHandler {
  isClosed = false;
  readonly serverName: string | undefined;
  readonly #encrypted: Conn;
  readonly #session: TlsSession;
  /** Exactly one of the two is set. */
  #handshake: { readonly timer: NodeJS.Timeout; onSecure(accept: Accept): void } | undefined;
  #handler: ConnHandler | undefined;
  /** Plaintext that was delivered but not used. */
  readonly #rest = new Rest();
  /** Plaintext that cannot be encrypted until the client has finished a renegotiation. */
  #unsent: ByteQueue | undefined;
  #isPaused = false;
  #isReady = false;
  /** The client has ended its direction, with or without a close_notify. */
  #hasEnd = false;
  #endError: SocketError | undefined;
  #isEndTold = false;
  #isEnding = false;

  constructor(accept: Accept, options: TlsConnOptions) {
    const { context, serverName, chooseProtocol, handshakeTimeoutMs, onSecure } = options;
    this.serverName = serverName === "" ? undefined : serverName;
    this.#encrypted = accept(this);
    this.#session = new TlsSession(context, chooseProtocol, this.#encrypted);
    this.#handshake = { timer: setTimeout(() => this.close(), handshakeTimeoutMs), onSecure };
  }

  get address(): string {
    return this.#encrypted.address;
  }

  get remote(): string {
    return this.#encrypted.remote;
  }

  get queuedBytes(): number {
    return this.#encrypted.queuedBytes + (this.#unsent?.length ?? 0);
  }

  get keptBytes(): number {
    return this.#rest.length;
  }

  write(at: number, length: number): void {
    if (this.isClosed || this.#isEnding) return;
    const end = at + length;
    const next = this.#unsent === undefined ? this.#session.encrypt(at, end) : at;
    if (next === end) return;
    this.#unsent ??= new ByteQueue();
    this.#unsent.add(next, end);
    // The handler must not hear of a failure during its own call.
    if (this.#isStuck()) this.showAgain();
  }

  checkReset(): void {
    this.#encrypted.checkReset();
  }

  end(): void {
    if (this.isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#unsent === undefined) this.#sendEnd();
  }

  close(): void {
    if (this.isClosed) return;
    // A regular close would make the truncated output look complete.
    if (this.#unsent !== undefined) this.#encrypted.reset();
    else if (!this.#isEnding) this.#session.end();
    this.#encrypted.close();
    this.#forget();
  }

  reset(): void {
    this.#encrypted.reset();
    this.#forget();
  }

  pause(): void {
    this.#isPaused = true;
    this.#encrypted.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    // Reads on only after the unused input was delivered, so that it does not accumulate.
    if (this.#rest.length > 0 || this.#hasEnd) this.showAgain();
    else this.#encrypted.resume();
  }

  showAgain(): void {
    if (this.#isReady) return;
    this.#isReady = true;
    setImmediate(() => {
      try {
        this.#show();
      } catch (error) {
        throwLater(error);
        this.#fail(inputError());
      }
    });
  }

  onConnect(): void {}

  onData(at: number, end: number): number {
    const session = this.#session;
    const first = READ + this.#rest.length;
    const last = session.decrypt(at, end, first, READ + READ_BYTES);
    this.#hasEnd ||= session.state === "ended";
    if (session.state === "handshake") return end;
    if (session.state === "closed") {
      this.#fail(tlsError());
      return end;
    }
    if (this.#handshake !== undefined) this.#open(last);
    else if (last > first) this.#deliver(last);
    if (this.#unsent !== undefined) this.#sendUnsent(this.#unsent);
    if (this.#hasEnd) this.#settle();
    return end;
  }

  onEnd(error?: SocketError): void {
    this.#hasEnd = true;
    this.#endError = error;
    if (this.#handshake !== undefined) this.close();
    else if (this.#isReady) this.#show();
    else this.#settle();
  }

  onDrain(): void {
    if (this.#unsent === undefined) this.#handler?.onDrain();
  }

  onClose(error: SocketError | undefined): void {
    // Both directions are over, but a paused handler still has to get the last input.
    const isEarly = error === undefined && this.#hasEnd && !this.#isEndTold && this.#isEnding;
    if (!isEarly) this.#onGone(error);
  }

  /** Input that has arrived with the end of the handshake lies before `end`. */
  #open(end: number): void {
    const handshake = this.#handshake;
    this.#handshake = undefined;
    clearTimeout(handshake?.timer);
    // The new handler may use the arena.
    this.#rest.keep(READ, end);
    handshake?.onSecure((handler) => {
      this.#handler = handler;
      return this;
    });
    if (end > READ) this.#deliver(end);
  }

  /** New input lies behind the place of the unused one, up to `end`. */
  #deliver(end: number): void {
    if (this.isClosed || this.#handler === undefined) return;
    this.#rest.restore(READ);
    const used = this.#isPaused ? READ : this.#handler.onData(READ, end);
    if (!this.isClosed) this.#rest.keep(used, end);
  }

  #show(): void {
    this.#isReady = false;
    if (this.#rest.length > 0 && !this.#isPaused) this.#deliver(READ + this.#rest.length);
    if (!this.#isPaused) this.#encrypted.resume();
    this.#settle();
  }

  /** Tells the handler of the client's end, and closes a connection that is over. */
  #settle(): void {
    if (this.#isStuck()) this.#fail(tlsError());
    if (this.isClosed || !this.#hasEnd || this.#isPaused || this.#isReady) return;
    if (!this.#isEndTold) {
      this.#isEndTold = true;
      this.#handler?.onEnd(this.#endError);
    }
    // A client that has sent its close_notify need not close the connection first.
    if (!this.#isEnding || (this.queuedBytes > 0 && !this.#encrypted.isClosed)) return;
    this.#encrypted.close();
    this.#onGone(this.#endError);
  }

  /** Output waits that can never be sent. */
  #isStuck(): boolean {
    return this.#unsent !== undefined && (this.#hasEnd || this.#session.state === "closed");
  }

  #sendUnsent(unsent: ByteQueue): void {
    while (unsent.length > 0) {
      const end = unsent.peek();
      const next = this.#session.encrypt(SCRATCH, end);
      unsent.drop(next - SCRATCH);
      if (next === end) continue;
      if (this.#isStuck()) this.#fail(tlsError());
      return;
    }
    this.#unsent = undefined;
    if (this.#isEnding) this.#sendEnd();
    else if (this.queuedBytes === 0) this.#handler?.onDrain();
  }

  #sendEnd(): void {
    this.#session.end();
    this.#encrypted.end();
    if (this.#isEndTold) this.showAgain();
  }

  /** Without a close_notify, but after the alert that OpenSSL may have sent. */
  #fail(error: SocketError): void {
    this.#encrypted.close();
    this.#onGone(error);
  }

  #onGone(error: SocketError | undefined): void {
    if (this.isClosed) return;
    this.#forget();
    this.#handler?.onClose(error);
  }

  #forget(): void {
    this.isClosed = true;
    clearTimeout(this.#handshake?.timer);
    this.#session.free();
    this.#rest.drop();
    this.#unsent = undefined;
  }
}

function tlsError(): SocketError {
  return Object.assign(new Error("its TLS session has failed"), { code: "EPROTO" });
}
