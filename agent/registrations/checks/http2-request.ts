/** Sends a single HTTP/2 request on a new connection, for health checks. */

import { connect, type IncomingHttpHeaders, type OutgoingHttpHeaders } from "node:http2";
import { dial, type UpstreamTarget } from "../../../transport/http/dial.ts";
import type { CheckRequest } from "../registration.ts";
import { authorityOf } from "./check-target.ts";

/** Health responses are a few bytes. */
const ANSWER_BYTES_MAX = 64 * 1024;

interface Http2Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly trailers: IncomingHttpHeaders;
  /** At most 64 KiB. */
  readonly body: Buffer;
}

/**
 * Resolves with the complete response if `body` is given, otherwise with its headers only. Rejects
 * with the connection's error or the signal's reason.
 */
export function requestHttp2(
  target: UpstreamTarget,
  added: CheckRequest,
  headers: OutgoingHttpHeaders,
  body: Uint8Array | undefined,
  signal: AbortSignal,
): Promise<Http2Answer> {
  const authority = authorityOf(target, added);
  const scheme = target.tls === undefined ? "http" : "https";
  return new Promise((resolve, reject) => {
    const socket = dial(target);
    const session = connect(`${scheme}://${authority}`, { createConnection: () => socket });
    const finish = (settle: () => void) => {
      signal.removeEventListener("abort", onAbort);
      session.destroy();
      socket.destroy();
      settle();
    };
    const fail = (error: unknown) => finish(() => reject(error));
    const onAbort = () => fail(signal.reason);
    // The session would report this error too, but only as the end of the stream.
    socket.prependListener("error", fail);
    signal.addEventListener("abort", onAbort, { once: true });
    session.on("error", fail);
    session.on("close", () => fail(new Error("connection closed before the response")));
    if (signal.aborted) return onAbort();
    const stream = session.request(
      { ":authority": authority, ...headers, ...added.headers },
      { endStream: body === undefined },
    );
    let answer: Http2Answer = { status: 0, headers: {}, trailers: {}, body: Buffer.alloc(0) };
    const chunks: Buffer[] = [];
    let length = 0;
    stream.on("error", fail);
    stream.on("response", (head) => {
      answer = { ...answer, status: Number(head[":status"]), headers: head };
      if (body === undefined) finish(() => resolve(answer));
    });
    stream.on("trailers", (trailers) => {
      answer = { ...answer, trailers };
    });
    stream.on("data", (chunk: Buffer) => {
      length += chunk.length;
      if (length > ANSWER_BYTES_MAX) fail(new Error("the response is too long"));
      else chunks.push(chunk);
    });
    stream.on("end", () => finish(() => resolve({ ...answer, body: Buffer.concat(chunks) })));
    if (body !== undefined) stream.end(body);
  });
}
