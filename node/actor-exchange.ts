/** Serves one HTTP request as a call of an actor. A stream that it returns is sent as lines of JSON. */
import type { CallTarget } from "../core/actors/call.ts";
import type { CallTrace } from "../core/actors/call-trace.ts";
import {
  type HttpCall,
  Refusal,
  readArguments,
  refusalOf,
  TOO_LARGE,
  toJsonLine,
} from "../core/actors/http/request.ts";
import { type ActorCaller, callIdempotently } from "../core/actors/idempotent-call.ts";
import { PromiseCall } from "../core/actors/promise-call.ts";
import type { RemoteError } from "../core/actors/remote-error.ts";
import { StreamCursor } from "../core/actors/stream-cursor.ts";
import { decodeValue, UNDECODABLE } from "../core/actors/values.ts";
import { GrapevineError } from "../core/errors.ts";
import type { RawHeaders } from "../core/http/message.ts";
import { NO_FIELDS } from "../core/http/syntax.ts";
import { CALL_BYTES_MAX } from "../core/link/config.ts";
import type { Exchange, ExchangeObserver } from "../core/memory/exchange.ts";

export interface ExchangeCall extends HttpCall {
  readonly caller: ActorCaller;
  readonly target: CallTarget;
  readonly timeoutMs: number;
  readonly trace: CallTrace | undefined;
}

/** The mesh answers these as it does for any service, and its records name them. */
const MESH_ERRORS: ReadonlySet<string> = new Set([
  "access_denied",
  "rate_limited",
  "overloaded",
  "not_hosted",
]);

export class ActorExchange implements Exchange {
  readonly #call: ExchangeCall | Refusal;
  readonly #observer: ExchangeObserver;
  #chunks: Uint8Array[] = [];
  #bytes = 0;
  #isOver = false;
  #giveUp: ((why: string) => void) | undefined;
  #stream: StreamCursor | undefined;
  #isPulling = false;
  #isPaused = false;

  constructor(call: ExchangeCall | Refusal, observer: ExchangeObserver) {
    this.#call = call;
    this.#observer = observer;
  }

  /** Answers before the body, for a client that waits for permission, or whose body is of no use. */
  onHeadRead(expectsContinue: boolean): void {
    if (this.#isOver) return;
    if (this.#call instanceof Refusal) this.#refuse(this.#call);
    else if (expectsContinue) {
      const head = { status: 100, reason: "Continue", headers: NO_FIELDS, body: 0 };
      this.#observer.onInformational(head);
    }
  }

  writeBody(chunk: Uint8Array): boolean {
    this.#bytes += chunk.length;
    if (this.#bytes > CALL_BYTES_MAX) this.#refuse(TOO_LARGE);
    else this.#chunks.push(chunk);
    return true;
  }

  endBody(): void {
    const call = this.#call;
    if (this.#isOver) return;
    const args = call instanceof Refusal ? call : readArguments(Buffer.concat(this.#chunks));
    this.#chunks = [];
    if (args instanceof Refusal) this.#refuse(args);
    else this.#start(call as ExchangeCall, args);
  }

  cancel({ message }: GrapevineError): void {
    this.#isOver = true;
    this.#giveUp?.(message);
    this.#closeStream();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#pullNext();
  }

  #start(request: ExchangeCall, args: readonly unknown[]): void {
    const { caller, target, method, idempotencyKey, trace } = request;
    const now = caller.now();
    const dueAt = now + request.timeoutMs;
    const resolve = (value: unknown) => this.#onResult(value);
    const reject = (error: unknown) => this.#onError(error as GrapevineError | RemoteError);
    if (idempotencyKey !== undefined) {
      const call = { target, method, args, idempotencyKey, dueAt, trace, resolve, reject };
      this.#giveUp = callIdempotently(caller, call);
      return;
    }
    const call = new PromiseCall(target, method, args, false, dueAt, resolve, reject);
    call.startedAt = now;
    call.trace = trace;
    call.opener = { openStream: (_method, id) => new StreamCursor(caller, target, method, id) };
    caller.start(call);
  }

  #onResult(value: unknown): void {
    if (!(value instanceof StreamCursor)) {
      if (value === undefined) this.#answer(204, NO_FIELDS, undefined);
      else this.#answer(200, NO_FIELDS, toJsonLine(value));
      return;
    }
    this.#stream = value;
    if (this.#isOver) {
      this.#closeStream();
      return;
    }
    const headers = ["content-type", "application/x-ndjson"];
    this.#observer.onHead({ status: 200, reason: "OK", headers, body: "chunked" });
    this.#pullNext();
  }

  #onError(error: GrapevineError | RemoteError): void {
    if (this.#isOver) return;
    if (error instanceof GrapevineError && error.saved === "no" && MESH_ERRORS.has(error.short)) {
      this.#break(error);
    } else this.#refuse(refusalOf(error));
  }

  #break(error: GrapevineError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#closeStream();
    this.#observer.onError(error);
  }

  #refuse({ status, headers, body }: Refusal): void {
    this.#answer(status, headers, toJsonLine(body));
  }

  #answer(status: number, fields: RawHeaders, json: Uint8Array | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#chunks = [];
    const headers = json === undefined ? fields : [...fields, "content-type", "application/json"];
    const reason = status < 300 ? "OK" : "Error";
    this.#observer.onHead({ status, reason, headers, body: json?.length ?? 0 });
    if (json !== undefined) this.#observer.onBody(json);
    this.#observer.onEnd(NO_FIELDS);
  }

  #pullNext(): void {
    const stream = this.#stream;
    if (stream === undefined || this.#isPulling || this.#isPaused) return;
    this.#isPulling = true;
    stream.pull((items) => {
      this.#isPulling = false;
      if (!this.#isOver) this.#onItems(items);
    });
  }

  /** A stream that fails leaves its response incomplete, which every client notices. */
  #onItems(items: unknown): void {
    if (items instanceof Error) {
      const isOwn = items instanceof GrapevineError;
      this.#break(isOwn ? items : new GrapevineError("handler_error", items.message));
    } else if (!Array.isArray(items)) {
      this.#isOver = true;
      this.#stream = undefined;
      this.#observer.onEnd(NO_FIELDS);
    } else {
      const values = items.map((item) =>
        item instanceof Uint8Array ? decodeValue(item) : UNDECODABLE,
      );
      if (values.includes(UNDECODABLE)) {
        this.#break(new GrapevineError("upstream_invalid", "an item cannot be decoded"));
      } else if (values.length > 0) this.#observer.onBody(Buffer.concat(values.map(toJsonLine)));
      this.#pullNext();
    }
  }

  #closeStream(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.close();
  }
}
