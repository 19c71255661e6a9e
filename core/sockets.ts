/**
 * The interface between the data path and sockets. Input arrives in the arena's READ area; output
 * is copied from the arena before `write` returns. A handler is never called during a call that it
 * made.
 */

/** Why a connection was lost or could not be opened: a system error, or a refusal by Grapevine. */
export interface SocketError extends Error {
  /** For example "ECONNRESET". */
  readonly code?: string | undefined;
  /** The system call that failed: "connect", "read" or "write". */
  readonly syscall?: string | undefined;
}

/** Handles the events of a connection. */
export interface ConnHandler {
  /** A connection that this side dialled is open. */
  onConnect(): void;
  /**
   * Returns the offset up to which the input was used. The rest is kept, and delivered again
   * together with what follows it, or after `resume` or `showAgain`.
   */
  onData(at: number, end: number): number;
  /**
   * The peer has ended its direction, and all its input was delivered. With the error if the peer accepts nothing
   * any more, because it has closed the connection as a whole; `onClose` follows.
   */
  onEnd(error?: SocketError): void;
  /** The kernel has accepted everything that was written. */
  onDrain(): void;
  /** The connection has ended. Not called if this side closed or reset it. */
  onClose(error: SocketError | undefined): void;
}

export interface Conn {
  /** The address of the peer, without its port. */
  readonly address: string;
  /** The peer as "HOST:PORT", for display. */
  readonly remote: string;
  /** The host in the client's TLS SNI. */
  readonly serverName?: string | undefined;
  /** Further calls have no effect. */
  readonly isClosed: boolean;
  /** Bytes written that the kernel has not accepted; `onDrain` follows unless it is 0. */
  readonly queuedBytes: number;
  /** Input that was delivered but not used. */
  readonly keptBytes: number;
  /** Accepts all bytes, even if the peer does not keep up. */
  write(at: number, length: number): void;
  /**
   * Asks the kernel whether the peer has reset the connection; `onClose` follows if so. After the end of the input,
   * only a write would tell.
   */
  checkReset(): void;
  /** `end` follows the next write at once, so that both can leave in one packet. */
  expectEnd?(): void;
  /** Ends this side's direction once pending data is sent. */
  end(): void;
  /** Closes the connection once pending data is sent; drops the data if the connection is not open yet. */
  close(): void;
  /** Aborts the connection with a reset. */
  reset(): void;
  /** No input is delivered until `resume`. */
  pause(): void;
  resume(): void;
  /** Delivers unused input again, in a later turn. */
  showAgain(): void;
}

/**
 * What DNS says about the address of a connection that was dialled by name. "outdated": new requests
 * should go elsewhere. "moved": the name has settled at other addresses, or is gone.
 */
export type AddressStanding = "current" | "outdated" | "moved";

/** Opens connections to instances and to servers outside the mesh. */
export interface Dialer<Target> {
  dial(target: Target, handler: ConnHandler): Conn;
  /** For display. */
  nameOf(target: Target): string;
  /** Equal for targets that may share connections. */
  keyOf(target: Target): string;
  /** Returns a test for the addresses of a target's connections; undefined unless it is dialled by name. */
  follow?(target: Target): ((address: string) => AddressStanding) | undefined;
}
