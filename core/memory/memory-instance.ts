/**
 * Serves requests with code in this process, such as the simulator's instances, without connections
 * or framing.
 */
import { buffer, memory, readText, SCRATCH, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { readFields, section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import {
  type RawHeaders,
  type RequestHead,
  type ResponseHead,
  SWITCHING_PROTOCOLS,
} from "../http/message.ts";
import { fieldValue, NO_FIELDS } from "../http/syntax.ts";
import {
  ARRIVED_CONNECTION,
  ARRIVED_REQUEST,
  readArrivedRequest,
} from "../inbound/arrived-head.ts";
import type { Entrance, Wanted } from "../inbound/gate.ts";
import type { InboundAttempt } from "../inbound/inbound-attempt.ts";
import type { AcceptStream } from "../stream/carrier.ts";
import { ChunkWriter, writeFields } from "../stream/chunk-writer.ts";
import {
  DATA,
  FLAG_END,
  FLAG_TRAILERS,
  FLAG_TUNNEL,
  FLAG_UNSIZED,
  INFORM,
  KIND_MASK,
  REPLY,
  RESET,
} from "../stream/frames.ts";
import {
  extensionOf,
  type Opening,
  readOpening,
  requestStart,
  wantedBy,
} from "../stream/opening.ts";
import type { Stream, StreamEnd } from "../stream/stream.ts";
import { decodeError } from "../stream/wire-error.ts";
import { requestIdOf } from "../trace.ts";
import type { LocalInstance } from "../view.ts";
import type { Exchange, ExchangeObserver } from "./exchange.ts";

/** The attempt that an instance serves. */
export interface AttemptContext extends Wanted {
  readonly requestId: string;
}

export type ServeInMemory<Instance> = (
  instance: Instance,
  context: AttemptContext,
  request: RequestHead,
  observer: ExchangeObserver,
) => Exchange;

/** Accepts the streams for all instances behind the gate. */
export function acceptInMemory<Instance extends LocalInstance>(
  gate: Pick<Entrance<Instance>, "find" | "callerOf" | "admit">,
  serve: ServeInMemory<Instance>,
): AcceptStream {
  return (stream, word, at, end) => {
    const start = requestStart(at, end);
    if (start < 0) {
      stream.reset(new GrapevineError("bad_request", "a malformed opening"));
      return;
    }
    const { peer } = stream.carrier;
    const opening = readOpening(at, start);
    const kind = (word & FLAG_TUNNEL) === 0 ? "http" : "tcp";
    const wanted = wantedBy(opening);
    const found = gate.find(peer, wanted, kind);
    if (found instanceof GrapevineError) {
      stream.reset(found);
      return;
    }
    const caller = gate.callerOf(peer, wanted.workload);
    const request =
      kind === "tcp" ? TUNNEL : readRequest(word, start, end, caller, stream.carrier.peerAddress);
    if (request instanceof GrapevineError) {
      stream.reset(request);
      return;
    }
    const body = kind === "tcp" ? start : bodyStart;
    const arrived = kind === "tcp" ? ARRIVED_CONNECTION : ARRIVED_REQUEST;
    const attempt = gate.admit(
      peer,
      found,
      opening.port,
      arrived,
      caller,
      extensionOf(opening).addressed,
    );
    if (attempt instanceof GrapevineError) {
      stream.reset(attempt);
      return;
    }
    stream.pacer = attempt.pacer;
    const served = new MemoryInstance(stream, request, attempt);
    const chunk = body === end ? NO_BYTES : memory.slice(body, end);
    served.exchange = serve(found, contextOf(opening, wanted), request, served);
    served.take({ chunk, trailers: (word & FLAG_END) === 0 ? undefined : NO_FIELDS });
  };
}

const NO_BYTES = new Uint8Array(0);
const TUNNEL: RequestHead = {
  kind: "tcp",
  method: "",
  path: "",
  authority: "",
  headers: NO_FIELDS,
  body: "chunked",
  upgrade: undefined,
  expectContinue: false,
};

/** The offset after the last head that was read. */
let bodyStart = 0;

function readRequest(
  word: number,
  at: number,
  end: number,
  caller: string,
  peerAddress: string,
): RequestHead | GrapevineError {
  const next = readArrivedRequest(word, at, end, caller, peerAddress);
  if (next instanceof GrapevineError) return next;
  bodyStart = next;
  const line = readText(SCRATCH, section.start);
  const space = line.indexOf(" ");
  return {
    kind: "http",
    method: line.slice(0, space),
    path: line.slice(space + 1, line.lastIndexOf(" ")),
    authority: readText(head.authority, head.authorityEnd),
    headers: readFields(section.start, head.end),
    body: (word & FLAG_UNSIZED) === 0 ? Math.max(0, head.length) : "chunked",
    upgrade: head.upgrade === 0 ? undefined : readText(head.upgrade, head.upgradeEnd),
    expectContinue: head.expectsContinue,
  };
}

function contextOf({ idHigh, idLow }: Opening, wanted: Wanted): AttemptContext {
  const { service, instance, workload, port, deadlineLeftMs } = wanted;
  return {
    service,
    instance,
    workload,
    port,
    deadlineLeftMs,
    requestId: requestIdOf(idHigh, idLow),
  };
}

/** The part of a request that one frame contains. */
interface Part {
  readonly chunk: Uint8Array;
  /** Set in the last part. */
  readonly trailers: RawHeaders | undefined;
}

class MemoryInstance implements StreamEnd, ExchangeObserver {
  exchange!: Exchange;
  readonly #stream: Stream;
  readonly #writer: ChunkWriter;
  readonly #attempt: InboundAttempt;
  #isTunnel: boolean;
  /** The instance has asked for a pause. */
  #isBusy = false;
  #unread: Part[] = [];
  /** The response has ended, or the stream was aborted. */
  #isOver = false;
  #hasLeft = false;

  constructor(stream: Stream, request: RequestHead, attempt: InboundAttempt) {
    this.#stream = stream;
    this.#writer = new ChunkWriter(stream);
    this.#attempt = attempt;
    this.#isTunnel = request.kind === "tcp";
    stream.end = this;
  }

  /** Passes a part of the request on, or keeps it until the instance asks for more. */
  take(part: Part): void {
    if (this.#isOver && !this.#isTunnel) return;
    if (this.#isBusy) this.#unread.push(part);
    else this.#pass(part);
    this.#stream.take(part.chunk.length, !this.#isBusy);
  }

  onFrame(_stream: Stream, word: number, at: number, end: number): void {
    const kind = word & KIND_MASK;
    if (kind === RESET) {
      const error = decodeError(buffer.subarray(at, end));
      this.#abandon(error ?? new GrapevineError("canceled", "the caller gave up"));
      return;
    }
    if (kind !== DATA) return;
    const hasTrailers = (word & FLAG_TRAILERS) !== 0;
    const trailers = hasTrailers ? readFields(at, end) : NO_FIELDS;
    this.take({
      chunk: memory.slice(at, hasTrailers ? at : end),
      trailers: (word & FLAG_END) === 0 ? undefined : trailers,
    });
  }

  onRoom(): void {
    if (this.#writer.flush()) this.exchange.resume();
  }

  onLost(_stream: Stream, error: GrapevineError): void {
    this.#abandon(error);
  }

  onRequestDrain(): void {
    this.#isBusy = false;
    while (!this.#isBusy && this.#unread.length > 0) this.#pass(this.#unread.shift() as Part);
    if (!this.#isBusy) this.#stream.take(0, true);
  }

  onInformational(informational: ResponseHead): void {
    this.#sendHead(INFORM, informational);
  }

  onHead(answer: ResponseHead): void {
    const flags = this.#attempt.answered(answer.status);
    if (this.#isTunnel) {
      this.#stream.send(REPLY | FLAG_TUNNEL, this.#stream.frame(), 0);
      return;
    }
    this.#isTunnel = answer.status === SWITCHING_PROTOCOLS;
    const isUnsized = answer.body === "chunked" && !this.#isTunnel;
    this.#sendHead(REPLY | flags | (isUnsized ? FLAG_UNSIZED : 0), answer);
  }

  onBody(chunk: Uint8Array): void {
    if (!this.#isOver && !this.#writer.write(chunk)) this.exchange.pause();
  }

  onEnd(trailers: RawHeaders): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#writer.end(trailers);
    if (!this.#isTunnel || this.#stream.hasGotEnd) this.#finish();
    if (this.#isTunnel || this.#stream.hasGotEnd) return;
    this.#stream.reset(new GrapevineError("canceled", "the rest of the request is not read"));
  }

  onError(error: GrapevineError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stream.reset(error);
    this.#finish(error);
  }

  #pass({ chunk, trailers }: Part): void {
    if (chunk.length > 0) this.#isBusy = !this.exchange.writeBody(chunk);
    if (trailers === undefined) return;
    this.exchange.endBody(trailers);
    if (this.#isOver) this.#finish();
  }

  #sendHead(word: number, { status, reason, headers, body }: ResponseHead): void {
    const stream = this.#stream;
    let at = writeText(`HTTP/1.1 ${status} ${reason}\r\n`, stream.frame());
    at = writeFields(headers, at);
    const isSized = typeof body === "number" && body > 0;
    if (isSized && fieldValue(headers, "content-length") === undefined) {
      at = writeText(`Content-Length: ${body}\r\n`, at);
    }
    stream.send(word, writeText("\r\n", at), 0);
  }

  #abandon(reason: GrapevineError): void {
    const wasServing = !this.#isOver || this.#isTunnel;
    this.#isOver = true;
    if (wasServing && !this.#hasLeft) this.exchange.cancel(reason);
    this.#finish(wasServing ? reason : undefined);
  }

  #finish(error?: GrapevineError): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    this.#attempt.end(error);
  }
}
