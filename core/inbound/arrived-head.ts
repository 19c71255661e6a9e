/** Gives policies access to the heads of requests and connections that arrive at an instance. */

import { literal, readText, SCRATCH, writeLiteral, writeText } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";
import { GrapevineError } from "../errors.ts";
import { readFields, section } from "../http/field-lines.ts";
import { bad, head } from "../http/head.ts";
import { parseRequest } from "../http/parse.ts";
import { headField, writeFields } from "../http/rewrite-head.ts";
import { asciiTarget } from "../http/syntax.ts";
import { ADDED_HEAD_BYTES_MAX, HEAD_BYTES_MAX } from "../limits.ts";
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
    // No rule must be bypassed with the other spelling.
    return asciiTarget(line.slice(line.indexOf(" ") + 1));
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

const LOOPBACK = String.raw`(?:(?:::ffff:)?127(?:\.\d+){3}|::1)`;
const LISTED_LOOPBACK = new RegExp(
  String.raw`(?<=^|[\s,])(?:${LOOPBACK}|\[${LOOPBACK}\])(?:(?<!:1):\d+)?(?=$|[\s,])`,
  "gi",
);
const FOR_LOOPBACK = new RegExp(
  String.raw`(?<=(?:^|[\s,;])for=)"?\[?${LOOPBACK}\]?(?:(?<!:1):\d+)?"?(?=$|[\s,;])`,
  "gi",
);

/**
 * Puts the address of another host in the place of its loopback addresses, which an instance would
 * take for its own host. Returns false if the head would become too long.
 */
function namePeer(address: string): boolean {
  if (!section.hasForwardedFor) head.end = writeText(`x-forwarded-for: ${address}\r\n`, head.end);
  if (!section.hasLoopback) return true;
  const node = address.includes(":") ? `"[${address}]"` : address;
  const fields = readFields(section.start, head.end);
  let bytes = section.start - SCRATCH;
  for (let at = 0; at < fields.length; at += 2) {
    const name = (fields[at] as string).toLowerCase();
    let value = fields[at + 1] as string;
    if (name === "forwarded") value = value.replace(FOR_LOOPBACK, node);
    else if (name === "x-forwarded-for" || name === "x-real-ip") {
      value = value.replace(LISTED_LOOPBACK, address);
    }
    fields[at + 1] = value;
    bytes += name.length + value.length + ": \r\n".length;
  }
  if (bytes > HEAD_BYTES_MAX + ADDED_HEAD_BYTES_MAX) return false;
  writeFields(fields);
  return true;
}

function requestLine(): string {
  return readText(SCRATCH, section.start - VERSION_AND_END_BYTES);
}

/**
 * Copies the neutral head at `at` to SCRATCH, and adds the caller unless it is "". Senders cannot
 * forge that field, because each hop removes it. Returns the offset after the head, or what is
 * wrong with it. Peers are not trusted: connections to instances are shared, and a head that two
 * readers frame differently would send responses to the wrong callers. `peerAddress`: of the
 * sending agent, if it is on another host.
 */
export function readArrivedRequest(
  word: number,
  at: number,
  end: number,
  caller: string,
  peerAddress = "",
): number | GrapevineError {
  section.peerAddress = peerAddress;
  let next = parseRequest(at, end, SCRATCH, true);
  section.peerAddress = "";
  if (next >= 0 && peerAddress !== "" && !namePeer(peerAddress)) {
    next = bad("its forwarding fields are too long");
  }
  const isAmbiguous = head.isChunked || ((word & FLAG_UNSIZED) !== 0 && head.length >= 0);
  if (next >= 0 && !isAmbiguous) {
    if (caller !== "") head.end = writeLiteral(callerLine(caller), head.end);
    return next;
  }
  const why = next < 0 ? head.message : "its length is ambiguous";
  return new GrapevineError("bad_request", `the request cannot be passed to the instance: ${why}`);
}
