/** Lines of the agent's log as OTLP. */
import type { AttributeLimits } from "../../config/otlp.ts";
import type { Resource } from "./resources.ts";
import { type Attribute, attribute, droppedOf, limited, nanos, SCOPE } from "./values.ts";

const SEVERITIES: Readonly<Record<string, number>> = {
  trace: 1,
  debug: 5,
  info: 9,
  warn: 13,
  error: 17,
  fatal: 21,
};

/** `lines`: JSON objects. */
export function logsOf(
  lines: readonly string[],
  resource: Resource,
  limits: AttributeLimits,
): object {
  const logRecords = lines.map((line) => recordOf(line, limits));
  return { resourceLogs: [{ resource, scopeLogs: [{ scope: SCOPE, logRecords }] }] };
}

function recordOf(line: string, limits: AttributeLimits): object {
  const { level, time, msg, ...rest } = JSON.parse(line) as Record<string, unknown>;
  const severityText = String(level);
  const timeUnixNano = nanos(Date.parse(String(time)));
  const attributes = Object.entries(rest).map(([key, value]) => attributeOf(key, value));
  return {
    timeUnixNano,
    observedTimeUnixNano: timeUnixNano,
    severityNumber: SEVERITIES[severityText] ?? 0,
    severityText,
    body: { stringValue: String(msg ?? "") },
    attributes: limited(attributes, limits),
    droppedAttributesCount: droppedOf(attributes, limits),
  };
}

function attributeOf(key: string, value: unknown): Attribute {
  const isPlain = ["string", "number", "boolean"].includes(typeof value);
  return attribute(key, isPlain ? (value as string) : JSON.stringify(value));
}
