/**
 * The source of a request: a client's connection, or code in this process. The response is
 * delivered in frames whose payload is only valid during the call. Nothing follows FLAG_END or
 * `onFail`.
 */
import type { GrapevineError } from "../errors.ts";

export interface Caller {
  /** A 1xx head other than 101: core/http's `head`, with its neutral form in SCRATCH. */
  onInform(): void;
  /** The response head, in the same way; the beginning of the body lies between `at` and `end`. */
  onReply(word: number, at: number, end: number): void;
  /** More of the body, trailers, or the end. */
  onBody(word: number, at: number, end: number): void;
  /** The request has failed, before or after the response head. */
  onFail(error: GrapevineError): void;
  /** The length of the body with which `onFail` would answer before a response head. By default, 0. */
  failureBytes?(error: GrapevineError): number;
  /** More of the request can be sent, after there was no room. */
  onRoom(): void;
  /** The request has become an idle stream. */
  onIdle?(): void;
}
