/** Reads what a collector answers: a partial success, or the google.rpc.Status of a failure. */

import { orUndefined } from "../../../core/errors.ts";
import type { Answer } from "./collector.ts";

/** The message ends up in the log. */
const MESSAGE_CHARS_MAX = 300;
const RETRY_INFO = "/google.rpc.RetryInfo";
const NO_BYTES = Buffer.alloc(0);

type Field = readonly [number: number, content: number | Buffer];

/** The answer of a collector that has accepted the call. Its body may be empty or malformed. */
export function takenOf(body: Buffer, isJson: boolean): Answer {
  if (!isJson) {
    const partial = fieldsOf(bytesIn(fieldsOf(body), 1));
    return taken(numberIn(partial, 1), bytesIn(partial, 2).toString());
  }
  const partial = objectOf(jsonOf(body)["partialSuccess"]);
  const { rejectedSpans, rejectedDataPoints, rejectedLogRecords, errorMessage } = partial;
  return taken(Number(rejectedSpans ?? rejectedDataPoints ?? rejectedLogRecords), errorMessage);
}

function taken(rejected: number, message: unknown): Answer {
  const why = shortened(message);
  return rejected > 0 ? { outcome: "taken", why, rejected } : { outcome: "taken", why };
}

/** The reason in the body of a failed HTTP request; "" without one. */
export function reasonOf(body: Buffer, contentType: string): string {
  if (contentType.includes("json")) return shortened(jsonOf(body)["message"]);
  if (contentType.includes("protobuf")) return shortened(bytesIn(fieldsOf(body), 2).toString());
  return contentType.startsWith("text/plain") ? shortened(body.toString()) : "";
}

/** The delay in the RetryInfo among the details of a status; undefined without one. */
export function retryDelayMsOf(status: Buffer): number | undefined {
  for (const [number, content] of fieldsOf(status)) {
    const detail = number === 3 && typeof content !== "number" ? fieldsOf(content) : [];
    if (!bytesIn(detail, 1).toString().endsWith(RETRY_INFO)) continue;
    const delay = fieldsOf(bytesIn(fieldsOf(bytesIn(detail, 2)), 1));
    return numberIn(delay, 1) * 1_000 + numberIn(delay, 2) / 1e6;
  }
  return undefined;
}

export function shortened(message: unknown): string {
  return typeof message === "string" ? message.trim().slice(0, MESSAGE_CHARS_MAX) : "";
}

function jsonOf(body: Buffer): Record<string, unknown> {
  return orUndefined(() => objectOf(JSON.parse(body.toString()))) ?? {};
}

function objectOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

/** The fields of a protobuf message, up to the first one that is malformed. */
function fieldsOf(message: Buffer): Field[] {
  const fields: Field[] = [];
  let at = 0;
  const varint = () => {
    let value = 0;
    for (let scale = 1; at < message.length; scale *= 128) {
      const byte = message[at++] as number;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    return Number.NaN;
  };
  while (at < message.length) {
    const tag = varint();
    const type = tag % 8;
    const value =
      type === 0 || type === 2 ? varint() : type === 1 ? 8 : type === 5 ? 4 : Number.NaN;
    const end = type === 0 ? at : at + value;
    if (!Number.isFinite(value) || end > message.length) break;
    fields.push([Math.floor(tag / 8), type === 0 ? value : message.subarray(at, end)]);
    at = end;
  }
  return fields;
}

function bytesIn(fields: readonly Field[], wanted: number): Buffer {
  const content = fields.findLast(([number]) => number === wanted)?.[1];
  return typeof content === "object" ? content : NO_BYTES;
}

function numberIn(fields: readonly Field[], wanted: number): number {
  const content = fields.findLast(([number]) => number === wanted)?.[1];
  return typeof content === "number" ? content : 0;
}
