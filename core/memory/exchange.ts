/**
 * A request and its response for code in this process: memory-client.ts sends requests and
 * memory-instance.ts serves them, as heads and chunks instead of bytes on sockets. Bodies are
 * streamed in both directions with backpressure. The observer is never called during the call that
 * opens the exchange, nor after onEnd, onError or `cancel`.
 */
import type { GrapevineError } from "../errors.ts";
import type { RawHeaders, ResponseHead } from "../http/message.ts";

/** The requesting side. Every method may be called in any state; late calls have no effect. */
export interface Exchange {
  /** Always accepts the chunk. Returns false if the caller should wait for `onRequestDrain`. */
  writeBody(chunk: Uint8Array): boolean;
  endBody(trailers: RawHeaders): void;
  /** Aborts the exchange; the observer is not called again. */
  cancel(reason: GrapevineError): void;
  /** Applies backpressure to the response. */
  pause(): void;
  resume(): void;
}

export interface ExchangeObserver {
  onRequestDrain(): void;
  /** A 1xx head other than 101. */
  onInformational(head: ResponseHead): void;
  /** Called once. For "tcp", status 200 means that the instance is connected. */
  onHead(head: ResponseHead): void;
  /** The chunk belongs to the observer. */
  onBody(chunk: Uint8Array): void;
  onEnd(trailers: RawHeaders): void;
  /** The exchange has failed; `error.executed` tells whether the request may have run. */
  onError(error: GrapevineError): void;
}
