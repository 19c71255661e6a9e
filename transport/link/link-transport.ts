/**
 * The sockets of the data plane: listens on the link port, dials other agents, performs handshakes,
 * checks certificates and provides links with encrypted channels. Unauthenticated sockets are
 * limited in number and time, and all they can achieve is to be closed.
 */
import { randomBytes } from "node:crypto";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { PeerId, PrivateKey } from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { internalize } from "../../core/collections/internalize.ts";
import { HANDSHAKES_MAX } from "../../core/limits.ts";
import type { CloseReason, LinkListener, LinkTransport } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import { formatHostPort, parseHostPort, plainHost } from "../addresses.ts";
import { Admission } from "../admission.ts";
import { type Aead, bestAead, portableAead } from "../crypto/aead.ts";
import { loadAesGcm } from "../crypto/aes-gcm.ts";
import { ChaChaState, type CipherStates } from "../crypto/cipher-state.ts";
import { noiseCrypto } from "../crypto/noise-crypto.ts";
import { loadSodium } from "../crypto/sodium.ts";
import { HostAddresses } from "../host-addresses.ts";
import { dial } from "../http/dial.ts";
import { DIAL_BACK_REFUSAL } from "../identity/dial-back.ts";
import type { PeerCheck, PeerVerdict } from "../identity/peer-check.ts";
import { epollInUse } from "../loop/epoll.ts";
import { handshakeFailure, LinkRefused, SealedChannel } from "./channel.ts";
import { type HandshakeIdentity, type HandshakeResult, performHandshake } from "./handshake.ts";
import { reasonOf } from "./sealed-socket.ts";

export type LinkTransportEvent =
  /** libsodium could not be loaded: links work, but are slower. */
  | { readonly kind: "cipher_fallback"; readonly detail: string }
  /** An incoming connection has not become a link. */
  | { readonly kind: "handshake_failed"; readonly remote: string; readonly detail: string }
  /** The number of further failures that were not reported individually. */
  | { readonly kind: "handshakes_failed"; readonly count: number }
  | {
      readonly kind: "certificate_refused";
      readonly remote: string;
      readonly peer: NodeId;
      /** The side that refused the other's certificate. */
      readonly by: "us" | "peer";
      readonly detail: string;
    };

export interface LinkTransportOptions {
  readonly privateKey: PrivateKey;
  readonly certificate: Uint8Array;
  /** Handshakes between different trust domains fail. */
  readonly trustDomain: string;
  /** HOST:PORT or [v6]:PORT to listen on; port 0 selects a free one. */
  readonly bind: string;
  /** "shared": several threads listen there. "elsewhere": other threads do, this one only dials. */
  readonly listening?: "alone" | "shared" | "elsewhere";
  readonly check: PeerCheck;
  readonly report: (event: LinkTransportEvent) => void;
  /** "portable" does not use libsodium. Default: the fastest that is available. */
  readonly library?: "best" | "portable";
  /** From the open socket to the end of the handshake, in both directions. Default 5,000. */
  readonly handshakeTimeoutMs?: number;
  /** What this timeout shrinks to as unauthenticated sockets near their limit. Default 400. */
  readonly handshakeTimeoutMsMin?: number;
  /** Unauthenticated incoming sockets. Default HANDSHAKES_MAX. */
  readonly unprovedMax?: number;
}

export interface RunningLinkTransport extends LinkTransport {
  /** HOST:PORT that it listens on, with the actual port. */
  readonly address: string;
  /** What computes ChaCha20-Poly1305. */
  readonly library: Aead["kind"];
  /** Uses a renewed certificate for new handshakes, and extends all open links with it. */
  renewCertificate(certificate: Uint8Array): void;
  /** Checks the peers of all open links again, after the trusted roots have changed. */
  recheck(): void;
  /** Why `peer` does not answer at this link port; undefined if it does. No link opens. */
  test(address: string, peer: NodeId): Promise<CloseReason | undefined>;
  /** Stops listening and closes all sockets. */
  close(): Promise<void>;
}

/** The cipher of links whose other end prefers the same. AES needs the package that epoll needs, too. */
export function preferredCipher(): "AES-256-GCM" | "ChaCha20-Poly1305" {
  const isAesFast = epollInUse() !== undefined && loadAesGcm() !== undefined;
  return isAesFast ? "AES-256-GCM" : "ChaCha20-Poly1305";
}

/** Opens the link port. Rejects with the system's error if it cannot listen. */
export async function createLinkTransport(
  options: LinkTransportOptions,
): Promise<RunningLinkTransport> {
  const bind = parseHostPort(options.bind);
  if (bind === undefined) throw new Error(`"${options.bind}" is not HOST:PORT`);
  const transport = new TcpLinkTransport(options);
  if (options.listening === "elsewhere") transport.address = options.bind;
  else await transport.listen(bind.host, bind.port);
  return transport;
}

/** Failed incoming connections that are reported individually per period; others are counted. */
const FAILURES_REPORTED_MAX = 20;
const FAILURES_PERIOD_MS = 5_000;

/** An unauthenticated incoming connection. */
interface Guest {
  readonly socket: Socket;
  readonly remote: string;
  readonly timeout: AbortController;
  readonly timer: NodeJS.Timeout;
  readonly tooLate: string;
  hasBegun: boolean;
  isTurnedAway: boolean;
}

/** The number of a dial that only tests an address. */
const NO_ATTEMPT = 0;

/** From `close` until sockets with unsent data are destroyed. */
const CLOSE_LINGER_MS = 1_000;

class TcpLinkTransport implements RunningLinkTransport {
  readonly library: Aead["kind"];
  address = "";
  readonly #options: LinkTransportOptions;
  readonly #aead: Aead;
  #identity: Omit<HandshakeIdentity, "offersAes">;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #channels = new Set<SealedChannel>();
  /** The local address of each socket that has completed its handshake. */
  readonly #localHosts = new WeakMap<Socket, string>();
  readonly #hosts = new HostAddresses((host) => this.#onAddressLost(host));
  readonly #admission: Admission<Guest>;
  #failures = 0;
  #failuresTimer: NodeJS.Timeout | undefined;
  #listener: LinkListener | undefined;
  #closed = false;

  constructor(options: LinkTransportOptions) {
    this.#options = options;
    this.#aead = options.library === "portable" ? portableAead() : bestAead();
    this.library = this.#aead.kind;
    if (this.library === "portable") {
      const why = options.library === "portable" ? "as configured" : loadSodium().failure;
      options.report({
        kind: "cipher_fallback",
        detail: `links run without libsodium and are slower: ${why}`,
      });
    }
    this.#identity = {
      privateKey: options.privateKey,
      certificate: options.certificate,
      trustDomain: options.trustDomain,
      crypto: noiseCrypto(this.#aead),
      staticKey: randomBytes(32),
    };
    this.#admission = new Admission({
      guestsMax: options.unprovedMax ?? HANDSHAKES_MAX,
      begin: (guest) => this.#begin(guest),
      drop: (guest, why) => this.#turnAway(guest, why),
    });
    const settings = { noDelay: true, pauseOnConnect: true };
    this.#server = createServer(settings, (socket) => this.#onConnection(socket));
  }

  listen(host: string, port: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      const reusePort = this.#options.listening === "shared";
      this.#server.listen({ host, port, reusePort }, () => {
        this.#server.off("error", reject);
        // Running out of file descriptors must not stop the agent; the next accept may succeed.
        this.#server.on("error", (error) => {
          this.#reportFailure("", error.message);
        });
        const { address, port: real } = this.#server.address() as AddressInfo;
        this.address = formatHostPort(address, real);
        resolve();
      });
    });
  }

  start(listener: LinkListener): void {
    this.#listener = listener;
  }

  dial(attempt: number, peer: NodeId, address: string): void {
    this.#connect(
      address,
      (socket, signal) => this.#dialed(socket, peer, attempt, signal),
      (reason) => this.#listener?.onDialFailed(attempt, peer, reason),
    );
  }

  test(address: string, peer: NodeId): Promise<CloseReason | undefined> {
    return new Promise((resolve) => {
      const shake = async (socket: Socket, signal: AbortSignal) => {
        const result = await this.#shakeHands(socket, peerIdFromString(peer), signal);
        resolve(undefined);
        const verdict = { ok: false, reason: DIAL_BACK_REFUSAL } as const;
        await this.#settle(socket, result, verdict, peer, NO_ATTEMPT, signal);
      };
      this.#connect(address, shake, resolve);
    });
  }

  /** Calls `fail` later, unless `use` resolves in time. */
  #connect(
    address: string,
    use: (socket: Socket, signal: AbortSignal) => Promise<void>,
    fail: (reason: CloseReason) => void,
  ): void {
    const target = parseHostPort(address);
    if (target === undefined || target.port === 0 || this.#closed) {
      const detail = this.#closed ? "this agent is stopping" : `"${address}" is not HOST:PORT`;
      setImmediate(fail, { kind: "unreachable", detail });
      return;
    }
    const socket = dial({ ...target, isForRemote: false }, { noDelay: true });
    this.#own(socket);
    let failure: CloseReason | undefined;
    const onError = (error: NodeJS.ErrnoException) => {
      failure ??= reasonOf(error);
    };
    socket.on("error", onError);
    const timeout = new AbortController();
    const timer = setTimeout(() => {
      const detail = `no handshake within ${this.#handshakeTimeoutMs()} ms`;
      failure ??= { kind: "timeout", detail };
      timeout.abort();
      socket.destroy();
    }, this.#handshakeTimeoutMs());
    const ended = (reason: CloseReason) => {
      clearTimeout(timer);
      socket.destroy();
      fail(failure ?? reason);
    };
    const onEarlyClose = () => ended({ kind: "unreachable", detail: "the connection was lost" });
    socket.once("close", onEarlyClose);
    socket.once("connect", () => {
      socket.off("close", onEarlyClose);
      use(socket, timeout.signal).then(
        () => clearTimeout(timer),
        (error: unknown) => ended(handshakeFailure(error)),
      );
    });
  }

  renewCertificate(certificate: Uint8Array): void {
    this.#identity = { ...this.#identity, certificate };
    for (const channel of this.#channels) channel.sendCertificate(certificate);
  }

  recheck(): void {
    for (const channel of this.#channels) channel.recheck();
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const ended = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    clearTimeout(this.#failuresTimer);
    this.#hosts.stop();
    for (const guest of this.#admission.close()) guest.socket.destroy();
    for (const socket of this.#sockets) socket.destroySoon();
    const timer = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, CLOSE_LINGER_MS);
    await ended;
    clearTimeout(timer);
  }

  #handshakeTimeoutMs(): number {
    return this.#options.handshakeTimeoutMs ?? 5_000;
  }

  #own(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  #onAddressLost(host: string): void {
    for (const socket of this.#sockets) {
      if (this.#localHosts.get(socket) !== host) continue;
      socket.destroy(new Error(`this host no longer has ${host}`));
    }
  }

  #shakeHands(
    socket: Socket,
    expect: PeerId | undefined,
    signal: AbortSignal,
  ): Promise<HandshakeResult> {
    const isPortable = this.#options.library === "portable";
    const offersAes = !isPortable && preferredCipher() === "AES-256-GCM";
    return performHandshake(socket, { ...this.#identity, offersAes }, expect, signal);
  }

  /** The dialer's side, until the peer's first message shows whether it accepts this agent. */
  async #dialed(socket: Socket, peer: NodeId, attempt: number, signal: AbortSignal): Promise<void> {
    const result = await this.#shakeHands(socket, peerIdFromString(peer), signal);
    const verdict = this.#options.check(peer, result.certificate);
    await this.#settle(socket, result, verdict, peer, attempt, signal);
  }

  #onConnection(socket: Socket): void {
    socket.on("error", () => {});
    if (this.#closed) {
      socket.destroy();
      return;
    }
    this.#own(socket);
    const ip = socket.remoteAddress ?? "?";
    const remote = formatHostPort(ip, socket.remotePort ?? 0);
    const least = this.#options.handshakeTimeoutMsMin ?? 400;
    const share = 1 - this.#admission.size / (this.#options.unprovedMax ?? HANDSHAKES_MAX);
    const allowedMs = Math.max(
      Math.min(least, this.#handshakeTimeoutMs()),
      this.#handshakeTimeoutMs() * share,
    );
    const tooLate = `no handshake within ${Math.round(allowedMs)} ms`;
    const timer = setTimeout(() => {
      guest.timeout.abort();
      if (!guest.hasBegun) this.#turnAway(guest, tooLate);
    }, allowedMs);
    const guest: Guest = {
      socket,
      remote,
      timer,
      tooLate,
      timeout: new AbortController(),
      hasBegun: false,
      isTurnedAway: false,
    };
    socket.once("close", () => this.#forget(guest));
    this.#admission.arrive(guest, ip);
  }

  #begin(guest: Guest): void {
    const { socket, remote, timeout, tooLate } = guest;
    guest.hasBegun = true;
    this.#accepted(socket, remote, timeout.signal)
      .catch((error: unknown) => {
        if (guest.isTurnedAway) return;
        const detail = timeout.signal.aborted ? tooLate : handshakeFailure(error).detail;
        this.#turnAway(guest, detail);
      })
      .finally(() => this.#forget(guest));
    socket.resume();
  }

  #turnAway(guest: Guest, why: string): void {
    guest.isTurnedAway = true;
    this.#reportFailure(guest.remote, why);
    guest.socket.destroy();
  }

  #forget(guest: Guest): void {
    clearTimeout(guest.timer);
    this.#admission.leave(guest);
  }

  /** Limits the reports per period, so that unauthenticated clients cannot flood the log. */
  #reportFailure(remote: string, detail: string): void {
    this.#failures += 1;
    if (this.#failures <= FAILURES_REPORTED_MAX) {
      this.#options.report({ kind: "handshake_failed", remote, detail });
    }
    this.#failuresTimer ??= setTimeout(() => {
      const count = this.#failures - FAILURES_REPORTED_MAX;
      this.#failures = 0;
      this.#failuresTimer = undefined;
      if (count > 0) this.#options.report({ kind: "handshakes_failed", count });
    }, FAILURES_PERIOD_MS).unref();
  }

  async #accepted(socket: Socket, remote: string, signal: AbortSignal): Promise<void> {
    const result = await this.#shakeHands(socket, undefined, signal);
    const peer = internalize(result.peer.toString() as NodeId);
    const verdict = this.#options.check(peer, result.certificate);
    await this.#settle(socket, result, verdict, peer, undefined, signal).catch((error: unknown) => {
      if (!(error instanceof LinkRefused)) throw error;
      const { by, detail } = error;
      if (by === "peer" && detail === DIAL_BACK_REFUSAL) return;
      this.#options.report({ kind: "certificate_refused", remote, peer, by, detail });
    });
  }

  /**
   * Exchanges the verdicts on the certificates and opens the link. Otherwise, rejects with
   * LinkRefused or with what broke the connection.
   */
  #settle(
    socket: Socket,
    result: HandshakeResult,
    verdict: PeerVerdict,
    peer: NodeId,
    attempt: number | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const listener = this.#listener;
      if (listener === undefined) {
        reject(new Error("links are not started yet"));
        return;
      }
      const local = plainHost(socket.localAddress ?? "");
      this.#localHosts.set(socket, local);
      this.#hosts.watchFor(local);
      const channel = new SealedChannel(socket, this.#cipherStates(result), {
        peer,
        certificate: result.certificate,
        dialer: attempt !== undefined,
        verdict,
        check: (certificate) => this.#options.check(peer, certificate),
        onOpened: () => {
          this.#channels.add(channel);
          // The handshake may have begun before a renewal.
          const { certificate } = this.#identity;
          if (certificate !== this.#options.certificate) channel.sendCertificate(certificate);
          resolve();
          listener.onOpened(channel, attempt);
        },
        onRefused: reject,
        onBatch: (batch) => listener.onBatch(channel, batch),
        onDrain: () => listener.onDrain(channel),
        onClosed: (reason) => {
          this.#channels.delete(channel);
          listener.onClosed(channel, reason);
        },
      });
      const giveUp = () => {
        if (!channel.isOpen) channel.destroy();
      };
      if (signal.aborted) giveUp();
      else signal.addEventListener("abort", giveUp);
      channel.begin(result.rest);
    });
  }

  #cipherStates({ usesAes, sendKey, receiveKey }: HandshakeResult): CipherStates {
    const aesGcm = usesAes ? loadAesGcm() : undefined;
    const create = aesGcm ?? ((key: Uint8Array) => new ChaChaState(this.#aead, key));
    return { sending: create(sendKey), receiving: create(receiveKey) };
  }
}
