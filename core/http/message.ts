/** Heads of requests and responses as values, for routing, records and callers in this process. */

import type { Draft } from "../record.ts";
import { NO_FIELDS } from "./syntax.ts";

/** Names and values alternately (name, value, name, value, …), Latin-1, as received. */
export type RawHeaders = readonly string[];

export interface RequestHead {
  /** "tcp": raw bytes in both directions, without a head. */
  readonly kind: "http" | "tcp";
  readonly method: string;
  /** In origin form as sent by the application: path and query, or "*". */
  readonly path: string;
  /** The Host as sent by the application, including the port if present. */
  readonly authority: string;
  /** End-to-end fields only, including Host and Content-Length. */
  readonly headers: RawHeaders;
  /** Length in bytes; "chunked" if it is not known in advance; 0 without a body. */
  readonly body: number | "chunked";
  /** The protocol requested by Upgrade ("websocket"). After a 101, both bodies are raw bytes. */
  readonly upgrade: string | undefined;
  /** The client waits for a 100 before it sends the body; onInformational forwards it. */
  readonly expectContinue: boolean;
}

/** Returns a head whose fields are overwritten for each use. */
export function blankHead(): Draft<RequestHead> {
  return {
    kind: "http",
    method: "",
    path: "",
    authority: "",
    headers: NO_FIELDS,
    body: 0,
    upgrade: undefined,
    expectContinue: false,
  };
}

export interface ResponseHead {
  readonly status: number;
  readonly reason: string;
  readonly headers: RawHeaders;
  /** 0 without a body (HEAD, 204, 304); "chunked" if the length is not known in advance. */
  readonly body: number | "chunked";
}

/** After this status, both bodies are raw bytes whose directions end independently. */
export const SWITCHING_PROTOCOLS = 101;
