/**
 * Writes the body of a message to an HTTP/1.x connection, framed as its head has announced. A body
 * that does not match is refused: a reader could otherwise take part of it for the whole, or its
 * excess for the next message.
 */
import { copyBytes, endLine, literal, SCRATCH, writeHex, writeLiteral } from "../bytes/arena.ts";
import { BODY_CHUNKED, BODY_NONE, BODY_SIZED } from "../http/body.ts";
import { bad, REFUSED } from "../http/head.ts";
import { parseCarriedTrailers } from "../http/parse.ts";
import type { Conn } from "../sockets.ts";
import { FLAG_END, FLAG_TRAILERS } from "./frames.ts";

const LAST_CHUNK = literal("0\r\n");

export class BodyWriter {
  kind = BODY_NONE;
  /** Bytes left of a body whose length is known. */
  #left = 0;
  #isSized = false;

  /** `isSized`: the body must have `length` bytes, whatever its framing. */
  begin(kind: number, length: number, isSized = kind === BODY_SIZED): void {
    this.kind = kind;
    this.#left = length;
    this.#isSized = isSized;
  }

  /**
   * Writes the payload of a frame, from `at` to `end`, at `to`. Returns the offset after it, or
   * REFUSED if the body does not match its announced framing; `head.message` then says why.
   */
  append(word: number, at: number, end: number, to: number): number {
    const hasTrailers = (word & FLAG_TRAILERS) !== 0;
    if (this.#isSized && !this.#fits(word, hasTrailers ? 0 : end - at)) return REFUSED;
    if (this.kind === BODY_CHUNKED) return appendChunk(word, at, end, to);
    if (this.kind === BODY_NONE || hasTrailers) return to;
    copyBytes(at, to, end - at);
    return to + end - at;
  }

  /** Writes the payload to a connection. Returns false where `append` returns REFUSED. */
  write(conn: Conn, word: number, at: number, end: number): boolean {
    if (this.kind === BODY_CHUNKED) {
      const stop = this.append(word, at, end, SCRATCH);
      if (stop === REFUSED) return false;
      conn.write(SCRATCH, stop - SCRATCH);
      return true;
    }
    // The other kinds add nothing, so the payload needs no copy.
    const hasTrailers = (word & FLAG_TRAILERS) !== 0;
    if (this.#isSized && !this.#fits(word, hasTrailers ? 0 : end - at)) return false;
    if (this.kind !== BODY_NONE && !hasTrailers) conn.write(at, end - at);
    return true;
  }

  /** Counts `length` more bytes of a sized body. False if there are too many, or too few at its end. */
  #fits(word: number, length: number): boolean {
    this.#left -= length;
    if (this.#left === 0 || (this.#left > 0 && (word & FLAG_END) === 0)) return true;
    bad("the length of the body differs from its Content-Length");
    return false;
  }
}

function appendChunk(word: number, at: number, end: number, to: number): number {
  if ((word & FLAG_TRAILERS) !== 0) {
    const fieldsEnd = parseCarriedTrailers(at, end, writeLiteral(LAST_CHUNK, to));
    return fieldsEnd === REFUSED ? REFUSED : endLine(fieldsEnd);
  }
  const length = end - at;
  if (length > 0) {
    to = endLine(writeHex(length, to));
    copyBytes(at, to, length);
    to = endLine(to + length);
  }
  return (word & FLAG_END) === 0 ? to : endLine(writeLiteral(LAST_CHUNK, to));
}
