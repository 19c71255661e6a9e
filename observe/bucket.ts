/**
 * What an agent saw in two seconds, as the bytes in which it is both kept and sent to other agents. A
 * row for each flow: its number, a mask of the counters that are not 0, these counters, the number of
 * places of the latency sketch in use, and each place with its count. All are varints (LEB128).
 */
import { SKETCH_PLACES } from "./sketch.ts";

/** The counters of a row, in the order of the mask. */
export const COUNTER = {
  /** Requests that ended here, and how many of them failed. */
  requests: 0,
  errors: 1,
  /** Attempts that failed, and those of them that did not reach the instance's agent. */
  failures: 2,
  unreached: 3,
  /** Requests refused for who asks, or because a limit is reached, or not retried for want of budget. */
  refused: 4,
  limited: 5,
  unretried: 6,
  /** Requests that the service answered with 4xx, or with a gRPC code that blames the caller. */
  rejected: 7,
} as const;
export const COUNTERS = 8;
/** A row before it is written: the counters, then the sketch. */
export const ROW_WIDTH = COUNTERS + SKETCH_PLACES;

const VARINT_BYTES_MAX = 5;
const ROW_BYTES_MAX = (ROW_WIDTH + SKETCH_PLACES + 3) * VARINT_BYTES_MAX;

export class BucketWriter {
  #bytes = new Uint8Array(4 * ROW_BYTES_MAX);
  #end = 0;

  add(flow: number, row: Uint32Array): void {
    if (this.#end + ROW_BYTES_MAX > this.#bytes.length) this.#grow();
    this.#put(flow);
    let mask = 0;
    for (let at = 0; at < COUNTERS; at += 1) if (row[at] !== 0) mask |= 1 << at;
    this.#put(mask);
    for (let at = 0; at < COUNTERS; at += 1) if (row[at] !== 0) this.#put(row[at] as number);
    let places = 0;
    for (let at = COUNTERS; at < ROW_WIDTH; at += 1) if (row[at] !== 0) places += 1;
    this.#put(places);
    for (let at = COUNTERS; at < ROW_WIDTH; at += 1) {
      if (row[at] === 0) continue;
      this.#put(at - COUNTERS);
      this.#put(row[at] as number);
    }
  }

  /** The rows added since the last call. */
  finish(): Uint8Array {
    const bytes = this.#bytes.slice(0, this.#end);
    this.#end = 0;
    return bytes;
  }

  #put(value: number): void {
    let left = value;
    while (left > 127) {
      this.#bytes[this.#end++] = (left & 127) | 128;
      left >>>= 7;
    }
    this.#bytes[this.#end++] = left;
  }

  #grow(): void {
    const grown = new Uint8Array(this.#bytes.length * 2);
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

/** Reads rows one by one into the same fields. The bytes come from other agents and may be malformed. */
export class BucketReader {
  flow = 0;
  readonly counters = new Float64Array(COUNTERS);
  /** The first `placesLength` entries are valid. */
  placesLength = 0;
  readonly places = new Uint8Array(SKETCH_PLACES);
  readonly counts = new Float64Array(SKETCH_PLACES);
  #bytes: Uint8Array = new Uint8Array();
  #at = 0;
  #end = 0;

  /** Reads the rows from `start` to before `end`. */
  open(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  /** False at the end, and where the bytes are malformed. */
  next(): boolean {
    if (this.#at >= this.#end) return false;
    this.flow = this.#take();
    const mask = this.#take();
    for (let at = 0; at < COUNTERS; at += 1) {
      this.counters[at] = (mask & (1 << at)) === 0 ? 0 : this.#take();
    }
    // Newer agents count more.
    for (let left = mask >>> COUNTERS; left > 0; left >>>= 1) if ((left & 1) === 1) this.#take();
    this.placesLength = this.#take();
    if (!(this.placesLength <= SKETCH_PLACES)) return this.#stop();
    for (let at = 0; at < this.placesLength; at += 1) {
      const place = this.#take();
      if (!(place < SKETCH_PLACES)) return this.#stop();
      this.places[at] = place;
      this.counts[at] = this.#take();
    }
    return this.#at <= this.#end ? true : this.#stop();
  }

  #stop(): false {
    this.#at = this.#end;
    return false;
  }

  /** Beyond the end it moves on, which `next` notices. */
  #take(): number {
    let value = 0;
    let factor = 1;
    for (let taken = 0; taken < VARINT_BYTES_MAX; taken += 1) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
      factor *= 128;
    }
    return value;
  }
}
