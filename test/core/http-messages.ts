/**
 * Random HTTP/1.1 requests, a server whose response only depends on the request, and an independent
 * parser that shares no code with the data path.
 */
import { createHash } from "node:crypto";
import type { Random } from "../../core/seams.ts";
import type { SimSocket } from "../../sim/wire/socket.ts";

export interface Message {
  readonly line: string;
  readonly fields: readonly string[];
  readonly body: Buffer;
  readonly trailers: readonly string[];
}

/** Parses complete messages. `hasNoBody`: whether a response belongs to a HEAD request. */
export class MessageReader {
  #bytes: Buffer = Buffer.alloc(0);
  readonly #onMessage: (message: Message) => void;
  readonly #hasNoBody: () => boolean;

  constructor(onMessage: (message: Message) => void, hasNoBody: () => boolean = () => false) {
    this.#onMessage = onMessage;
    this.#hasNoBody = hasNoBody;
  }

  feed(piece: Buffer, isEnd = false): void {
    this.#bytes = Buffer.concat([this.#bytes, piece]);
    while (this.#bytes.length > 0 && this.#next(isEnd));
  }

  #next(isEnd: boolean): boolean {
    const bytes = this.#bytes;
    const headEnd = bytes.indexOf("\r\n\r\n") + 4;
    if (headEnd < 4) return false;
    const [line = "", ...fields] = bytes.toString("latin1", 0, headEnd - 4).split("\r\n");
    const value = (name: string) =>
      fields.find((field) => field.toLowerCase().startsWith(`${name}:`))?.slice(name.length + 1);
    const isResponse = line.startsWith("HTTP/");
    const length = value("content-length");
    const isBodiless = /^HTTP\/1.1 (?:1|204|304)/.test(line) || (isResponse && this.#hasNoBody());
    const found =
      isBodiless ||
      (!isResponse && length === undefined && value("transfer-encoding") === undefined)
        ? { body: Buffer.alloc(0), end: headEnd, trailers: [] }
        : value("transfer-encoding") !== undefined
          ? readChunks(bytes, headEnd)
          : readPlain(bytes, headEnd, length, isEnd);
    if (found === undefined) return false;
    this.#bytes = bytes.subarray(found.end);
    this.#onMessage({ line, fields, body: found.body, trailers: found.trailers });
    return true;
  }
}

function readPlain(bytes: Buffer, at: number, length: string | undefined, isEnd: boolean) {
  if (length === undefined && !isEnd) return undefined;
  const end = length === undefined ? bytes.length : at + Number(length);
  return end > bytes.length ? undefined : { body: bytes.subarray(at, end), end, trailers: [] };
}

function readChunks(bytes: Buffer, first: number) {
  const parts: Buffer[] = [];
  let at = first;
  for (;;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    if (lineEnd < 0) return undefined;
    const size = Number.parseInt(bytes.toString("latin1", at, lineEnd), 16);
    at = lineEnd + 2;
    if (size === 0) break;
    if (bytes.length < at + size + 2) return undefined;
    parts.push(bytes.subarray(at, at + size));
    at += size + 2;
  }
  const trailers: string[] = [];
  for (;;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    if (lineEnd < 0) return undefined;
    const line = bytes.toString("latin1", at, lineEnd);
    at = lineEnd + 2;
    if (line === "") return { body: Buffer.concat(parts), end: at, trailers };
    trailers.push(line);
  }
}

const PATTERN = Buffer.alloc(400_000, "The quick brown fox jumps over the lazy dog. ");
const LAST_CHUNK = "0\r\n";

export function bodyOf(size: number, seed: number): Buffer {
  return PATTERN.subarray(seed % 97, (seed % 97) + size);
}

function chunked(body: Buffer, step: number, trailers: string): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at < body.length; at += step) {
    const part = body.subarray(at, at + step);
    parts.push(Buffer.from(`${part.length.toString(16)}\r\n`), part, Buffer.from("\r\n"));
  }
  return Buffer.concat([...parts, Buffer.from(`${LAST_CHUNK}${trailers}\r\n`)]);
}

export interface RandomRequest {
  readonly bytes: Buffer;
  readonly isHead: boolean;
  /** The server closes the connection after its response. */
  readonly isLast: boolean;
}

const METHODS = ["GET", "GET", "GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS", "PATCH"];
const ANSWERS = ["sized", "sized", "sized", "chunked", "trailers", "none", "hints", "close"];

export function randomRequest(random: Random, host: string): RandomRequest {
  const pick = <Item>(items: readonly Item[]) => items[random.below(items.length)] as Item;
  const sizeOf = () => (random.below(50) === 0 ? random.below(300_000) : random.below(2_000));
  const method = pick(METHODS);
  const answer = pick(ANSWERS);
  const seed = random.below(1_000);
  const head = `${method} /${answer}/${sizeOf()}/${seed} HTTP/1.1\r\nHost: ${host}\r\nX-Seed: ${seed}\r\n`;
  const hasBody = method === "POST" || method === "PUT" || method === "PATCH";
  const body = bodyOf(hasBody ? sizeOf() : 0, seed);
  const framing = hasBody ? random.below(3) : 3;
  const rest = [
    () => Buffer.concat([Buffer.from(`Content-Length: ${body.length}\r\n\r\n`), body]),
    () => Buffer.concat([Buffer.from(CHUNKED), chunked(body, 1 + random.below(5_000), "")]),
    () => Buffer.concat([Buffer.from(CHUNKED), chunked(body, 5_000, `X-Sum: ${seed}\r\n`)]),
    () => Buffer.from("\r\n"),
  ][framing]?.();
  return {
    bytes: Buffer.concat([Buffer.from(head), rest ?? Buffer.alloc(0)]),
    isHead: method === "HEAD",
    isLast: answer === "close",
  };
}

const CHUNKED = "Transfer-Encoding: chunked\r\n\r\n";

/** Responds to all requests on a connection. */
export function serve(socket: SimSocket): void {
  const reader = new MessageReader((request) => {
    const { bytes, isLast } = answerTo(request);
    socket.write(bytes);
    if (isLast) socket.end();
  });
  socket.onData = (piece) => reader.feed(piece);
  socket.onEnd = () => socket.end();
}

/** The response describes the received request. */
export function answerTo({ line, body, trailers }: Message) {
  const [method, path = ""] = line.split(" ");
  const [, kind, size, seed] = path.split("/");
  const digest = createHash("sha1").update(body).digest("hex");
  const seen = `X-Seen: ${method} ${body.length} ${digest} ${trailers.join()}\r\n`;
  const answer = bodyOf(Number(size), Number(seed));
  const ok = `HTTP/1.1 200 Fine\r\n${seen}`;
  const isHead = method === "HEAD";
  const whole = (head: string, rest: Buffer) =>
    Buffer.concat([Buffer.from(head), isHead ? Buffer.alloc(0) : rest]);
  switch (kind) {
    case "chunked":
      return { bytes: whole(`${ok}${CHUNKED}`, chunked(answer, 900, "")), isLast: false };
    case "trailers":
      return {
        bytes: whole(`${ok}${CHUNKED}`, chunked(answer, 70_000, "X-End: 1\r\n")),
        isLast: false,
      };
    case "none":
      return { bytes: Buffer.from(`HTTP/1.1 204 Nothing\r\n${seen}\r\n`), isLast: false };
    case "close":
      return { bytes: whole(`${ok}Connection: close\r\n\r\n`, answer), isLast: true };
    default: {
      const hints = kind === "hints" ? "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" : "";
      const head = `${hints}${ok}Content-Length: ${answer.length}\r\n\r\n`;
      return { bytes: whole(head, answer), isLast: false };
    }
  }
}
