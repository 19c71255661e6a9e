/**
 * Sends requests through the mesh for code in this process, such as the callers of the simulator,
 * without sockets and framing.
 */
import { memory, READ, readText, SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { BODY_SIZED, BODY_TUNNEL, BodyReader } from "../http/body.ts";
import { readFields, section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import {
  type RawHeaders,
  type RequestHead,
  type ResponseHead,
  SWITCHING_PROTOCOLS,
} from "../http/message.ts";
import { parseRequest } from "../http/parse.ts";
import { fieldValue, NO_FIELDS } from "../http/syntax.ts";
import type { Caller } from "../router/caller.ts";
import type { OutboundRequest } from "../router/front.ts";
import type { Request } from "../router/request.ts";
import type { Requests } from "../router/requests.ts";
import { writeFields } from "../stream/chunk-writer.ts";
import { FLAG_END, FLAG_TRAILERS, FLAG_UNSIZED } from "../stream/frames.ts";
import type { Exchange, ExchangeObserver } from "./exchange.ts";

/** Throws if the request head cannot be written as HTTP. */
export function openExchange(
  requests: Requests,
  front: OutboundRequest,
  observer: ExchangeObserver,
): { readonly exchange: Exchange; readonly requestId: string } {
  const client = new MemoryClient(requests, front, observer);
  return { exchange: client, requestId: client.start() };
}

const CONNECTED: ResponseHead = { status: 200, reason: "", headers: NO_FIELDS, body: "chunked" };

/** The part of a response that one frame contains. */
interface Part {
  readonly chunk: Uint8Array | undefined;
  /** Set in the last part. */
  readonly trailers: RawHeaders | undefined;
}

class MemoryClient implements Exchange, Caller {
  readonly #requests: Requests;
  readonly #head: RequestHead;
  readonly #observer: ExchangeObserver;
  readonly #request: Request;
  readonly #body = new BodyReader();
  /** Both directions consist of raw bytes. */
  #isTunnel: boolean;
  /** False until the remote side of a tunnel is connected, which accepts no bytes before. */
  #isUp: boolean;
  #isOpening = true;
  /** The observer must not be called again. */
  #isOver = false;
  #isPaused = false;
  /** Chunks that the request has not accepted yet. */
  #waiting: Uint8Array[] = [];
  #isWriterTold = false;
  #trailers: RawHeaders | undefined;
  #hasEnded = false;
  /** Events held back while the reader is paused. */
  #unread: (() => void)[] = [];

  constructor(requests: Requests, front: OutboundRequest, observer: ExchangeObserver) {
    this.#requests = requests;
    this.#head = front.head;
    this.#observer = observer;
    this.#isTunnel = front.head.kind === "tcp";
    this.#isUp = !this.#isTunnel && front.head.upgrade === undefined;
    this.#request = requests.create(front, this.#body, this);
  }

  /** Returns the id of the request. */
  start(): string {
    if (!this.#isTunnel) {
      const end = writeRequest(this.#head, READ);
      if (parseRequest(READ, end, SCRATCH) < 0) throw new GrapevineError(head.code, head.message);
      if (section.count !== written.lines) {
        throw new GrapevineError("bad_request", "a field value with several lines");
      }
      // A body of unknown length ends with `endBody`, not with its framing.
      this.#body.begin(head.isChunked ? BODY_TUNNEL : BODY_SIZED, Math.max(0, head.length));
    }
    this.#request.begin(READ, READ);
    this.#isOpening = false;
    return this.#request.id;
  }

  writeBody(chunk: Uint8Array): boolean {
    if (chunk.length > 0) this.#waiting.push(chunk);
    const isTaken = this.#flush();
    this.#isWriterTold = !isTaken;
    return isTaken;
  }

  endBody(trailers: RawHeaders): void {
    this.#trailers ??= trailers;
    this.#flush();
  }

  cancel(reason: GrapevineError): void {
    this.#isOver = true;
    this.#unread = [];
    this.#request.cancel(reason);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    while (!this.#isPaused && this.#unread.length > 0) this.#unread.shift()?.();
    if (!this.#isPaused) this.#request.take(0, true);
  }

  onRoom(): void {
    if (!this.#flush() || !this.#isWriterTold) return;
    this.#isWriterTold = false;
    if (!this.#isOver) this.#observer.onRequestDrain();
  }

  onInform(): void {
    const informational = this.#parsedHead(0);
    if (!this.#isOver) this.#observer.onInformational(informational);
  }

  onReply(word: number, at: number, end: number): void {
    const answer = this.#isTunnel ? CONNECTED : this.#parsedHead(word);
    const part = partOf(word, at, end);
    if (this.#isTunnel || answer.status === SWITCHING_PROTOCOLS) {
      this.#isTunnel = true;
      this.#body.begin(BODY_TUNNEL, 0);
    }
    this.#isUp = true;
    if (!this.#isOver) this.#observer.onHead(answer);
    this.#pass(part);
    this.onRoom();
  }

  onBody(word: number, at: number, end: number): void {
    this.#pass(partOf(word, at, end));
  }

  onFail(error: GrapevineError): void {
    const fail = () =>
      this.#tell(() => {
        this.#isOver = true;
        this.#observer.onError(error);
      });
    const { clock } = this.#requests.options;
    if (this.#isOpening) clock.at(clock.now(), fail);
    else fail();
  }

  #pass({ chunk, trailers }: Part): void {
    if (chunk !== undefined) {
      this.#tell(() => this.#observer.onBody(chunk));
      this.#request.take(chunk.length, !this.#isPaused);
    }
    if (trailers === undefined) return;
    // Programs stop writing once they have the response.
    if (this.#request.isReadOn) this.#request.cancel(new GrapevineError("canceled", "answered"));
    this.#tell(() => {
      this.#isOver = true;
      this.#observer.onEnd(trailers);
    });
  }

  #tell(event: () => void): void {
    if (this.#isOver) return;
    if (this.#isPaused) this.#unread.push(event);
    else event();
  }

  /** Forwards waiting chunks. Returns true if none are left. */
  #flush(): boolean {
    if (!this.#isUp) return this.#waiting.length === 0;
    for (let chunk = this.#waiting[0]; chunk !== undefined; chunk = this.#waiting[0]) {
      const length = Math.min(chunk.length, SCRATCH_BYTES);
      memory.set(chunk.subarray(0, length), SCRATCH);
      const taken = this.#request.sendBody(SCRATCH, SCRATCH + length) - SCRATCH;
      if (taken === chunk.length || this.#body.isDone) this.#waiting.shift();
      else this.#waiting[0] = chunk.subarray(taken);
      if (taken < length && !this.#body.isDone) return false;
    }
    if (this.#trailers !== undefined) this.#end(this.#trailers);
    return true;
  }

  #end(trailers: RawHeaders): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    if (this.#isTunnel) this.#request.endTunnel();
    else if (!this.#body.isDone) {
      this.#request.endBody(SCRATCH, writeFields(trailers, SCRATCH));
    }
  }

  /** The response whose head was parsed last. */
  #parsedHead(word: number): ResponseHead {
    const { status, length, end } = head;
    const hasBody = this.#head.method !== "HEAD" && status !== 304;
    const isUnsized = (word & FLAG_UNSIZED) !== 0 || status === SWITCHING_PROTOCOLS;
    return {
      status,
      reason: readText(SCRATCH, section.start - 2).slice("HTTP/1.1 200 ".length),
      headers: readFields(section.start, end),
      body: isUnsized ? "chunked" : hasBody ? Math.max(0, length) : 0,
    };
  }
}

function partOf(word: number, at: number, end: number): Part {
  const hasTrailers = (word & FLAG_TRAILERS) !== 0;
  const trailers = hasTrailers ? readFields(at, end) : NO_FIELDS;
  return {
    chunk: hasTrailers || at === end ? undefined : memory.slice(at, end),
    trailers: (word & FLAG_END) === 0 ? undefined : trailers,
  };
}

/** The number of field lines in the head that was written last. */
const written = { lines: 0 };

/** Writes the head as a client would. Returns the offset after it. */
function writeRequest(request: RequestHead, to: number): number {
  const { method, path, authority, headers, body, upgrade } = request;
  const added: string[] = [];
  if (fieldValue(headers, "host") === undefined) added.push("Host", authority);
  if (body === "chunked") added.push("Transfer-Encoding", "chunked");
  else if (body > 0 && fieldValue(headers, "content-length") === undefined) {
    added.push("Content-Length", String(body));
  }
  if (upgrade !== undefined) added.push("Connection", "Upgrade", "Upgrade", upgrade);
  written.lines = (headers.length + added.length) / 2;
  const fields = writeFields(headers, writeText(`${method} ${path} HTTP/1.1\r\n`, to));
  return writeText("\r\n", writeFields(added, fields));
}
