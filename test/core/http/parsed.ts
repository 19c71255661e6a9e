/** Reads messages as the data path does: with the functions that judge heads in the arena. */
import { memory, READ, readText, SCRATCH, SCRATCH_BYTES } from "../../../core/bytes/arena.ts";
import {
  answerBodyKind,
  INFORMATIONAL_MAX,
  keepAliveMs,
} from "../../../core/http/answer-framing.ts";
import type { Authority } from "../../../core/http/authority.ts";
import {
  BODY_CHUNKED,
  BODY_SIZED,
  BODY_TUNNEL,
  BODY_UNTIL_CLOSE,
  BodyReader,
} from "../../../core/http/body.ts";
import { readFields, section } from "../../../core/http/field-lines.ts";
import { head, MORE, REFUSED } from "../../../core/http/head.ts";
import type { RawHeaders, ResponseHead } from "../../../core/http/message.ts";
import { parseRequest } from "../../../core/http/parse.ts";
import { readParsedRequest } from "../../../core/http/parsed-request.ts";
import { parseServerResponse } from "../../../core/http/repair.ts";
import type { HttpProblem } from "../../../core/http/syntax.ts";

/** A request as described by its head. */
export interface IncomingRequest {
  readonly version: "1.0" | "1.1";
  readonly method: string;
  readonly form: "origin" | "absolute" | "authority" | "asterisk";
  readonly path: string;
  readonly authority: string;
  readonly place: Authority | undefined;
  readonly fields: RawHeaders;
  readonly body: number | "chunked";
  readonly upgrade: string | undefined;
  readonly expectContinue: boolean;
  readonly keepAlive: boolean;
  readonly key: string | undefined;
  /** The head that crosses the mesh. */
  readonly neutral: string;
}

/** Reads one head. */
export function readRequest(text: string): IncomingRequest | HttpProblem {
  const bytes = Uint8Array.from(text, (character) => character.charCodeAt(0));
  const { requests, fault } = readByParser([bytes]);
  return requests[0] ?? { code: (fault ?? "bad_request") as HttpProblem["code"], message: "" };
}

export interface Read {
  requests: IncomingRequest[];
  bodies: string[];
  trailers: RawHeaders[];
  fault: string | undefined;
  left: string;
}

/** Feeds `take` like a connection: unused input is delivered again with the next piece. */
function feed(pieces: readonly Uint8Array[], take: (at: number, end: number) => number): Buffer {
  let rest: Buffer = Buffer.alloc(0);
  for (const piece of pieces) {
    const whole = Buffer.concat([rest, piece]);
    memory.set(whole, READ);
    const end = READ + whole.length;
    let at = READ;
    for (let next = take(at, end); next > at; next = at < end ? take(at, end) : at) at = next;
    rest = whole.subarray(at - READ);
  }
  return rest;
}

export function readByParser(pieces: readonly Uint8Array[]): Read {
  const result: Read = { requests: [], bodies: [], trailers: [], fault: undefined, left: "" };
  const body = new BodyReader();
  let text = "";
  let trailers: RawHeaders = [];
  let isInBody = false;
  const finish = () => {
    isInBody = false;
    result.bodies.push(text);
    result.trailers.push(trailers);
  };
  const rest = feed(pieces, (at, end) => {
    if (result.fault !== undefined) return at;
    if (!isInBody) {
      const next = parseRequest(at, end, SCRATCH);
      if (next === MORE) return at;
      const judged = next === REFUSED ? head : readParsedRequest(SCRATCH);
      if ("code" in judged) {
        result.fault = judged.code;
        return at;
      }
      result.requests.push(incoming(judged));
      text = "";
      trailers = [];
      isInBody = true;
      body.begin(head.isChunked ? BODY_CHUNKED : BODY_SIZED, Math.max(0, head.length));
      if (body.isDone) finish();
      return next;
    }
    const next = body.take(at, end, SCRATCH, SCRATCH_BYTES);
    if (next === REFUSED) {
      result.fault = head.code;
      return at;
    }
    if (body.hasTrailers) trailers = readFields(SCRATCH, body.end);
    else text += readText(SCRATCH, body.end);
    if (body.isDone) finish();
    return next;
  });
  if (!isInBody && result.fault === undefined && rest.length > 0) result.left = "head";
  return result;
}

function incoming(
  judged: Exclude<ReturnType<typeof readParsedRequest>, { code: string }>,
): IncomingRequest {
  const { request, place, key } = judged;
  const first = memory[head.target];
  const form = first === 47 ? "origin" : first === 42 ? "asterisk" : "absolute";
  const { method, path, authority, body, upgrade, expectContinue } = request;
  return {
    version: head.isOld ? "1.0" : "1.1",
    method,
    form: method === "CONNECT" ? "authority" : form,
    path,
    authority,
    place,
    fields: readFields(section.start, head.end),
    body,
    upgrade,
    expectContinue,
    keepAlive: head.isKeptAlive,
    key,
    neutral: readText(SCRATCH, head.end),
  };
}

/** Reads a response like the connection to an instance. */
export function answerByParser(pieces: readonly Uint8Array[], method = "GET", mayUpgrade = false) {
  const got = {
    heads: [] as ResponseHead[],
    body: "",
    trailers: undefined as RawHeaders | undefined,
    fault: undefined as string | undefined,
    keepAlive: false,
    keepAliveMs: undefined as number | undefined,
    isTunnel: false,
    finished: false,
  };
  const body = new BodyReader(true);
  let hasHead = false;
  const rest = feed(pieces, (at, end) => {
    if (got.fault !== undefined || got.trailers !== undefined || got.isTunnel) return at;
    if (hasHead) return takeBody(body, got, at, end);
    const next = parseServerResponse(at, end, SCRATCH);
    if (next === MORE) return at;
    const isUnasked = next !== REFUSED && head.status === 101 && !mayUpgrade;
    if (next === REFUSED || isUnasked) {
      got.fault = isUnasked ? "an unsolicited 101" : head.message;
      return at;
    }
    const kind = answerBodyKind(method === "HEAD");
    got.heads.push(answerHead(kind));
    if (got.heads.length > INFORMATIONAL_MAX)
      got.fault = `more than ${INFORMATIONAL_MAX} 1xx answers`;
    if (head.status < 200 && head.status !== 101) return next;
    hasHead = true;
    got.keepAlive = head.isKeptAlive && kind !== BODY_UNTIL_CLOSE;
    got.keepAliveMs = keepAliveMs();
    got.isTunnel = kind === BODY_TUNNEL;
    body.begin(kind, head.length);
    if (body.isDone) got.trailers = [];
    return next;
  });
  if (hasHead && body.kind === BODY_UNTIL_CLOSE) got.finished = true;
  if (got.finished) got.trailers = [];
  return { ...got, excess: rest.toString("latin1") };
}

function takeBody(
  body: BodyReader,
  got: { body: string; trailers: RawHeaders | undefined; fault: string | undefined },
  at: number,
  end: number,
): number {
  const next = body.take(at, end, SCRATCH, SCRATCH_BYTES);
  if (next === REFUSED) {
    got.fault = head.message;
    return at;
  }
  if (body.hasTrailers) got.trailers = readFields(SCRATCH, body.end);
  else got.body += readText(SCRATCH, body.end);
  if (body.isDone) got.trailers ??= [];
  return next;
}

function answerHead(kind: number): ResponseHead {
  const line = readText(SCRATCH, section.start - 2);
  const length = kind === BODY_SIZED ? head.length : 0;
  const isUnsized = kind === BODY_CHUNKED || kind === BODY_UNTIL_CLOSE || kind === BODY_TUNNEL;
  return {
    status: head.status,
    reason: line.slice("HTTP/1.1 200 ".length),
    headers: readFields(section.start, head.end),
    body: isUnsized ? "chunked" : length,
  };
}
