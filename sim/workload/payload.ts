/**
 * What callers and instances send each other. The path of a request contains its id and the length
 * of both bodies; everything else (bytes, framing, trailers, status) is derived from the path. Each
 * end can thus check whether it received what the other end sent, and a body that is truncated,
 * reordered or belongs to another request is always detected.
 */
import type { RawHeaders } from "../../core/http/message.ts";
import { drawBelow, drawFloat, mix } from "../engine/draws.ts";

/** One request and its response. */
export interface Payload {
  /** Requests with different ids have different bodies. */
  readonly id: number;
  /** 0 if the request has no body. */
  readonly requestBytes: number;
  readonly responseBytes: number;
}

/** A body as sent by one end. */
export interface Content {
  readonly bytes: Uint8Array;
  /** As in a head: the length, or "chunked". */
  readonly body: number | "chunked";
  /** Only chunked bodies have trailers. */
  readonly trailers: RawHeaders;
}

/** More than the initial window of a stream on a link, which is 64 KiB. */
export const LARGE_BYTES = 65 * 1_024;
const BYTES_MAX = 200 * 1_024;
/** More than the largest window of a stream, which is 512 KiB. */
const HUGE_BYTES_MAX = 3 * BYTES_MAX;
const SMALL_BYTES_MAX = 1_024;
const LARGE_SHARE = 0.1;

/** All statuses of successful responses; 404 is one like any other. */
const STATUSES = [200, 200, 201, 404] as const;

/** Bodies are slices of this; two slices are equal only if they start at the same position. */
const NOISE = makeNoise(4 * BYTES_MAX);

const NO_CONTENT: Content = { bytes: new Uint8Array(0), body: 0, trailers: [] };

function makeNoise(length: number): Uint8Array {
  const words = new Uint32Array(length / 4);
  for (let at = 0; at < words.length; at += 1) words[at] = mix(0x9015e, at);
  return new Uint8Array(words.buffer);
}

/** The length of a body: usually small, sometimes larger than a window. */
export function drawBytes(key: number, counter: number): number {
  const draw = drawFloat(key, counter);
  if (draw >= LARGE_SHARE) return 1 + Math.floor(draw * SMALL_BYTES_MAX);
  return LARGE_BYTES + Math.floor((draw / LARGE_SHARE) * (BYTES_MAX - LARGE_BYTES));
}

/** The same, but a quarter of the large bodies is large enough to fill the buffers of sockets as well. */
export function drawWireBytes(key: number, counter: number): number {
  const bytes = drawBytes(key, counter);
  return bytes >= LARGE_BYTES && bytes % 4 === 0 ? bytes * (HUGE_BYTES_MAX / BYTES_MAX) : bytes;
}

export function pathOf({ id, requestBytes, responseBytes }: Payload): string {
  return `/${id}/${requestBytes}/${responseBytes}`;
}

/** Undefined if no caller sends such a path. */
export function payloadOf(path: string): Payload | undefined {
  const numbers = /^\/(\d+)\/(\d+)\/(\d+)$/.exec(path)?.slice(1).map(Number);
  const [id = 0, requestBytes = 0, responseBytes = 0] = numbers ?? [];
  const isKnown = numbers !== undefined && Math.max(requestBytes, responseBytes) <= HUGE_BYTES_MAX;
  return isKnown ? { id, requestBytes, responseBytes } : undefined;
}

export function requestContent({ id, requestBytes }: Payload): Content {
  return contentOf(mix(id, 1), requestBytes);
}

export function responseContent({ id, responseBytes }: Payload): Content {
  return contentOf(mix(id, 2), responseBytes);
}

export function methodOf(isIdempotent: boolean, { body }: Content): "GET" | "PUT" | "POST" {
  if (!isIdempotent) return "POST";
  return body === 0 ? "GET" : "PUT";
}

/** The status that a healthy instance returns. */
export function statusOf({ id }: Payload): number {
  return STATUSES[drawBelow(id, 3, STATUSES.length)] as number;
}

function contentOf(key: number, length: number): Content {
  if (length === 0) return NO_CONTENT;
  const from = drawBelow(key, 1, NOISE.length - length);
  const isChunked = drawFloat(key, 2) < 0.5;
  return {
    bytes: NOISE.subarray(from, from + length),
    body: isChunked ? "chunked" : length,
    trailers: isChunked ? ["Content-From", String(from)] : [],
  };
}

/** Sends a body in chunks, respecting backpressure. */
export class PayloadWriter {
  readonly #content: Content;
  readonly #write: (chunk: Uint8Array) => void;
  readonly #end: (trailers: RawHeaders) => void;
  #at = 0;
  #isPaused = true;
  #isWriting = false;
  #isEnded = false;

  constructor(
    content: Content,
    write: (chunk: Uint8Array) => void,
    end: (trailers: RawHeaders) => void,
  ) {
    this.#content = content;
    this.#write = write;
    this.#end = end;
  }

  /** May be called during a write, like `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#isWriting || this.#isEnded) return;
    this.#isWriting = true;
    const { bytes, trailers } = this.#content;
    while (!this.#isPaused && this.#at < bytes.length) {
      const chunk = bytes.slice(this.#at, this.#at + CHUNK_BYTES);
      this.#at += chunk.length;
      this.#write(chunk);
    }
    this.#isWriting = false;
    if (this.#isPaused) return;
    this.#isEnded = true;
    this.#end(trailers);
  }
}

/** An odd size, so that chunks do not end at the boundaries of frames or windows. */
const CHUNK_BYTES = 15_013;

/** Compares a body with what the other end sent, however it is split into chunks. */
export class PayloadReader {
  readonly #content: Content;
  #at = 0;
  #flaw = "";

  constructor(content: Content) {
    this.#content = content;
  }

  add(chunk: Uint8Array): void {
    const expected = this.#content.bytes.subarray(this.#at, this.#at + chunk.length);
    if (this.#flaw === "" && Buffer.compare(chunk, expected) !== 0) {
      const first = chunk.findIndex((byte, at) => byte !== expected[at]);
      this.#flaw = `the body differs from byte ${this.#at + first} on`;
    }
    this.#at += chunk.length;
  }

  /** The first fault in the data received so far; "" if there is none. */
  get flaw(): string {
    return this.#flaw;
  }

  /** The same for the complete body. */
  end(trailers: RawHeaders): string {
    const { bytes, trailers: expected } = this.#content;
    if (this.#flaw !== "") return this.#flaw;
    if (this.#at < bytes.length) return `the body ends after ${this.#at} of ${bytes.length} bytes`;
    // HTTP/2 has names in lower case.
    if (trailers.join().toLowerCase() === expected.join().toLowerCase()) return "";
    return `the trailers are "${trailers.join()}", not "${expected.join()}"`;
  }
}
