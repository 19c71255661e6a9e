/** A stream of an HTTP/2 connection, and the interface to its user. */

/** Uses a stream. Data, and header fields in `block`, are only valid during the call. */
export interface StreamHandler {
  /** The stream must end if the peer shows no sign of life. */
  readonly isWatched?: boolean;
  /** Called for the head, for 1xx heads before it, and for trailers. */
  onHeaders(isLast: boolean): void;
  onData(at: number, end: number, isLast: boolean): void;
  /** More can be written, after `writeData` has stopped. */
  onWindow(): void;
  /** The peer has reset the stream, or the connection has ended. */
  onReset(code: number): void;
}

/** The protocol's default, in both directions, until settings change it. */
export const STREAM_WINDOW_BYTES = 65_535;

export class Http2Stream {
  readonly id: number;
  handler: StreamHandler;
  /** Bytes that may still be sent to the peer. */
  window: number;
  /** Bytes that the peer may still send. */
  ownWindow = STREAM_WINDOW_BYTES;
  /** Bytes that were forwarded but not yet returned to the peer's window. */
  owedBytes = 0;
  isWaiting = false;
  /** It does not count towards the limit on concurrent requests. */
  isIdle = false;
  /** Orders the streams that wait. */
  lastTurn = 0;
  /** When the client has opened it. */
  openedAt = 0;
  hasSentEnd = false;
  hasGotEnd = false;

  constructor(id: number, window: number, handler: StreamHandler) {
    this.id = id;
    this.window = window;
    this.handler = handler;
  }
}
