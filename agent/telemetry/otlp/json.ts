/** Encodes an export as JSON. Most of a span's text is attributes that recur, which are encoded only once. */
import type { Signal } from "../../config/otlp-endpoint.ts";
import type { Span, Traces } from "./spans.ts";
import { type Attribute, SharedAttribute } from "./values.ts";

export function stringifyExport(signal: Signal, body: object): string {
  if (signal !== "traces") return JSON.stringify(body);
  const resources = listOf((body as Traces).resourceSpans, ({ resource, scopeSpans }) => {
    const scopes = listOf(scopeSpans, ({ scope, spans }) => {
      return `{"scope":${JSON.stringify(scope)},"spans":${listOf(spans, spanText)}}`;
    });
    return `{"resource":${JSON.stringify(resource)},"scopeSpans":${scopes}}`;
  });
  return `{"resourceSpans":${resources}}`;
}

/** Ids and times consist of digits, which need no escapes. */
function spanText(span: Span): string {
  const { traceId, spanId, parentSpanId, droppedAttributesCount: dropped, status } = span;
  return (
    `{"traceId":"${traceId}","spanId":"${spanId}",` +
    (parentSpanId === undefined ? "" : `"parentSpanId":"${parentSpanId}",`) +
    `"name":${JSON.stringify(span.name)},"kind":${span.kind},` +
    `"startTimeUnixNano":"${span.startTimeUnixNano}","endTimeUnixNano":"${span.endTimeUnixNano}",` +
    (dropped === undefined ? "" : `"droppedAttributesCount":${dropped},`) +
    (status === undefined ? "" : `"status":${JSON.stringify(status)},`) +
    `"attributes":${listOf(span.attributes, attributeText)}}`
  );
}

function attributeText(attribute: Attribute): string {
  if (attribute instanceof SharedAttribute) return attribute.json;
  const { stringValue } = attribute.value;
  if (stringValue === undefined) return JSON.stringify(attribute);
  return `{"key":"${attribute.key}","value":{"stringValue":${JSON.stringify(stringValue)}}}`;
}

function listOf<Item>(items: readonly Item[], textOf: (item: Item) => string): string {
  let text = "";
  for (const item of items) text += text === "" ? textOf(item) : `,${textOf(item)}`;
  return `[${text}]`;
}
