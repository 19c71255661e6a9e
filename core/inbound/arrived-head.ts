/** Gives policies access to the heads of requests and connections that arrive at an instance. */

import { literal, readText, SCRATCH, writeLiteral } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";
import { GrapevineError } from "../errors.ts";
import { section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import { parseRequest } from "../http/parse.ts";
import { headField } from "../http/rewrite-head.ts";
import { FLAG_UNSIZED } from "../stream/frames.ts";
import type { ArrivedHead } from "./inbound-policy.ts";

const VERSION_AND_END_BYTES = " HTTP/1.1\r\n".length;

/** Reads the neutral head in SCRATCH, on every access. */
export const ARRIVED_REQUEST: ArrivedHead = {
  kind: "http",
  get method() {
    const line = requestLine();
    return line.slice(0, line.indexOf(" "));
  },
  get path() {
    const line = requestLine();
    return line.slice(line.indexOf(" ") + 1);
  },
  field: headField,
};

export const ARRIVED_CONNECTION: ArrivedHead = {
  kind: "tcp",
  method: "",
  path: "",
  field: () => undefined,
};

const callerLine = memoize((caller) => literal(`grapevine-caller: ${caller}\r\n`));

function requestLine(): string {
  return readText(SCRATCH, section.start - VERSION_AND_END_BYTES);
}

/**
 * Copies the neutral head at `at` to SCRATCH, and adds the caller unless it is "". Senders cannot
 * forge that field, because each hop removes it. Returns the offset after the head, or what is
 * wrong with it. Peers are not trusted: connections to instances are shared, and a head that two
 * readers frame differently would send responses to the wrong callers.
 */
export function readArrivedRequest(
  word: number,
  at: number,
  end: number,
  caller: string,
): number | GrapevineError {
  const next = parseRequest(at, end, SCRATCH, true);
  const isAmbiguous = head.isChunked || ((word & FLAG_UNSIZED) !== 0 && head.length >= 0);
  if (next >= 0 && !isAmbiguous) {
    if (caller !== "") head.end = writeLiteral(callerLine(caller), head.end);
    return next;
  }
  const why = next < 0 ? head.message : "its length is ambiguous";
  return new GrapevineError("bad_request", `the request cannot be passed to the instance: ${why}`);
}
