/** The head of a final response, as it arrives from an agent. Peers are trusted no more than instances. */

import { SCRATCH } from "../bytes/arena.ts";
import { bad, head, MORE, REFUSED } from "../http/head.ts";
import { type ResponseHead, SWITCHING_PROTOCOLS } from "../http/message.ts";
import { parseResponse } from "../http/parse.ts";
import { NO_FIELDS } from "../http/syntax.ts";
import { grpcHeadFields } from "../http2/grpc.ts";
import type { Draft } from "../record.ts";
import { FLAG_UNSIZED } from "../stream/frames.ts";

/** Copies the head in a REPLY frame to SCRATCH. Returns the offset of the body, or REFUSED. */
export function parseReply(word: number, at: number, end: number, asksUpgrade: boolean): number {
  const next = parseResponse(at, end, SCRATCH);
  if (next === REFUSED) return REFUSED;
  if (next === MORE) return bad("an incomplete head");
  const { status, isChunked, length } = head;
  if (isChunked || ((word & FLAG_UNSIZED) !== 0 && length >= 0)) return bad("an ambiguous length");
  // After a 101, the peer would receive the client's next requests, whichever service they are for.
  if (status === SWITCHING_PROTOCOLS) return asksUpgrade ? next : bad("an unsolicited 101");
  return status < 200 ? bad(`${status} as its final status`) : next;
}

const parsed: Draft<ResponseHead> = { status: 0, reason: "", headers: NO_FIELDS, body: 0 };

/** What policies see of the head in SCRATCH, until the next call. Fields matter to them only in gRPC calls. */
export function parsedHead(): ResponseHead {
  parsed.status = head.status;
  parsed.headers = head.isGrpc ? grpcHeadFields() : NO_FIELDS;
  return parsed;
}
