/** The place of a call in a trace. Each call is a span, which the agent that routes it records. */
import { parseServiceName } from "../names.ts";

export interface CallTrace {
  /** Names the caller's span; once the call has been routed, its own. */
  readonly traceparent: string;
  /** The service of the calling actor; "" for other callers. */
  readonly from: string;
  /** Set where the call is routed: the trace with which it arrived there. */
  readonly parent?: CallTrace;
}

const TRACEPARENT = /^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;
const SPAN_AT = 36;
const SPAN_END = 52;

/** Undefined if the traceparent is invalid. */
export function traceOf(traceparent: unknown, from = ""): CallTrace | undefined {
  const isValid = typeof traceparent === "string" && TRACEPARENT.test(traceparent);
  return isValid ? { traceparent, from } : undefined;
}

export function spanIdOf({ traceparent }: CallTrace): string {
  return traceparent.slice(SPAN_AT, SPAN_END);
}

export function withSpanId(traceparent: string, spanId: string): string {
  return traceparent.slice(0, SPAN_AT) + spanId + traceparent.slice(SPAN_END);
}

/** At most 255 characters of ASCII. */
export function formatTrace({ traceparent, from }: CallTrace): string {
  return from === "" ? traceparent : `${traceparent} ${from}`;
}

export function parseTrace(text: string): CallTrace | undefined {
  const [traceparent, from = ""] = text.split(" ");
  return traceOf(traceparent, parseServiceName(from) === undefined ? "" : from);
}
