/** Requests as spans: one for the request, and one for each attempt where there were several. */
import type { AttemptRecord, DecisionRecord } from "../../../core/record.ts";
import type { Recorded } from "../../../core/records.ts";
import type { TraceExport } from "../../config/otlp.ts";
import { describeCall, type Ending, errorTypeOf } from "./conventions.ts";
import type { Resource, Resources } from "./resources.ts";
import {
  type Attribute,
  attribute,
  droppedOf,
  limited,
  nanos,
  SCOPE,
  sharedAttribute,
} from "./values.ts";

const INTERNAL = 1;
const CLIENT = 3;
const ERROR = 2;
const TRACEPARENT_FLAGS_AT = 53;

const instanceOf = sharedAttribute("grapevine.instance");
const agentOf = sharedAttribute("grapevine.agent");
const reasonOf = sharedAttribute("grapevine.reason");

export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string | undefined;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly Attribute[];
  readonly droppedAttributesCount: number | undefined;
  readonly status: object | undefined;
}

export interface Traces {
  readonly resourceSpans: readonly {
    readonly resource: Resource;
    readonly scopeSpans: readonly { readonly scope: object; readonly spans: readonly Span[] }[];
  }[];
}

/** What one span is made of: a request, or one of its attempts. */
export interface SpanSource {
  readonly from: string;
  readonly record: DecisionRecord;
  readonly attempt: AttemptRecord | undefined;
}

/** Whether all agents that handle the request export its trace. */
export function isSampled({ traceparent }: DecisionRecord): boolean {
  return (
    traceparent !== null && (Number.parseInt(traceparent.slice(TRACEPARENT_FLAGS_AT), 16) & 1) === 1
  );
}

export function spanSourcesOf({ from, record }: Recorded): SpanSource[] {
  const whole = { from, record, attempt: undefined };
  if (record.attempts.length <= 1) return [whole];
  return [whole, ...record.attempts.map((attempt) => ({ from, record, attempt }))];
}

/** The body of an export. The records must have a traceparent. */
export function tracesOf(
  sources: readonly SpanSource[],
  resources: Resources,
  settings: TraceExport,
): Traces {
  const byCaller = Map.groupBy(sources, ({ from }) => from);
  return {
    resourceSpans: [...byCaller].map(([from, ofCaller]) => ({
      resource: resources.ofCaller(from),
      scopeSpans: [{ scope: SCOPE, spans: ofCaller.map((source) => spanOf(source, settings)) }],
    })),
  };
}

function spanOf({ record, attempt }: SpanSource, settings: TraceExport): Span {
  const { id, startedWallMs, durationMs, attempts } = record;
  const traceparent = record.traceparent ?? "";
  const parentId = attempt === undefined ? traceparent.slice(36, 52) : id;
  const spanId = attempt === undefined ? id : spanIdOf(id, attempt.number);
  const ending: Ending = attempt ?? record;
  const { name, attributes } = describeCall(record, ending, settings);
  const sent = attempt ?? (attempts.length === 1 ? attempts[0] : undefined);
  if (sent !== undefined) {
    if (sent.number > 1) attributes.push(attribute("http.request.resend_count", sent.number - 1));
    attributes.push(instanceOf(sent.instance), agentOf(sent.agentName), reasonOf(sent.reason));
  }
  return {
    traceId: traceparent.slice(3, 35),
    spanId,
    // A trace that begins here has the request as its first span.
    parentSpanId: parentId === spanId ? undefined : parentId,
    name,
    kind: attempt === undefined && attempts.length > 1 ? INTERNAL : CLIENT,
    startTimeUnixNano: nanos(startedWallMs + (attempt?.startMs ?? 0)),
    endTimeUnixNano: nanos(startedWallMs + (attempt?.endMs ?? durationMs)),
    attributes: limited(attributes, settings.limits),
    droppedAttributesCount: droppedOf(attributes, settings.limits),
    // The errors of actors name their keys.
    status: statusOf(record.kind === "actor" ? { ...ending, errorMessage: null } : ending),
  };
}

function statusOf(ending: Ending): object | undefined {
  if (errorTypeOf(ending) === undefined) return undefined;
  return { code: ERROR, message: (ending.errorMessage ?? ending.error)?.toWellFormed() };
}

/** Another id for each attempt, from that of the request. */
function spanIdOf(id: string, number: number): string {
  const last = Number.parseInt(id.slice(-2), 16) ^ (number & 0xff);
  return id.slice(0, -2) + last.toString(16).padStart(2, "0");
}
