/** The framing of the response whose head was parsed last, and the lifetime of its connection. */
import { readInternedText } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";
import { BODY_CHUNKED, BODY_NONE, BODY_SIZED, BODY_TUNNEL, BODY_UNTIL_CLOSE } from "./body.ts";
import { head } from "./head.ts";
import { SWITCHING_PROTOCOLS } from "./message.ts";

/** 1xx responses per second: enough to report progress. */
export const INFORMATIONAL_MAX = 32;
export const TOO_MANY_INFORMATIONAL = `more than ${INFORMATIONAL_MAX} 1xx responses in a second`;

/** Counts the 1xx responses to a request. They need no credit, so nothing else keeps them from filling a link. */
export class InformationalRate {
  #count = 0;
  #since = Number.NEGATIVE_INFINITY;

  admits(now: number): boolean {
    if (now - this.#since >= 1_000) {
      this.#since = now;
      this.#count = 0;
    }
    this.#count += 1;
    return this.#count <= INFORMATIONAL_MAX;
  }
}

/**
 * Whether to forward the 1xx head to a client. Heads need no credit, so they would pile up for one that does not read.
 * Only a 100 is essential, and there is at most one.
 */
export function isWorthInforming(client: { readonly queuedBytes: number }): boolean {
  return head.status === 100 || client.queuedBytes === 0;
}

/** How the body is framed (RFC 9112 §6.3). `isHead`: the request was a HEAD. */
export function answerBodyKind(isHead: boolean): number {
  const { status, isChunked, length } = head;
  if (status === SWITCHING_PROTOCOLS) return BODY_TUNNEL;
  if (isHead || status === 204 || status === 304) return BODY_NONE;
  if (isChunked) return BODY_CHUNKED;
  return length >= 0 ? BODY_SIZED : BODY_UNTIL_CLOSE;
}

/** The timeout parameter of Keep-Alive, in milliseconds. */
export function keepAliveMs(): number | undefined {
  if (head.keepAlive === 0) return undefined;
  const timeoutMs = timeoutOf(readInternedText(head.keepAlive, head.keepAliveEnd));
  return timeoutMs < 0 ? undefined : timeoutMs;
}

/** Servers send the same value with each response. Negative if it has no timeout. */
const timeoutOf = memoize((value) => {
  const seconds = /(?:^|[,\s])timeout\s*=\s*"?(\d{1,6})/i.exec(value);
  return seconds === null ? -1 : Number(seconds[1]) * 1_000;
});
