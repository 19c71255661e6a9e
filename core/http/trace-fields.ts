/**
 * Makes a request part of a trace. It joins the trace in its traceparent or B3 fields, or begins a new one.
 * An agent that exports spans puts the request's own span into these fields, so that the next hop becomes its
 * child even if the application in between only copies them. Other agents leave the client's fields alone:
 * a parent that is never exported would tear the trace apart.
 */
import { endLine, literal, readText, writeLiteral, writeText } from "../bytes/arena.ts";
import type { Random } from "../seams.ts";
import {
  isTraceparent,
  isWithinShare,
  type Propagation,
  TRACEPARENT_BYTES,
  writeTraceparent,
} from "../trace.ts";
import { type B3Context, b3MultiEdits, b3SingleEdit, readB3Multi, readB3Single } from "./b3.ts";
import { head } from "./head.ts";
import type { HeaderEdit } from "./header-edits.ts";
import { offsetOfField, rewriteRequest } from "./rewrite-head.ts";

export interface TraceOptions {
  readonly random: Random;
  /** From 0 to 1. */
  readonly sampledShare: number;
  readonly propagation?: Propagation | undefined;
}

const TRACEPARENT = literal("traceparent: ");
/** Where the parts of a traceparent begin. */
const TRACE_AT = 3;
const SPAN_AT = 36;
const FLAGS_AT = 53;
const TRACE_DIGITS = 32;
const PASSIVE: Propagation = {
  isExporting: false,
  overridesParent: false,
  addsB3Single: false,
  addsB3Multi: false,
};

/**
 * Updates the neutral head in SCRATCH. Returns the traceparent for the request's record: it names the parent
 * of the request's span, or that span itself if the trace begins here.
 */
export function joinTrace(requestId: string, options: TraceOptions): string {
  const { random, sampledShare, propagation = PASSIVE } = options;
  if (head.hasB3 || propagation.addsB3Single || propagation.addsB3Multi) {
    return joinWithB3(requestId, options, propagation);
  }
  if (head.traceparent === 0) return beginTrace(requestId, random, sampledShare);
  return followTraceparent(requestId, sampledShare, propagation);
}

function beginTrace(requestId: string, random: Random, sampledShare: number): string {
  const at = writeLiteral(TRACEPARENT, head.end);
  const end = writeTraceparent(requestId, random, sampledShare, at);
  head.end = endLine(end);
  return readText(at, end);
}

function followTraceparent(
  requestId: string,
  sampledShare: number,
  { isExporting, overridesParent }: Propagation,
): string {
  const sent = readText(head.traceparent, head.traceparent + TRACEPARENT_BYTES);
  if (!isExporting) return sent;
  const joined = overridesParent ? resampled(sent, sampledShare) : sent;
  const at = offsetOfField("traceparent");
  // A route may have removed or replaced the field.
  if (at !== 0 && isTraceparent(at, head.end)) {
    writeText(requestId, at + SPAN_AT);
    if (joined !== sent) writeText(joined.slice(FLAGS_AT), at + FLAGS_AT);
  }
  return joined;
}

function resampled(traceparent: string, sampledShare: number): string {
  const bit = Number(isWithinShare(traceIdIn(traceparent), sampledShare));
  const flags = (flagsIn(traceparent) & ~1) | bit;
  return traceparent.slice(0, FLAGS_AT) + flags.toString(16).padStart(2, "0");
}

/** A traceparent takes precedence over b3, and b3 over the X-B3-* fields. */
function joinWithB3(requestId: string, options: TraceOptions, propagation: Propagation): string {
  const single = head.hasB3 ? readB3Single() : undefined;
  const multi = head.hasB3 ? readB3Multi() : undefined;
  const joined =
    head.traceparent === 0
      ? followB3(requestId, single ?? multi, options, propagation)
      : followTraceparent(requestId, options.sampledShare, propagation);
  const traceId = traceIdIn(joined);
  const parentId = joined.slice(SPAN_AT, FLAGS_AT - 1);
  const spanId = propagation.isExporting ? requestId : parentId;
  const isSampled = (flagsIn(joined) & 1) === 1;
  const isWritten = (sent: B3Context | undefined, isAdded: boolean) => {
    if (sent === undefined) return isAdded;
    // Fields of another trace belong to the application alone.
    const isOurs = sent.traceId === "" || padded(sent.traceId) === traceId;
    return isOurs && (propagation.isExporting || (isAdded && sent.traceId === ""));
  };
  const contextFor = (sent: B3Context | undefined): B3Context => ({
    traceId: sent?.traceId || traceId,
    spanId,
    sampling: isSampled ? (sent?.sampling === "d" ? "d" : "1") : "0",
  });
  const parent = parentId === spanId ? "" : parentId;
  const edits: HeaderEdit[] = [];
  if (isWritten(single, propagation.addsB3Single)) {
    edits.push(b3SingleEdit(contextFor(single), parent));
  }
  if (isWritten(multi, propagation.addsB3Multi)) {
    edits.push(...b3MultiEdits(contextFor(multi), parent));
  }
  rewriteRequest(undefined, undefined, edits);
  return joined;
}

/** Adds the traceparent that the request lacks. */
function followB3(
  requestId: string,
  sent: B3Context | undefined,
  { random, sampledShare }: TraceOptions,
  { isExporting, overridesParent }: Propagation,
): string {
  const sampling = isExporting && overridesParent ? "" : (sent?.sampling ?? "");
  const share = sampling === "" ? sampledShare : Number(sampling !== "0");
  if (sent === undefined || sent.traceId === "") return beginTrace(requestId, random, share);
  const traceId = padded(sent.traceId);
  const flags = isWithinShare(traceId, share) ? "01" : "00";
  const spanId = isExporting ? requestId : sent.spanId;
  head.end = writeText(`traceparent: 00-${traceId}-${spanId}-${flags}\r\n`, head.end);
  return `00-${traceId}-${sent.spanId}-${flags}`;
}

function padded(traceId: string): string {
  return traceId.padStart(TRACE_DIGITS, "0");
}

function traceIdIn(traceparent: string): string {
  return traceparent.slice(TRACE_AT, TRACE_AT + TRACE_DIGITS);
}

function flagsIn(traceparent: string): number {
  return Number.parseInt(traceparent.slice(FLAGS_AT), 16);
}
