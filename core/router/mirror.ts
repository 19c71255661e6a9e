/**
 * Sends copies of a request to other services. Their responses are discarded, and a copy that falls too
 * far behind the request is canceled.
 */
import { memory, SCRATCH } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { BodyReader } from "../http/body.ts";
import { head, REFUSED } from "../http/head.ts";
import { MIRROR_BYTES_MAX } from "../limits.ts";
import type { Caller } from "./caller.ts";
import type { MeshDestination, OutboundRequest } from "./front.ts";
import type { Request } from "./request.ts";
import type { Requests } from "./requests.ts";
import type { Backend } from "./routing.ts";

export class Mirror implements Caller {
  readonly #body = new BodyReader();
  readonly #request: Request;
  /** Parts of the body for which there is no room yet. */
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** Trailer fields, possibly none, of a body that ended while parts of it were waiting. */
  #trailers: Uint8Array | undefined;
  /** Nothing follows what is waiting. */
  #isEnding = false;

  /** The neutral head is in SCRATCH; the beginning of the body lies between `at` and `end`. */
  constructor(
    owner: Requests,
    front: OutboundRequest,
    to: Backend & Pick<MeshDestination, "parent" | "gateway">,
    bodyKind: number,
    at: number,
    end: number,
  ) {
    this.#body.begin(bodyKind, Math.max(0, head.length));
    const destination = { kind: "mesh", instance: undefined, ...to } as const;
    const copy = {
      ...front,
      destination,
      listener: "mirror",
      isMirror: true,
      connection: undefined,
    };
    this.#request = owner.create(copy, this.#body, this);
    this.#request.begin(at, end);
  }

  sendBody(at: number, end: number): void {
    if (this.#body.isDone || this.#isEnding) return;
    const next = this.#waiting.length === 0 ? this.#request.sendBody(at, end) : at;
    if (next === end) return;
    this.#waitingBytes += end - next;
    if (next === REFUSED || this.#waitingBytes > MIRROR_BYTES_MAX) {
      this.#giveUp("the mirror is too slow");
    } else this.#waiting.push(memory.slice(next, end));
  }

  endBody(at: number, end: number): void {
    if (this.#waiting.length === 0) this.#request.endBody(at, end);
    else this.#trailers = memory.slice(at, end);
  }

  /** The request is complete. */
  end(): void {
    this.#isEnding = true;
    if (this.#waiting.length === 0) this.#finish();
  }

  onInform(): void {}

  onReply(_word: number, at: number, end: number): void {
    this.#request.take(end - at, true);
  }

  onBody(_word: number, at: number, end: number): void {
    this.#request.take(end - at, true);
  }

  onFail(): void {}

  onRoom(): void {
    for (let part = this.#waiting[0]; part !== undefined; part = this.#waiting[0]) {
      memory.set(part, SCRATCH);
      const sent = this.#request.sendBody(SCRATCH, SCRATCH + part.length) - SCRATCH;
      this.#waitingBytes -= sent;
      if (sent < part.length) {
        this.#waiting[0] = part.subarray(sent);
        return;
      }
      this.#waiting.shift();
    }
    if (this.#trailers !== undefined) {
      memory.set(this.#trailers, SCRATCH);
      this.#request.endBody(SCRATCH, SCRATCH + this.#trailers.length);
      this.#trailers = undefined;
    }
    if (this.#isEnding) this.#finish();
  }

  #finish(): void {
    if (!this.#body.isDone) this.#giveUp("the mirrored request was not finished");
  }

  #giveUp(why: string): void {
    this.#isEnding = true;
    this.#waiting.length = 0;
    this.#request.cancel(new GrapevineError("canceled", why));
  }
}
