/** Zipkin's B3 trace context in the neutral head: the single field b3, or several X-B3-* fields. */
import type { HeaderEdit } from "./header-edits.ts";
import { headField } from "./rewrite-head.ts";

export interface B3Context {
  /** 16 or 32 digits; "" if the client has sent only a sampling decision. */
  readonly traceId: string;
  readonly spanId: string;
  /** "d" is sampled for debugging; "" leaves the decision to the receiver. */
  readonly sampling: "" | "0" | "1" | "d";
}

const SINGLE = /^(?:([0-9a-f]+)-([0-9a-f]+)(?:-([01d]))?(?:-[0-9a-f]{16})?|([01d]))$/;
const TRACE_ID = /^(?!0+$)(?:[0-9a-f]{16}){1,2}$/;
const SPAN_ID = /^(?!0+$)[0-9a-f]{16}$/;
/** Tracers that are older than the specification send words. */
const DECISIONS: ReadonlyMap<string, "0" | "1"> = new Map([
  ["0", "0"],
  ["1", "1"],
  ["false", "0"],
  ["true", "1"],
]);

/** Undefined if the field is absent or malformed. */
export function readB3Single(): B3Context | undefined {
  const found = SINGLE.exec(headField("b3")?.toLowerCase() ?? "");
  if (found === null) return undefined;
  const [, traceId = "", spanId = "", sampling, only] = found;
  return validOf(traceId, spanId, (sampling ?? only ?? "") as B3Context["sampling"]);
}

/** Undefined if the fields are absent or malformed. */
export function readB3Multi(): B3Context | undefined {
  const lower = (name: string) => headField(name)?.toLowerCase() ?? "";
  const sampling = lower("x-b3-flags") === "1" ? "d" : DECISIONS.get(lower("x-b3-sampled"));
  return validOf(lower("x-b3-traceid"), lower("x-b3-spanid"), sampling ?? "");
}

function validOf(
  traceId: string,
  spanId: string,
  sampling: B3Context["sampling"],
): B3Context | undefined {
  const isOnlyDecision = traceId === "" && spanId === "" && sampling !== "";
  const isValid = isOnlyDecision || (TRACE_ID.test(traceId) && SPAN_ID.test(spanId));
  return isValid ? { traceId, spanId, sampling } : undefined;
}

/** `parentId`: the parent of the span in `context`; "" if it has none. */
export function b3SingleEdit(
  { traceId, spanId, sampling }: B3Context,
  parentId: string,
): HeaderEdit {
  const parent = parentId === "" ? "" : `-${parentId}`;
  return editOf("b3", `${traceId}-${spanId}-${sampling}${parent}`);
}

export function b3MultiEdits(
  { traceId, spanId, sampling }: B3Context,
  parentId: string,
): HeaderEdit[] {
  const isDebug = sampling === "d";
  return [
    editOf("x-b3-traceid", traceId),
    editOf("x-b3-spanid", spanId),
    editOf("x-b3-parentspanid", parentId),
    // The debug flag implies the decision, and must not be sent with it.
    editOf("x-b3-sampled", isDebug ? "" : sampling),
    editOf("x-b3-flags", isDebug ? "1" : ""),
  ];
}

function editOf(name: string, value: string): HeaderEdit {
  return { kind: value === "" ? "remove" : "set", name, value };
}
