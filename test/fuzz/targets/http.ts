/**
 * HTTP/1.x from applications and instances. Oracles: nothing throws; splitting the input changes
 * nothing; bodies are no longer than the input. An accepted message, as forwarded by the agent, is
 * exactly one message with the same body, both for our parser and for Node's. Where both accept the
 * original bytes, both find the same messages with the same ends.
 */

import { memory, READ, readText, SCRATCH, SCRATCH_BYTES } from "../../../core/bytes/arena.ts";
import { BODY_CHUNKED, BodyReader } from "../../../core/http/body.ts";
import { head, REFUSED } from "../../../core/http/head.ts";
import type { RawHeaders } from "../../../core/http/message.ts";
import { answerByParser, type IncomingRequest, readByParser } from "../../core/http/parsed.ts";
import { readIndependently } from "../independent-parser.ts";
import { type FuzzTarget, holds, latin1, piecesOf, same } from "../target.ts";

interface ReadRequest {
  readonly request: IncomingRequest;
  readonly body: string;
  readonly trailers: RawHeaders | undefined;
}

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");

function readRequests(pieces: readonly Uint8Array[]) {
  const { requests, bodies, trailers, fault } = readByParser(pieces);
  holds("bodies belong to requests", bodies.length <= requests.length);
  return {
    requests: requests.map((request, at): ReadRequest => {
      return { request, body: bodies[at] ?? "", trailers: trailers[at] };
    }),
    fault,
  };
}

/** The request as forwarded to an instance. */
function rewritten({ request, body, trailers = [] }: ReadRequest): string {
  const { neutral } = request;
  if (request.body !== "chunked") return `${neutral}\r\n${body}`;
  const chunk = body === "" ? "" : `${body.length.toString(16)}\r\n${body}\r\n`;
  let end = "0\r\n";
  for (let at = 0; at < trailers.length; at += 2) end += `${trailers[at]}: ${trailers[at + 1]}\r\n`;
  return `${neutral}Transfer-Encoding: chunked\r\n\r\n${chunk}${end}\r\n`;
}

function checkRewritten(read: ReadRequest): void {
  // A CONNECT tunnel is not HTTP, and authorities with several hosts are refused earlier.
  if (read.trailers === undefined || read.request.method === "CONNECT") return;
  const bytes = latin1(rewritten(read));
  const again = readRequests([bytes]);
  same("read again: fault", again.fault, undefined);
  same("read again: count", again.requests.length, 1);
  same("read again: body", again.requests[0]?.body, read.body);
  same("read again: path", again.requests[0]?.request.path, read.request.path);
  const { messages, error } = readIndependently("request", bytes);
  if (error !== undefined) return;
  same("the other parser: count", messages.length, 1);
  same("the other parser: target", messages[0]?.target, read.request.path);
  same("the other parser: body", messages[0]?.body, read.body);
  if (read.request.upgrade === undefined)
    holds("and it is complete", messages[0]?.isComplete === true);
}

/** Bytes that both parsers accept must yield the same requests. */
function checkSideBySide(input: Uint8Array, requests: readonly ReadRequest[]): void {
  const { messages, error } = readIndependently("request", input);
  if (error !== undefined) return;
  for (const [at, { request, body, trailers }] of requests.entries()) {
    const other = messages[at];
    // The other parser stops after an upgrade or the last request on a connection.
    if (other === undefined || request.upgrade !== undefined || request.method === "CONNECT")
      return;
    if (trailers !== undefined && other.isComplete) same(`body ${at}`, body, other.body);
    if (!request.keepAlive) return;
  }
}

const REQUESTS = [
  "GET / HTTP/1.1\r\nHost: web.mesh\r\nX: y\r\n\r\n",
  "GET http://web.mesh:8080/a?b=c HTTP/1.1\r\nHost: other\r\nConnection: close, x\r\n\r\n",
  "POST /p HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello",
  "PUT /c HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nTE: trailers\r\n\r\n" +
    '3;x="y"\r\nabc\r\n0A\r\n0123456789\r\n0\r\nX-T: 1\r\n\r\n',
  "GET /ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
  "OPTIONS * HTTP/1.0\r\n\r\n",
  "CONNECT web.mesh:80 HTTP/1.1\r\nHost: web.mesh:80\r\n\r\n",
  "POST / HTTP/1.1\r\nHost: [::1]:80\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\nx" +
    "GET /2 HTTP/1.1\r\nHost: a\r\nGrapevine-Key: k\r\n\r\n",
];

const WORDS = [
  ...["\r\n", "\n", "\r", "\r\n\r\n", " ", "\t", "\x0b", "\0", ":", ";", ",", "0\r\n\r\n"],
  ...["Transfer-Encoding: chunked\r\n", "Transfer-Encoding: chunked, identity\r\n"],
  ...["Transfer-Encoding : chunked\r\n", "transfer-encoding:\tchunked\r\n"],
  ...["Content-Length: 0\r\n", "Content-Length: 4\r\n", "Content-Length: +5\r\n"],
  ...["Content-Length: 5\r\nContent-Length: 6\r\n", "content-length: 5, 5\r\n"],
  ...["Connection: content-length\r\n", "Connection: upgrade\r\n", "Upgrade: h2c\r\n"],
  ...["Host: b\r\n", "HTTP/1.0", "HTTP/1.1", "HTTP/2.0", "GET / ", "HEAD / ", " x\r\n", "\xff"],
  ...["5\r\nhello\r\n", "0x5", "ffffffffffffffff", "f;\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"],
];

export const HTTP_REQUEST: FuzzTarget = {
  name: "http-request",
  seeds: () => REQUESTS.map(latin1),
  words: WORDS,
  check: (input, cuts) => {
    const whole = readRequests([input]);
    same("in pieces", readRequests(piecesOf(input, cuts)), whole);
    const bytes = whole.requests.reduce((sum, { body }) => sum + body.length, 0);
    holds("no more body than bytes", bytes <= input.length);
    for (const request of whole.requests) checkRewritten(request);
    checkSideBySide(input, whole.requests);
  },
};

const RESPONSES = [
  "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nX: y\r\n\r\nhello",
  "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" +
    "3\r\nabc\r\n0\r\nX: y\r\n\r\n",
  "HTTP/1.0 200 OK\r\n\r\nuntil the end",
  "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n",
  "HTTP/1.1 204 \r\nKeep-Alive: timeout=5\r\n\r\n",
  "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nraw",
];

/** The first byte selects the request that the response belongs to. */
const ASKED = ["GET", "HEAD", "POST", "GET upgrade"] as const;

export const HTTP_RESPONSE: FuzzTarget = {
  name: "http-response",
  seeds: () => RESPONSES.flatMap((response) => [0, 1, 3].map((how) => latin1(`${how}${response}`))),
  words: [...WORDS, "HTTP/1.1 200 OK\r\n", "HTTP/1.1 101 X\r\n", "HTTP/1.1 999 \r\n"],
  check: (input, cuts) => {
    const asked = ASKED[(input[0] ?? 0) % ASKED.length] ?? "GET";
    const [method = "GET", upgrade] = asked.split(" ");
    const answer = input.subarray(1);
    const read = (pieces: readonly Uint8Array[]) => {
      const got = answerByParser(pieces, method, upgrade !== undefined);
      // How much is forwarded before a fault depends on the pieces.
      return got.fault === undefined ? got : { ...got, body: "", excess: "" };
    };
    const whole = read([answer]);
    same("in pieces", read(piecesOf(answer, cuts)), whole);
    const final = whole.heads.filter(({ status }) => status >= 200 || status === 101);
    holds("one answer at most", final.length <= 1);
    holds("no more than was received", whole.body.length + whole.excess.length <= answer.length);
    const [last] = final;
    if (last === undefined || whole.fault !== undefined) return;
    const { status, body } = last;
    const isBodiless = method === "HEAD" || status === 204 || status === 304;
    if (isBodiless) same("an answer without a body", whole.body, "");
    if (body !== "chunked" && whole.trailers !== undefined) {
      same("the announced length", whole.body.length, body);
    }
    const other = readIndependently("response", answer, method === "HEAD");
    const seen = other.messages.find((message) => message.status === status);
    const isEnded = whole.trailers !== undefined && seen?.isComplete === true;
    if (other.error === undefined && isEnded) same("the other parser", whole.body, seen?.body);
  },
};

/**
 * An independent implementation of RFC 9112 §7.1 on the whole input; undefined if it does not
 * match.
 */
function chunksByGrammar(input: string): { body: string; length: number } | undefined {
  const size = /([0-9A-Fa-f]{1,13})([ \t]*;[\t\x20-\x7e\x80-\xff]*)?\r\n/y;
  let at = 0;
  let body = "";
  for (;;) {
    size.lastIndex = at;
    const match = size.exec(input);
    if (match === null) return undefined;
    at = size.lastIndex;
    const length = Number.parseInt(match[1] ?? "", 16);
    if (length === 0) break;
    if (input.slice(at + length, at + length + 2) !== "\r\n") return undefined;
    body += input.slice(at, at + length);
    at += length + 2;
  }
  if (input.startsWith("\r\n", at)) return { body, length: at + 2 };
  const end = input.indexOf("\r\n\r\n", at);
  return end < 0 ? undefined : { body, length: end + 4 };
}

function readChunks(pieces: readonly Uint8Array[]) {
  const reader = new BodyReader();
  reader.begin(BODY_CHUNKED, 0);
  let body = "";
  let trailers = "";
  let length = 0;
  let fault: string | undefined;
  let rest = Buffer.alloc(0);
  for (const piece of pieces) {
    const whole = Buffer.concat([rest, piece]);
    memory.set(whole, READ);
    let at = READ;
    const end = READ + whole.length;
    while (!reader.isDone && fault === undefined) {
      const next = reader.take(at, end, SCRATCH, SCRATCH_BYTES);
      if (next === REFUSED) fault = head.message;
      if (next === REFUSED || next === at) break;
      if (reader.hasTrailers) trailers = readText(SCRATCH, reader.end);
      else body += readText(SCRATCH, reader.end);
      length += next - at;
      at = next;
    }
    rest = whole.subarray(at - READ);
  }
  const isDone = reader.isDone && fault === undefined;
  // How much is forwarded before a fault depends on the pieces.
  if (fault !== undefined) body = "";
  // Which of several faults is found first depends on the pieces, too.
  const isRefused = fault !== undefined;
  return { body, done: isDone, isRefused, trailers, length: isDone ? length : -1 };
}

export const CHUNKED: FuzzTarget = {
  name: "chunked",
  seeds: () =>
    [
      "0\r\n\r\n",
      "5\r\nhello\r\n0\r\n\r\n",
      'a;x="y";z\r\n0123456789\r\nF \t;\r\n0123456789abcde\r\n000\r\nX: y\r\n\r\nGET',
    ].map(latin1),
  words: WORDS,
  check: (input, cuts) => {
    const whole = readChunks([input]);
    same("in pieces", readChunks(piecesOf(input, cuts)), whole);
    holds("no more body than bytes", whole.body.length <= input.length);
    const grammar = chunksByGrammar(text(input));
    if (!whole.done) return;
    same("by the grammar", grammar?.body, whole.body);
    same("by the grammar: the end", grammar?.length, whole.length);
  },
};
