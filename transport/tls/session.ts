/**
 * The server's side of TLS, between two places in the arena. OpenSSL does all of the protocol, and never sees a socket.
 *
 * All sessions of a thread share one memory BIO for input and one for output, because a BIO keeps the room that
 * its longest content has needed. Both are empty whenever a method returns, so no byte can reach another session.
 */
import {
  CLIENT_RENEG_LIMIT,
  CLIENT_RENEG_WINDOW,
  createSecureContext,
  type SecureContext,
  type TlsOptions,
} from "node:tls";
import { TLS_RECORDS, TLS_RECORDS_BYTES } from "../../core/bytes/arena.ts";
import type { Conn } from "../../core/sockets.ts";
import { type OpenSsl, pointerOf } from "./openssl.ts";

/** Chooses among the protocols that the client offers (ALPN); undefined refuses it. */
export type ProtocolChoice = (offered: readonly string[]) => string | undefined;

/** "ended": the client has sent its close_notify. "closed": by `free`, or after a failure. */
export type SessionState = "handshake" | "open" | "ended" | "closed";

const BIO_CTRL_RESET = 1;
const BIO_CTRL_PENDING = 10;
const SSL_CB_HANDSHAKE_START = 0x10;
const SSL_CTRL_MODE = 33;
const SSL_ERROR_WANT_READ = 2;
const SSL_ERROR_ZERO_RETURN = 6;
/** Otherwise each idle connection would keep two buffers of 16 KiB. */
const SSL_MODE_RELEASE_BUFFERS = 0x10;
const SSL_TLSEXT_ERR_OK = 0;
const SSL_TLSEXT_ERR_ALERT_FATAL = 2;
const SSL_VERIFY_PEER = 1;
const SSL_VERIFY_FAIL_IF_NO_PEER_CERT = 2;
const TLS1_3_VERSION = 0x304;

const RECORD_PLAINTEXT_BYTES = 16 * 1024;
/** Its records fit into TLS_RECORDS. */
const WRITE_BYTES_MAX = 4 * RECORD_PLAINTEXT_BYTES;

/** What the sessions of a thread share. */
interface Shared {
  readonly openssl: OpenSsl;
  readonly input: number;
  readonly output: number;
  readonly onProtocols: bigint;
  readonly onInfo: bigint;
  readonly acceptAnyCertificate: bigint;
}

let shared: Shared | undefined;
/** By their pointers, for the callbacks. */
const sessions = new Map<number, TlsSession>();

/** Certificates and settings, for any number of sessions. */
export class ServerContext {
  readonly shared: Shared;
  readonly pointer: number;
  /** Node frees the SSL_CTX, with its keys, once nothing refers to this. */
  readonly owner: SecureContext;

  /** Takes the options of `tls.createServer` that concern contexts and the certificates of clients. */
  constructor(openssl: OpenSsl, options: TlsOptions) {
    shared ??= share(openssl);
    this.shared = shared;
    // Node's servers have these defaults. Its sockets must never get this context: they would add their callbacks.
    const defaults = { honorCipherOrder: true, sessionIdContext: "grapevine" };
    this.owner = createSecureContext({ ...defaults, ...options });
    const pointer = pointerOf(this.owner);
    this.pointer = pointer;
    openssl.SSL_CTX_set_alpn_select_cb(pointer, shared.onProtocols, 0);
    if (options.requestCert !== true) return;
    if (options.rejectUnauthorized === false) {
      openssl.SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, shared.acceptAnyCertificate);
    } else
      openssl.SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, 0);
  }
}

/** Its owner must call `free`. No method has an effect afterwards. */
export class TlsSession {
  state: SessionState = "handshake";
  /** Keeps Node from freeing the keys of tickets, which OpenSSL asks it for. */
  readonly context: ServerContext;
  readonly chooseProtocol: ProtocolChoice;
  readonly #shared: Shared;
  readonly #peer: Pick<Conn, "write">;
  readonly #ssl: number;
  #renegotiations = 0;
  #renegotiatedAt = 0;

  /** `peer` gets the records to send. */
  constructor(context: ServerContext, chooseProtocol: ProtocolChoice, peer: Pick<Conn, "write">) {
    const { openssl, input, output } = context.shared;
    const ssl = openssl.SSL_new(context.pointer);
    this.context = context;
    this.chooseProtocol = chooseProtocol;
    this.#shared = context.shared;
    this.#peer = peer;
    this.#ssl = ssl;
    if (ssl === 0) {
      openssl.ERR_clear_error();
      this.state = "closed";
      return;
    }
    sessions.set(ssl, this);
    openssl.sessionsAtThreadEnd.add(ssl);
    openssl.BIO_up_ref(input);
    openssl.BIO_up_ref(output);
    openssl.SSL_set_bio(ssl, input, output);
    openssl.SSL_ctrl(ssl, SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS, 0);
    openssl.SSL_set_accept_state(ssl);
  }

  /**
   * Takes all bytes from `at` to `end`, and puts their plaintext at `to`, which may overlap them. Returns the offset
   * after it. Fails if it would come close to `limit`.
   */
  decrypt(at: number, end: number, to: number, limit: number): number {
    if (this.state === "ended" || this.state === "closed") return to;
    const { openssl, input } = this.#shared;
    try {
      let isIntact = openssl.BIO_write(input, openssl.arena + at, end - at) === end - at;
      if (isIntact && this.state === "handshake") isIntact = this.#shakeHands();
      // OpenSSL takes no more than one record from the BIO, and returns all of it.
      let hasInput = this.state === "open";
      while (isIntact && hasInput && to + RECORD_PLAINTEXT_BYTES <= limit) {
        const length = openssl.SSL_read(this.#ssl, openssl.arena + to, RECORD_PLAINTEXT_BYTES);
        if (length > 0) to += length;
        else isIntact = this.#survives(length);
        hasInput = length > 0 && this.#hasInput();
      }
      this.#send();
      if (!isIntact || hasInput || this.#renegotiations > CLIENT_RENEG_LIMIT) this.free();
      return to;
    } catch (error) {
      this.free();
      throw error;
    }
  }

  /**
   * Sends plaintext. Returns the offset up to which it was taken: the rest has to wait for input, because the client is
   * in the middle of a renegotiation or a key update.
   */
  encrypt(at: number, end: number): number {
    const { openssl } = this.#shared;
    while (at < end && this.state !== "closed") {
      const length = Math.min(end - at, WRITE_BYTES_MAX);
      const taken = openssl.SSL_write(this.#ssl, openssl.arena + at, length);
      const isIntact = taken > 0 || this.#errorOf(taken) === SSL_ERROR_WANT_READ;
      this.#send();
      if (!isIntact) this.free();
      if (taken <= 0) break;
      at += taken;
    }
    return at;
  }

  /** Sends a close_notify, unless a handshake is under way. Input is still decrypted. Must be called only once. */
  end(): void {
    if (this.state === "closed") return;
    const { openssl } = this.#shared;
    openssl.SSL_shutdown(this.#ssl);
    openssl.ERR_clear_error();
    this.#send();
  }

  /** OpenSSL erases the secrets. */
  free(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    const { openssl, input, output } = this.#shared;
    sessions.delete(this.#ssl);
    openssl.sessionsAtThreadEnd.remove(this.#ssl);
    openssl.SSL_free(this.#ssl);
    this.#discard(input);
    this.#discard(output);
    openssl.ERR_clear_error();
  }

  /** Each costs a signature, so they are limited as in Node's servers. */
  countRenegotiation(now: number): void {
    if (now - this.#renegotiatedAt >= CLIENT_RENEG_WINDOW * 1_000) this.#renegotiations = 0;
    this.#renegotiations += 1;
    this.#renegotiatedAt = now;
  }

  /** Returns false if the handshake has failed. */
  #shakeHands(): boolean {
    const { openssl, onInfo } = this.#shared;
    const result = openssl.SSL_do_handshake(this.#ssl);
    if (result !== 1) return this.#errorOf(result) === SSL_ERROR_WANT_READ && !this.#hasInput();
    // A certificate that fails an optional check leaves its errors behind.
    openssl.ERR_clear_error();
    this.state = "open";
    const canRenegotiate = openssl.SSL_version(this.#ssl) < TLS1_3_VERSION;
    if (canRenegotiate) openssl.SSL_set_info_callback(this.#ssl, onInfo);
    return true;
  }

  /** Whether the session goes on after a read without plaintext. */
  #survives(result: number): boolean {
    const error = this.#errorOf(result);
    if (error !== SSL_ERROR_ZERO_RETURN) return error === SSL_ERROR_WANT_READ && !this.#hasInput();
    this.state = "ended";
    this.#discard(this.#shared.input);
    return true;
  }

  /**
   * The thread's error queue may hold what others have left there, and clearing it before each call takes time. With an
   * empty queue, a failure is reported as SSL_ERROR_SYSCALL.
   */
  #errorOf(result: number): number {
    const { openssl } = this.#shared;
    openssl.ERR_clear_error();
    return openssl.SSL_get_error(this.#ssl, result);
  }

  #hasInput(): boolean {
    const { openssl, input } = this.#shared;
    return openssl.BIO_ctrl(input, BIO_CTRL_PENDING, 0, 0) > 0;
  }

  #discard(bio: number): void {
    this.#shared.openssl.BIO_ctrl(bio, BIO_CTRL_RESET, 0, 0);
  }

  #send(): void {
    const { openssl, output } = this.#shared;
    let length = TLS_RECORDS_BYTES;
    while (length === TLS_RECORDS_BYTES) {
      length = openssl.BIO_read(output, openssl.arena + TLS_RECORDS, TLS_RECORDS_BYTES);
      try {
        if (length > 0) this.#peer.write(TLS_RECORDS, length);
      } catch (error) {
        this.free();
        throw error;
      }
    }
  }
}

function share(openssl: OpenSsl): Shared {
  const createBio = (): number => {
    const bio = openssl.BIO_new(openssl.BIO_s_mem());
    if (bio === 0) throw new Error("OpenSSL has no memory left");
    openssl.biosAtThreadEnd.add(bio);
    return bio;
  };
  // A callback that throws, or whose thread is terminated, returns 0. OpenSSL then fails the handshake.
  return {
    openssl,
    input: createBio(),
    output: createBio(),
    onProtocols: openssl.callback(
      "int (uint64_t ssl, uint64_t out, uint64_t outLength, uint64_t list, uint32_t length, uint64_t unused)",
      (ssl, out, outLength, list, length) => {
        const offered = readProtocols(openssl.load(list, length));
        const chosen = sessions.get(ssl)?.chooseProtocol([...offered.keys()]);
        const offset = chosen === undefined ? undefined : offered.get(chosen);
        if (chosen === undefined || offset === undefined) return SSL_TLSEXT_ERR_ALERT_FATAL;
        openssl.store(outLength, Uint8Array.of(chosen.length));
        openssl.store(out, BigUint64Array.of(BigInt(list + offset)));
        return SSL_TLSEXT_ERR_OK;
      },
    ),
    onInfo: openssl.callback("void (uint64_t ssl, int where, int result)", (ssl, where) => {
      if (where === SSL_CB_HANDSHAKE_START)
        sessions.get(ssl)?.countRenegotiation(performance.now());
    }),
    acceptAnyCertificate: openssl.callback("int (int isValid, uint64_t store)", () => 1),
  };
}

/** Returns the offset of each name. OpenSSL has checked the list, in which each follows its length. */
function readProtocols(list: Buffer): Map<string, number> {
  const offsets = new Map<string, number>();
  for (let at = 0; at < list.length; at += 1 + (list[at] as number)) {
    offsets.set(list.toString("latin1", at + 1, at + 1 + (list[at] as number)), at + 1);
  }
  return offsets;
}
