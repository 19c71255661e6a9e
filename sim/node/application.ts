/**
 * The application behind an instance: it reads a request completely and responds after a while. If
 * the plan says so, it fails, is slow, or never responds.
 */

import type { RawHeaders, RequestHead } from "../../core/http/message.ts";
import type { Exchange, ExchangeObserver } from "../../core/memory/exchange.ts";
import type { AttemptContext } from "../../core/memory/memory-instance.ts";
import type { Clock, Timer } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import {
  type Content,
  PayloadReader,
  PayloadWriter,
  payloadOf,
  requestContent,
  responseContent,
  statusOf,
} from "../workload/payload.ts";

export type ApplicationMode = "well" | "errors" | "slow" | "hangs";

const SERVICE_MS = 2;
const SLOW_MS = 3_000;
const FAILED = 503;

type Attempt = Pick<AttemptContext, "requestId" | "service" | "instance">;
type Asked = Pick<RequestHead, "path" | "body">;
type Answering = Pick<ExchangeObserver, "onHead" | "onBody" | "onEnd">;

export interface Application {
  mode: ApplicationMode;
  readonly clock: Clock;
  /**
   * A request starts to take effect. `status` will be that of the response; `flaw`
   * describes how the request differs from what its caller sent, or is "".
   */
  onExecute(context: Attempt, status: number, flaw: string): void;
}

/** Responds to one request. */
export function serve(
  application: Application,
  context: Attempt,
  request: Asked,
  observer: Answering,
): Serving {
  return new Serving(application, context, request, observer);
}

export class Serving implements Exchange {
  isExecuted = false;
  readonly #application: Application;
  readonly #context: Attempt;
  readonly #observer: Answering;
  readonly #path: string;
  readonly #answer: Content;
  readonly #status: number;
  readonly #reader: PayloadReader | undefined;
  #writer: PayloadWriter | undefined;
  #timer: Timer | undefined;
  /** No more of the request follows. */
  #isRead = false;
  #isPaused = false;
  #isOver = false;

  constructor(application: Application, context: Attempt, request: Asked, observer: Answering) {
    this.#application = application;
    this.#context = context;
    this.#observer = observer;
    this.#path = request.path;
    const payload = payloadOf(request.path);
    const known = payload ?? { id: 0, requestBytes: 0, responseBytes: 0 };
    this.#reader = payload && new PayloadReader(requestContent(payload));
    this.#answer = responseContent(known);
    this.#status = statusOf(known);
    if (request.body === 0) this.endBody([]);
  }

  writeBody(chunk: Uint8Array): boolean {
    this.#reader?.add(chunk);
    return true;
  }

  endBody(trailers: RawHeaders): void {
    if (this.#isRead) return;
    this.#isRead = true;
    const flaw = this.#reader?.end(trailers) ?? `no request was sent for ${this.#path}`;
    if (!this.isExecuted) this.execute(flaw);
    else if (flaw !== "") this.#application.onExecute(this.#context, this.#status, flaw);
  }

  /** If it is called before `endBody`, the response does not wait for the request. */
  execute(flaw = ""): void {
    this.isExecuted = true;
    const { clock, mode } = this.#application;
    const status = mode === "errors" ? FAILED : this.#status;
    this.#application.onExecute(this.#context, status, flaw);
    if (mode === "hangs") return;
    const delayMs = mode === "slow" ? SLOW_MS : SERVICE_MS;
    this.#timer = clock.at((clock.now() + delayMs) as Millis, () => this.#begin(status));
  }

  cancel(): void {
    this.#isOver = this.#isRead = true;
    this.#timer?.cancel();
    this.#writer?.pause();
  }

  pause(): void {
    this.#isPaused = true;
    this.#writer?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isOver) this.#writer?.resume();
  }

  #begin(status: number): void {
    const { body } = this.#answer;
    this.#observer.onHead({
      status,
      reason: status === FAILED ? "Service Unavailable" : "OK",
      body,
      headers: body === "chunked" ? [] : ["Content-Length", String(body)],
    });
    this.#writer = new PayloadWriter(
      this.#answer,
      (chunk) => this.#observer.onBody(chunk),
      (trailers) => {
        this.#isOver = true;
        this.#observer.onEnd(trailers);
      },
    );
    if (!this.#isPaused) this.#writer.resume();
  }
}
