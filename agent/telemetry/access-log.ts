/** Logs each request, based on its decision record: in the access log, and in the agent's own for debugging. */

import type { Logger } from "pino";
import { statusText } from "../../core/outcome.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { AccessFile, type AccessFileListener, openOutput } from "./access-file.ts";
import type { MetricsRegistry } from "./metrics.ts";

const WARNING_INTERVAL_MS = 60_000;

/** The setting `accessLog`, which a reload may change. */
export class AccessLog {
  readonly #listener: AccessFileListener;
  #file: AccessFile | undefined;

  constructor(registry: MetricsRegistry, logger: Logger) {
    const help = "Lines of the access log that could not be written.";
    const dropped = registry.counter("grapevine_access_log_dropped_total", help).with();
    let warnedAt = Number.NEGATIVE_INFINITY;
    this.#listener = {
      onDropped(lines, why) {
        dropped.increment(lines);
        if (performance.now() - warnedAt < WARNING_INTERVAL_MS) return;
        warnedAt = performance.now();
        logger.warn(
          `the access log drops lines: ${why}; grapevine_access_log_dropped_total counts them`,
        );
      },
    };
  }

  /** Opens the place, also if it is the present one; undefined ends the log. Throws `config_invalid`. */
  open(place: string | undefined): void {
    if (place === undefined) void this.close();
    else if (this.#file === undefined)
      this.#file = new AccessFile(openOutput(place), this.#listener);
    else this.#file.replace(openOutput(place));
  }

  add(record: DecisionRecord): void {
    this.#file?.add(record);
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}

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
