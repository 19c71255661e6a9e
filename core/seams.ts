/**
 * What the pure folders need from the outside world, as interfaces: production implements them with
 * sockets, real clocks and libsodium, the simulator with its own versions, and the code in between
 * is the same. An interface that delivers events receives its listener when it is started, and
 * calls it for one event at a time, never during a call that the listener made.
 */
import type { Millis, NodeId, WallMillis } from "./types.ts";

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Monotonic time, for all intervals, timeouts and ordering. */
  now(): Millis;
  /** Wall-clock time, for leases and certificates only. */
  wall(): WallMillis;
  /** Runs the callback once, at or after `when`; as soon as possible if that has passed. */
  at(when: Millis, callback: () => void): Timer;
}

export interface Random {
  /** An integer from 0 to 2^32 - 1. */
  next(): number;
  /** 32 bits as a signed number, which the runtime need not allocate. */
  word(): number;
  /** A number in [0, 1). */
  float(): number;
  /** An integer from 0 to bound - 1. */
  below(bound: number): number;
  bytes(length: number): Uint8Array;
  /** An independent generator: additional draws from it do not affect others. */
  fork(label: string): Random;
}

export interface Signer {
  readonly id: NodeId;
  /** Returns the 64-byte Ed25519 signature of the bytes. */
  sign(bytes: Uint8Array): Uint8Array;
}

export interface Verifier {
  /** True if `id` has signed `bytes` with `signature`; false also for malformed input. */
  verify(id: NodeId, bytes: Uint8Array, signature: Uint8Array): boolean;
}

/**
 * Why a connection, or an attempt to open one, has ended. "refused": the host responds, but nothing
 * listens (the process is gone). "reset": it was open and broke without a close. "closed": either
 * side closed it gracefully. "timeout": silence. "rejected": the handshake failed or the peer's
 * certificate is not acceptable; `detail` says why.
 */
export interface CloseReason {
  readonly kind: "refused" | "reset" | "closed" | "timeout" | "rejected" | "unreachable";
  readonly detail: string;
  /** Why the peer does not accept this node's certificate, trust domain or cluster, if so. */
  readonly refusal?: string;
}

/** The connections of the control plane: few and long-lived, with small packets in order. */
export interface ControlTransport {
  start(listener: ControlListener): void;
  /** Dials a member, or a seed of unknown identity: HOST:PORT, [v6]:PORT or a DNS name. */
  dial(address: string, expect: NodeId | undefined): void;
  isConnected(peer: NodeId): boolean;
  /** Queues a packet. Silently drops it without a connection: the protocol tolerates loss. */
  send(peer: NodeId, packet: Uint8Array): void;
  hangUp(peer: NodeId): void;
  /** Publishes a message by epidemic broadcast, on a best-effort basis. */
  publish(topic: string, message: Uint8Array): void;
}

export interface ControlListener {
  /** A connection is open, its certificate accepted. `address` is set if this side dialled. */
  onConnected(peer: NodeId, certificate: Uint8Array, address: string | undefined): void;
  onDisconnected(peer: NodeId, reason: CloseReason): void;
  onDialFailed(address: string, expected: NodeId | undefined, reason: CloseReason): void;
  onPacket(peer: NodeId, packet: Uint8Array): void;
  /** A broadcast message: "accept" forwards it, "ignore" drops it, "reject" blames the sender. */
  onPublished(topic: string, from: NodeId, message: Uint8Array): "accept" | "ignore" | "reject";
}

/** An encrypted connection of the data plane, as seen by its user. */
export interface LinkChannel {
  readonly peer: NodeId;
  /** The peer's IP address, unless it is connected through loopback. */
  readonly peerAddress?: string | undefined;
  /** True if this side dialled. */
  readonly dialer: boolean;
  /** Unix milliseconds at which the peer's certificate expires. */
  readonly expiresWallMs: number;
  /** The newest certificate that the peer has shown, and this side has accepted. */
  readonly certificate: Uint8Array;
  /**
   * Encrypts and sends `batch` as one unit. Its memory may be reused after the call. Returns false
   * if the socket is full and the caller should wait for onDrain.
   */
  write(batch: Uint8Array): boolean;
  /** Sends pending data, then closes the connection. */
  close(): void;
  /** Drops the connection immediately. */
  destroy(): void;
}

/** Opens and accepts encrypted connections between the link ports of agents. */
export interface LinkTransport {
  start(listener: LinkListener): void;
  /** Results in exactly one call of onOpened, with the same attempt number, or of onDialFailed. */
  dial(attempt: number, peer: NodeId, address: string): void;
}

export interface LinkListener {
  /** The handshake is done and the certificate accepted. `attempt` is set if this side dialled. */
  onOpened(channel: LinkChannel, attempt: number | undefined): void;
  onDialFailed(attempt: number, peer: NodeId, reason: CloseReason): void;
  /** A whole batch, as the peer wrote it. The bytes are only valid during the call. */
  onBatch(channel: LinkChannel, batch: Uint8Array): void;
  onDrain(channel: LinkChannel): void;
  onClosed(channel: LinkChannel, reason: CloseReason): void;
}
