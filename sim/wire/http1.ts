/** HTTP/1.1 for simulated applications. It shares no code with the data path that it checks. */
import {
  type Fields,
  fieldsOf,
  ProtocolError,
  type Reader,
  readLines,
  type Sink,
  UNTIL_CLOSE,
} from "./message.ts";
import type { SimSocket } from "./socket.ts";

/** Writes one message, of any length. */
export function http1Writer(socket: SimSocket): Sink {
  let fields: Fields = {};
  const lines = (of: Fields) =>
    Object.entries(of).map(([name, value]) => (name[0] === ":" ? "" : `${name}: ${value}\r\n`));
  return {
    head(given) {
      fields = isFramed(given) ? given : { ...given, "transfer-encoding": "chunked" };
      const { ":method": method, ":path": path, ":authority": host, ":status": status } = given;
      const first = status
        ? `HTTP/1.1 ${status} OK`
        : `${method} ${path} HTTP/1.1\r\nHost: ${host}`;
      socket.write(`${first}\r\n${lines(fields).join("")}\r\n`);
    },
    body(chunk) {
      if (isChunked(fields)) socket.write(`${chunk.length.toString(16)}\r\n`);
      socket.write(chunk);
      if (isChunked(fields)) socket.write("\r\n");
    },
    end(trailers) {
      if (isChunked(fields)) socket.write(`0\r\n${lines(fieldsOf(trailers)).join("")}\r\n`);
      else if (UNTIL_CLOSE in fields) socket.end();
    },
  };
}

function isChunked(fields: Fields): boolean {
  return fields["transfer-encoding"] === "chunked";
}

function isFramed(fields: Fields): boolean {
  const isBodiless = fields[":method"] === "GET" || fields[":status"]?.[0] === "1";
  return isBodiless || "content-length" in fields || UNTIL_CLOSE in fields;
}

/** A parser that yields whenever it needs more input. */
type Parsing<Result = void> = Generator<void, Result>;

/** Reads the messages of a connection. */
export class Http1Parser {
  readonly #parsing: Parsing;
  #bytes: Buffer = Buffer.alloc(0);
  #untilClose: Reader | undefined;

  /** `next` returns the reader of the message that begins; undefined if it is only a head. */
  constructor(next: (fields: Fields) => Reader | undefined) {
    this.#parsing = this.#messages(next);
  }

  /** Throws a ProtocolError. */
  feed(piece: Buffer): void {
    this.#bytes = this.#bytes.length === 0 ? piece : Buffer.concat([this.#bytes, piece]);
    this.#parsing.next();
  }

  /** The peer has ended its direction. */
  finish(): void {
    this.#untilClose?.end([]);
  }

  *#messages(next: (fields: Fields) => Reader | undefined): Parsing {
    for (;;) {
      const fields = { ...firstLine(yield* this.#line()), ...fieldsOf(yield* this.#section()) };
      const reader = next(fields);
      if (reader === undefined) continue;
      reader.head(fields);
      const length = fields["content-length"];
      if (isChunked(fields)) {
        if (length !== undefined) throw new ProtocolError("a chunked body with a Content-Length");
        yield* this.#chunks(reader);
        continue;
      }
      // Behind an agent, that field is only passed on, and another one frames the body.
      if (length === undefined && UNTIL_CLOSE in fields) this.#untilClose = reader;
      yield* this.#pass(reader, this.#untilClose ? Number.POSITIVE_INFINITY : Number(length ?? 0));
      reader.end([]);
    }
  }

  *#chunks(reader: Reader): Parsing {
    for (let size = yield* this.#line(); size !== "0"; size = yield* this.#line()) {
      if (!/^[0-9a-f]+$/i.test(size)) throw new ProtocolError("a malformed chunk size");
      yield* this.#pass(reader, Number.parseInt(size, 16));
      if ((yield* this.#line()) !== "") throw new ProtocolError("a chunk that exceeds its size");
    }
    reader.end(yield* this.#section());
  }

  *#section(): Parsing<string[]> {
    const lines: string[] = [];
    for (let line = yield* this.#line(); line !== ""; line = yield* this.#line()) lines.push(line);
    return readLines(lines);
  }

  *#line(): Parsing<string> {
    while (!this.#bytes.includes("\r\n")) yield;
    const end = this.#bytes.indexOf("\r\n");
    const line = this.#bytes.toString("latin1", 0, end);
    this.#bytes = this.#bytes.subarray(end + 2);
    return line;
  }

  *#pass(reader: Reader, length: number): Parsing {
    for (let left = length; left > 0; ) {
      while (this.#bytes.length === 0) yield;
      const chunk = this.#bytes.subarray(0, Math.min(left, this.#bytes.length));
      this.#bytes = this.#bytes.subarray(chunk.length);
      left -= chunk.length;
      reader.body(chunk);
    }
  }
}

function firstLine(line: string): Fields {
  const [, status] = /^HTTP\/1\.1 (\d{3}) /.exec(line) ?? [];
  if (status !== undefined) return { ":status": status };
  const [, method, path = ""] = /^([A-Z]+) (\S+) HTTP\/1\.1$/.exec(line) ?? [];
  if (method !== undefined) return { ":method": method, ":path": path };
  throw new ProtocolError(`a malformed first line: ${JSON.stringify(line.slice(0, 40))}`);
}
