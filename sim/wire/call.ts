/** One request of a simulated caller, on whichever connection carries it. It ends once. */
import type { RawHeaders } from "../../core/http/message.ts";
import type { Question, ResponseObserver } from "../node/caller.ts";
import {
  type Content,
  methodOf,
  PayloadWriter,
  pathOf,
  requestContent,
} from "../workload/payload.ts";
import type { Applications, Quirk } from "./applications.ts";
import {
  cutShort,
  type Fields,
  fieldsOf,
  GRPC,
  type Reader,
  type Sink,
  UNTIL_CLOSE,
} from "./message.ts";

/** The error of a request that its caller has given up for no reason. */
export const ABORTED = "aborted";

const TIMEOUT_MS = 10_000;
/** Within the time that a request usually takes. */
const ABORT_US_MAX = 8_000;

export interface CallOwner {
  /** The agent has not processed the request. */
  sendAgain(call: Call): void;
  /** The error in the request's decision record, for protocols that cannot carry it. */
  takeError(request: string): string | undefined;
}

export class Call implements Reader {
  /** Also its name in the trace. */
  readonly path: string;
  readonly question: Question;
  readonly content: Content;
  isOver = false;
  /** It has had to wait for an earlier request on its connection. */
  isPipelined = false;
  /** Ends the exchange on its current connection. */
  abort = () => {};
  readonly #apps: Applications;
  readonly #owner: CallOwner;
  readonly #observer: ResponseObserver;
  readonly #isGrpc: boolean;

  constructor(
    apps: Applications,
    owner: CallOwner,
    question: Question,
    isGrpc: boolean,
    observer: ResponseObserver,
  ) {
    this.path = pathOf(question.payload);
    this.question = question;
    this.content = requestContent(question.payload);
    this.#apps = apps;
    this.#owner = owner;
    this.#isGrpc = isGrpc;
    this.#observer = observer;
    apps.loop.after(TIMEOUT_MS, () =>
      this.#giveUp(this.isPipelined ? "timeout in a pipeline" : "timeout"),
    );
    if (apps.has("caller aborts", this.path)) {
      apps.loop.after(apps.below(ABORT_US_MAX, this.path, 1) / 1_000, () => this.#giveUp(ABORTED));
    }
  }

  send(sink: Sink, more: Fields = {}): void {
    const apps = this.#apps;
    const { content, path, abort } = this;
    const has = (quirk: Quirk) => content.body !== 0 && apps.has(quirk, path);
    const stop = () =>
      apps.loop.after(apps.below(4, path, 2), () => {
        this.fail(ABORTED);
        abort();
      });
    const cutAt = apps.below(content.bytes.length, path, 3);
    const out = has("caller stops sending") ? cutShort(sink, cutAt, stop) : sink;
    const body = new PayloadWriter(content, out.body, out.end);
    const expect = has("caller expects 100") ? { expect: "100-continue" } : {};
    out.head({ ...this.#fields(more), ...expect, ...more });
    if (has("caller sends late")) apps.loop.after(apps.below(8, path, 9), () => body.resume());
    else body.resume();
  }

  head(fields: Fields): void {
    const error = fields["grapevine-error"]?.split(";")[0];
    if (error !== undefined) this.fail(error);
    else if ("grpc-status" in fields) this.#failAsRecorded(`grpc-status ${fields["grpc-status"]}`);
    else if (!this.isOver) this.#observer.onHead({ status: Number(fields[":status"]) });
  }

  body(chunk: Uint8Array): void {
    if (!this.isOver) this.#observer.onBody(chunk);
  }

  end(trailers: RawHeaders): void {
    const { "grpc-status": status, ...others } = fieldsOf(trailers);
    if (status !== undefined && status !== "0") this.#failAsRecorded(`grpc-status ${status}`);
    if (this.isOver) return;
    this.isOver = true;
    const missing = this.#isGrpc && status === undefined ? ["grpc-status", "missing"] : [];
    this.#observer.onEnd([...Object.entries(others).flat(), ...missing]);
  }

  lost(why: "closed" | "reset" | "refused"): void {
    if (why !== "refused") this.#failAsRecorded(`connection ${why}`);
    else if (!this.isOver) this.#owner.sendAgain(this);
  }

  fail(error: string): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#observer.onError({ short: error });
  }

  #failAsRecorded(otherwise: string): void {
    this.fail(this.#owner.takeError(this.path) ?? otherwise);
  }

  #giveUp(error: string): void {
    if (this.isOver) return;
    this.fail(error);
    this.abort();
  }

  #fields(more: Fields): Fields {
    const { service, key, isIdempotent, workload } = this.question;
    const { body } = this.content;
    const isSized = typeof body === "number" && body > 0 && !(UNTIL_CLOSE in more);
    return {
      ":method": methodOf(isIdempotent, this.content),
      ":scheme": "http",
      ":authority": `${service}.mesh`,
      ":path": this.path,
      ...(isSized && { "content-length": String(body) }),
      ...(key !== undefined && { "grapevine-key": key }),
      ...(workload !== undefined && { "proxy-authorization": workload }),
      ...(this.#isGrpc && { "content-type": GRPC, te: "trailers", "grpc-timeout": "9S" }),
    };
  }
}
