/**
 * Forwards bytes between a client and an instance: after CONNECT, after a 101, and for plain TCP
 * services. Either side may end its direction first. If the instance's side breaks, the client's
 * connection is reset, because a regular close would look like a complete transfer.
 */
import { readText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { BODY_TUNNEL, type BodyReader } from "../http/body.ts";
import type { Request } from "../router/request.ts";
import type { Conn } from "../sockets.ts";
import { FLAG_END } from "../stream/frames.ts";

const REQUEST_LINE = /^[A-Z-]+ \S+ HTTP\/1\.[01]\r?\n/;

export function beginsWithRequest(at: number, end: number): boolean {
  return REQUEST_LINE.test(readText(at, end));
}

export function cancelClosed(request: Request): void {
  request.cancel(new GrapevineError("canceled", "the client closed the connection"));
}

export class ClientTunnel {
  readonly #conn: Conn;
  readonly #request: Request;
  /** The instance has ended its direction. */
  hasAnswerEnd = false;

  /** Created once the remote side is connected. `body` reads the client's bytes for the request. */
  constructor(conn: Conn, request: Request, body: BodyReader) {
    this.#conn = conn;
    this.#request = request;
    body.begin(BODY_TUNNEL, 0);
  }

  onData(at: number, end: number): number {
    const next = this.#request.sendBody(at, end);
    if (this.#request.isBlocked) this.#conn.pause();
    return next;
  }

  onEnd(): void {
    this.#request.endTunnel();
  }

  onDrain(): void {
    this.#request.take(0, true);
  }

  onBody(word: number, at: number, end: number): void {
    this.#conn.write(at, end - at);
    this.#request.take(end - at, this.#conn.queuedBytes === 0);
    if ((word & FLAG_END) === 0) return;
    this.hasAnswerEnd = true;
    this.#conn.end();
  }
}
