/** Logs each request, based on its decision record. */
import type { Logger } from "pino";
import { statusText } from "../../core/outcome.ts";
import type { DecisionRecord } from "../../core/record.ts";

/**
 * Logs at `level`; the default is "debug", so that requests do not drown out other messages. Costs
 * one comparison if the level is not enabled.
 */
export function createAccessLog(
  logger: Logger,
  level: "trace" | "debug" | "info" = "debug",
): (record: DecisionRecord) => void {
  return (record) => {
    if (logger.isLevelEnabled(level)) logger[level](accessFields(record), accessMessage(record));
  };
}

/** Bounds strings sent by clients. */
const TEXT_LENGTH_MAX = 512;

function accessMessage(record: DecisionRecord): string {
  const { kind, method, authority, path } = record;
  const place = kind === "actor" ? `${authority}${path}` : path;
  const target = kind === "tcp" ? "tcp" : `${method} ${cut(place)}`;
  return `${target} ${statusText(record) || record.outcome}`;
}

function accessFields(record: DecisionRecord): Record<string, unknown> {
  const last = record.attempts.at(-1);
  return {
    request: record.id,
    listener: record.listener,
    remote: record.remote,
    authority: cut(record.authority),
    service: cut(record.service),
    instance: last?.instance ?? "",
    agent: last?.agentName ?? "",
    attempts: record.attempts.length,
    status: record.status,
    ...(record.grpcStatus === null ? {} : { grpcStatus: record.grpcStatus }),
    outcome: record.outcome,
    ...(record.error === null ? {} : { error: record.error, executed: record.executed }),
    ...(record.traceparent === null ? {} : { traceparent: cut(record.traceparent) }),
    requestBytes: record.requestBytes,
    responseBytes: record.responseBytes,
    durationMs: Math.round(record.durationMs * 1_000) / 1_000,
  };
}

function cut(text: string): string {
  return text.length <= TEXT_LENGTH_MAX ? text : `${text.slice(0, TEXT_LENGTH_MAX)}…`;
}
