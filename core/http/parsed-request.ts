/** The request whose head was parsed last, in the form that the router and its records use. */

import { readInternedText, readText } from "../bytes/arena.ts";
import type { Draft } from "../record.ts";
import type { Authority } from "./authority.ts";
import { parseAuthority } from "./authority.ts";
import { readFields, section } from "./field-lines.ts";
import {
  head,
  METHOD_CONNECT,
  METHOD_DELETE,
  METHOD_GET,
  METHOD_HEAD,
  METHOD_OPTIONS,
  METHOD_POST,
  METHOD_PUT,
} from "./head.ts";
import type { RawHeaders } from "./message.ts";
import { blankHead, type RequestHead } from "./message.ts";
import type { HttpProblem } from "./syntax.ts";

/** The requested host, and the fields that identify the origin of a request. */
export interface Dialled {
  readonly place: Authority | undefined;
  /** Read from the neutral head on each access. */
  readonly fields: RawHeaders;
}

export interface ParsedRequest extends Dialled {
  /** Without header fields, which only the neutral head contains. */
  readonly request: RequestHead;
  /** From the grapevine-key header. */
  readonly key: string | undefined;
}

const METHODS: Readonly<Record<number, string>> = {
  [METHOD_GET]: "GET",
  [METHOD_HEAD]: "HEAD",
  [METHOD_OPTIONS]: "OPTIONS",
  [METHOD_PUT]: "PUT",
  [METHOD_DELETE]: "DELETE",
  [METHOD_POST]: "POST",
  [METHOD_CONNECT]: "CONNECT",
};
const VERSION_AND_END_BYTES = " HTTP/1.1\r\n".length;

function readMethod(from: number, end: number): string {
  const line = readText(from, end);
  return line.slice(0, line.indexOf(" "));
}

const request = blankHead();
const parsed: Draft<ParsedRequest> = {
  request,
  place: undefined,
  get fields() {
    return readFields(section.start, head.end);
  },
  key: undefined,
};

/** `neutral`: the offset of the neutral head. The result is valid until the next call. */
export function readParsedRequest(neutral: number): ParsedRequest | HttpProblem {
  const authority = readInternedText(head.authority, head.authorityEnd);
  const place = authority === "" ? undefined : parseAuthority(authority);
  const isConnect = head.method === METHOD_CONNECT;
  if (isConnect && place?.port === undefined) {
    return { code: "bad_request", message: "CONNECT needs HOST:PORT as its target" };
  }
  if (authority !== "" && place === undefined) {
    return { code: "bad_request", message: "a Host that is neither HOST nor HOST:PORT" };
  }
  const lineEnd = section.start - VERSION_AND_END_BYTES;
  const method = METHODS[head.method] ?? readMethod(neutral, lineEnd);
  request.method = method;
  request.path = isConnect ? "" : readInternedText(neutral + method.length + 1, lineEnd);
  request.authority = authority;
  request.body = head.isChunked ? "chunked" : Math.max(0, head.length);
  request.upgrade = head.upgrade === 0 ? undefined : readText(head.upgrade, head.upgradeEnd);
  request.expectContinue = head.expectsContinue;
  parsed.place = place;
  parsed.key = head.key === 0 ? undefined : readText(head.key, head.keyEnd);
  return parsed;
}
