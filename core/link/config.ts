/**
 * The limits and intervals of a link. Both ends announce their limits in the hello, and each
 * respects those of the other, so agents with different settings are compatible.
 */

/** The protocol version of this agent, and the oldest one that it supports. */
const LINK_VERSION = 4;
const LINK_VERSION_OLDEST = 2;
/** Earlier versions close the link when credit is taken back. */
export const NEGATIVE_CREDIT_VERSION = 3;
/** Earlier versions would read the extension of an opening as a part of its port. */
export const OPENING_EXTENSION_VERSION = 4;

/** Fits into one Noise message: 65,535 bytes less the tag and the message kind. */
export const BATCH_BYTES = 65_535 - 16 - 1;
/** Maximum length of a frame body. Only large heads and calls exceed a batch. */
export const FRAME_BYTES_MAX = 272 * 1024;
/** A longer batch violates the protocol. */
export const BATCH_BYTES_MAX = FRAME_BYTES_MAX + BATCH_BYTES;
/** Maximum payload of a call or its reply; anything longer belongs in a stream. */
export const CALL_BYTES_MAX = 256 * 1024;

/**
 * If either end sets this bit, only the side that dialled opens streams and calls. Agents with several
 * threads do, because each thread has links of its own to the same peers.
 */
export const ONE_WAY = 0x8000_0000;

export interface LinkConfig {
  /** Tests override these to play older or newer agents. */
  readonly version: number;
  readonly versionOldest: number;
  readonly features: number;
  /**
   * Credit that the streams of a link share to grow beyond their first window, which each of them
   * always keeps: stalled readers cannot use up the credit that others need. 32 MiB
   */
  readonly windowPoolBytes: number;
  /** Streams that the peer may have open at once, without the idle ones. 2,048 */
  readonly streamsMax: number;
  /** Idle streams that it may have besides; further ones count as active. 65,536 */
  readonly idleStreamsMax: number;
  /** Calls that the peer may have pending at once. 16,384 */
  readonly callsMax: number;
  /** Bytes of calls and request bodies held for one peer, in all threads: see held-bytes.ts. 32 MiB */
  readonly heldBytesPerPeerMax: number;
  /** The same for all peers together. 256 MiB */
  readonly heldBytesMax: number;
  /** Bytes queued for one peer; beyond it, new work fails, and at twice this the link. 16 MiB */
  readonly queuedBytesMax: number;
  /** Simultaneous links to one peer: one in use per thread of either agent, others finishing. 256 */
  readonly linksPerPeerMax: number;
  /** Streams and calls that may wait for a link to one peer. 1,024 */
  readonly waitingMax: number;
  /** From the open connection to the peer's hello. 5 s */
  readonly helloTimeoutMs: number;
  /** Interval between pings. 10 s */
  readonly pingIntervalMs: number;
  /** Silence after a ping at which the link counts as dead. 5 s */
  readonly pingTimeoutMs: number;
  /** How long the peer may accept no data before the link counts as stalled. 30 s */
  readonly writeTimeoutMs: number;
  /** A link without streams or calls is closed after this. 5 min */
  readonly idleTimeoutMs: number;
  /** A link accepts new streams for this long, and is then replaced; longer while earlier ones are open. 1 h */
  readonly ageMaxMs: number;
  /** How long a draining agent waits for its peers to acknowledge. 2 s */
  readonly goAwayTimeoutMs: number;
  /** The first delay after a failed dial; doubles, with jitter, up to the second. 50 ms, 2 s */
  readonly backoffMs: number;
  readonly backoffMsMax: number;
}

export const LINK_DEFAULTS: LinkConfig = {
  version: LINK_VERSION,
  versionOldest: LINK_VERSION_OLDEST,
  features: 0,
  windowPoolBytes: 32 * 1024 * 1024,
  streamsMax: 2048,
  idleStreamsMax: 65_536,
  callsMax: 16_384,
  heldBytesPerPeerMax: 32 * 1024 * 1024,
  heldBytesMax: 256 * 1024 * 1024,
  queuedBytesMax: 16 * 1024 * 1024,
  linksPerPeerMax: 256,
  waitingMax: 1024,
  helloTimeoutMs: 5_000,
  pingIntervalMs: 10_000,
  pingTimeoutMs: 5_000,
  writeTimeoutMs: 30_000,
  idleTimeoutMs: 300_000,
  ageMaxMs: 3_600_000,
  goAwayTimeoutMs: 2_000,
  backoffMs: 50,
  backoffMsMax: 2_000,
};
