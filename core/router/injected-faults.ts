/**
 * Faults that operators inject on purpose. They strike single attempts where these leave the caller's
 * agent: retries, hedges and breakers deal with them as with real ones.
 */
import { memory, READ, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import type { Clock } from "../seams.ts";
import type { AcceptStream, Carrier } from "../stream/carrier.ts";
import { FLAG_END, FLAG_TUNNEL, REPLY } from "../stream/frames.ts";
import { DEAF, type Stream, type StreamEnd } from "../stream/stream.ts";
import type { Millis, ServiceKey } from "../types.ts";
import type { InstanceView } from "../view.ts";

export interface InjectedFault {
  /** For the attempt's record: "Fault shop/slow: 300 ms of delay". */
  readonly note: string;
  readonly delayMs: number;
  /** Takes the attempt instead of the instance; undefined if it only comes late. */
  readonly carrier: Carrier | undefined;
  /** It strikes only requests with certain headers. */
  readonly isSelective?: boolean;
}

/** Returns the names of the selective faults whose conditions a request meets. */
export type FaultsMatching = (header: (name: string) => string | undefined) => readonly string[];

/** What befalls an attempt at the instance, if anything does. `parent`: the service whose route chose it. */
export type FaultAt = (
  instance: InstanceView,
  parent?: ServiceKey,
  matching?: readonly string[],
) => InjectedFault | undefined;

/** Answers in place of the instance. TCP has no answers: the connection is reset. */
export function answerWith(status: number): AcceptStream {
  return (stream, word, at, end) => {
    if ((word & FLAG_TUNNEL) !== 0) {
      resetStream(stream, word, at, end);
      return;
    }
    stream.end = DEAF;
    const head = `HTTP/1.1 ${status} Injected\r\ncontent-length: 0\r\n\r\n`;
    stream.send(REPLY | FLAG_END, writeText(head, stream.frame()), 0);
  };
}

export const resetStream: AcceptStream = (stream) => {
  const why = "an injected fault closed the connection";
  stream.reset(new GrapevineError("upstream_reset", why));
};

/** Never answers. */
export const neverAnswer: AcceptStream = (stream) => {
  stream.end = DEAF;
};

interface HeldFrame {
  readonly word: number;
  readonly payload: Uint8Array;
}

/** Passes on what an instance answers, but only after a while: as if the instance were slow. */
export class DelayedEnd implements StreamEnd {
  readonly #end: StreamEnd;
  readonly #held: HeldFrame[] = [];
  #isLate = false;
  #error: GrapevineError | undefined;

  constructor(stream: Stream, clock: Clock, delayMs: number) {
    this.#end = stream.end;
    clock.at((clock.now() + delayMs) as Millis, () => this.#release(stream));
  }

  onFrame(stream: Stream, word: number, at: number, end: number): void {
    if (this.#isLate) this.#end.onFrame(stream, word, at, end);
    else this.#held.push({ word, payload: memory.slice(at, end) });
  }

  onRoom(stream: Stream): void {
    this.#end.onRoom(stream);
  }

  onLost(stream: Stream, error: GrapevineError): void {
    if (this.#isLate) this.#end.onLost(stream, error);
    else this.#error = error;
  }

  #release(stream: Stream): void {
    this.#isLate = true;
    for (const { word, payload } of this.#held) {
      // Given up meanwhile.
      if (stream.end !== this) return;
      memory.set(payload, READ);
      this.#end.onFrame(stream, word, READ, READ + payload.length);
    }
    if (this.#error !== undefined && stream.end === this) this.#end.onLost(stream, this.#error);
  }
}
