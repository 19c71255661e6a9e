/**
 * Writes the access log to a file or to standard output. Lines wait in a bounded buffer, and beyond it
 * they are dropped and counted: a slow disk or reader never delays a request.
 */
import { close, constants, fstatSync, openSync, write } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";
import { GrapevineError } from "../../core/errors.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { AccessLines } from "./access-line.ts";

const STANDARD_OUTPUT = "stdout";
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
/** Lines are collected for this long, or up to this size, because each write costs a system call. */
const BATCH_MS = 100;
const BATCH_CHARS = 32 * 1024;
const CLOSE_TIMEOUT_MS = 1_000;
const LINE_FEED = 10;

/** Writes one piece at a time, and tells how many bytes it has taken. */
export interface Output {
  write(bytes: Buffer, done: (error: Error | null | undefined, written: number) => void): void;
  close(): void;
}

export interface AccessFileListener {
  onDropped(lines: number, why: string): void;
}

export class AccessFile {
  readonly #lines = new AccessLines();
  readonly #listener: AccessFileListener;
  #output: Output;
  #text = "";
  #queue: Buffer[] = [];
  #pendingBytes = 0;
  /** The output to which a write is under way. */
  #writingTo: Output | undefined;
  /** A failed write has left half a line, which the next one must not continue. */
  #isTorn = false;
  #timer: NodeJS.Timeout | undefined;
  #onIdle: (() => void) | undefined;

  constructor(output: Output, listener: AccessFileListener) {
    this.#output = output;
    this.#listener = listener;
  }

  add(record: DecisionRecord): void {
    // Only some actor calls have a record, and a log with gaps would mislead.
    if (record.kind === "actor") return;
    this.#text += this.#lines.format(record);
    if (this.#text.length >= BATCH_CHARS) this.#flush();
    else this.#timer ??= setTimeout(() => this.#onTimer(), BATCH_MS).unref();
  }

  /** Goes on in another file, as after a rotation. */
  replace(output: Output): void {
    const former = this.#output;
    this.#output = output;
    if (this.#writingTo !== former) former.close();
  }

  /** Resolves once everything is written, or after a second. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#flush();
    if (this.#writingTo !== undefined) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, CLOSE_TIMEOUT_MS);
      this.#onIdle = resolve;
      await promise;
      clearTimeout(timer);
    }
    for (const bytes of this.#queue.splice(0)) this.#drop(bytes, "the agent has stopped");
    this.replace({ write: (_bytes, done) => done(new Error("it is closed"), 0), close() {} });
  }

  #onTimer(): void {
    this.#timer = undefined;
    this.#flush();
  }

  #flush(): void {
    if (this.#text === "") return;
    const bytes = Buffer.from(this.#text);
    this.#text = "";
    if (this.#pendingBytes + bytes.length > PENDING_BYTES_MAX) {
      this.#drop(bytes, "it is written too slowly");
      return;
    }
    this.#pendingBytes += bytes.length;
    this.#queue.push(bytes);
    if (this.#writingTo === undefined) this.#writeQueue();
  }

  #writeQueue(): void {
    const output = this.#output;
    const lines =
      this.#queue.length === 1 ? (this.#queue[0] as Buffer) : Buffer.concat(this.#queue);
    const bytes = this.#isTorn ? Buffer.concat([Buffer.of(LINE_FEED), lines]) : lines;
    this.#queue = [];
    this.#writingTo = output;
    const writeFrom = (at: number) =>
      output.write(bytes.subarray(at), (error, written) => {
        const end = error ? at : at + written;
        if (!error && end < bytes.length) return writeFrom(end);
        if (end > 0) this.#isTorn = bytes[end - 1] !== LINE_FEED;
        if (error)
          this.#drop(bytes.subarray(Math.max(end, bytes.length - lines.length)), error.message);
        this.#pendingBytes -= lines.length;
        this.#writingTo = undefined;
        if (output !== this.#output) output.close();
        if (this.#queue.length > 0) this.#writeQueue();
        else this.#onIdle?.();
      });
    writeFrom(0);
  }

  #drop(bytes: Buffer, why: string): void {
    let lines = 0;
    for (let at = bytes.indexOf(LINE_FEED); at >= 0; at = bytes.indexOf(LINE_FEED, at + 1))
      lines += 1;
    this.#listener.onDropped(lines, why);
  }
}

/** `place`: a path, or STANDARD_OUTPUT. Throws `config_invalid`. */
export function openOutput(place: string): Output {
  if (place === STANDARD_OUTPUT) {
    return isPipe(1) ? streamOutput(process.stdout, () => {}) : fileOutput(1, () => {});
  }
  const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK } = constants;
  let descriptor: number;
  try {
    // Opening a named pipe without a reader would wait forever.
    descriptor = openSync(place, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, 0o640);
  } catch (cause) {
    const what = `--access-log: cannot open ${place} (${(cause as NodeJS.ErrnoException).code})`;
    const remedy = "choose a file in a directory that the agent may write to, or stdout";
    throw new GrapevineError("config_invalid", `${what}; ${remedy}`, { cause });
  }
  if (!isPipe(descriptor)) return fileOutput(descriptor, () => close(descriptor, () => {}));
  const socket = new Socket({ fd: descriptor, readable: false, writable: true }).unref();
  return streamOutput(socket, () => socket.destroy());
}

function isPipe(descriptor: number): boolean {
  const kind = fstatSync(descriptor);
  return kind.isFIFO() || kind.isSocket();
}

function fileOutput(descriptor: number, onClose: () => void): Output {
  return { write: (bytes, done) => write(descriptor, bytes, done), close: onClose };
}

/** A write to a full pipe would hold a thread of the pool, and keep the process from exiting. */
function streamOutput(stream: Writable, onClose: () => void): Output {
  const ignore = () => {};
  stream.on("error", ignore);
  return {
    write: (bytes, done) => void stream.write(bytes, (error) => done(error, bytes.length)),
    close: () => {
      stream.off("error", ignore);
      onClose();
    },
  };
}
