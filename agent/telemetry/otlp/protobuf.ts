/**
 * Encodes an export as protobuf, from the same objects that are sent as JSON and with the field numbers of
 * opentelemetry-proto. 64-bit numbers are text in these objects, and ids are hexadecimal.
 */
import type { Signal } from "../../config/otlp-endpoint.ts";
import { ProtobufWriter } from "./protobuf-writer.ts";
import { SharedAttribute } from "./values.ts";

type Kind = "string" | "hex" | "bool" | "uint32" | "int64" | "fixed64" | "double";
/** The number of a field, and what is in it; lists hold several of it. */
type Field = readonly [number: number, content: Kind | Message];
interface Message {
  readonly [name: string]: Field;
}

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;
/** Repeated numbers are one field. */
const PACKED: ReadonlySet<unknown> = new Set(["fixed64", "double"]);

const value: Message = {
  stringValue: [1, "string"],
  boolValue: [2, "bool"],
  intValue: [3, "int64"],
  doubleValue: [4, "double"],
};
const attribute: Message = { key: [1, "string"], value: [2, value] };
const resource: Message = { attributes: [1, attribute] };
const scope: Message = { name: [1, "string"], version: [2, "string"] };

const span: Message = {
  traceId: [1, "hex"],
  spanId: [2, "hex"],
  parentSpanId: [4, "hex"],
  name: [5, "string"],
  kind: [6, "uint32"],
  startTimeUnixNano: [7, "fixed64"],
  endTimeUnixNano: [8, "fixed64"],
  attributes: [9, attribute],
  droppedAttributesCount: [10, "uint32"],
  status: [15, { message: [2, "string"], code: [3, "uint32"] }],
};

const point: Message = {
  startTimeUnixNano: [2, "fixed64"],
  timeUnixNano: [3, "fixed64"],
  asDouble: [4, "double"],
  attributes: [7, attribute],
  flags: [8, "uint32"],
};
const histogramPoint: Message = {
  startTimeUnixNano: [2, "fixed64"],
  timeUnixNano: [3, "fixed64"],
  count: [4, "fixed64"],
  sum: [5, "double"],
  bucketCounts: [6, "fixed64"],
  explicitBounds: [7, "double"],
  attributes: [9, attribute],
  flags: [10, "uint32"],
};
const metric: Message = {
  name: [1, "string"],
  description: [2, "string"],
  unit: [3, "string"],
  gauge: [5, { dataPoints: [1, point] }],
  sum: [
    7,
    { dataPoints: [1, point], aggregationTemporality: [2, "uint32"], isMonotonic: [3, "bool"] },
  ],
  histogram: [9, { dataPoints: [1, histogramPoint], aggregationTemporality: [2, "uint32"] }],
};

const logRecord: Message = {
  timeUnixNano: [1, "fixed64"],
  severityNumber: [2, "uint32"],
  severityText: [3, "string"],
  body: [5, value],
  attributes: [6, attribute],
  droppedAttributesCount: [7, "uint32"],
  observedTimeUnixNano: [11, "fixed64"],
};

const EXPORTS: Readonly<Record<Signal, Message>> = {
  traces: {
    resourceSpans: [
      1,
      { resource: [1, resource], scopeSpans: [2, { scope: [1, scope], spans: [2, span] }] },
    ],
  },
  metrics: {
    resourceMetrics: [
      1,
      { resource: [1, resource], scopeMetrics: [2, { scope: [1, scope], metrics: [2, metric] }] },
    ],
  },
  logs: {
    resourceLogs: [
      1,
      {
        resource: [1, resource],
        scopeLogs: [2, { scope: [1, scope], logRecords: [2, logRecord] }],
      },
    ],
  },
};

export function encodeExport(signal: Signal, body: object): Buffer {
  const writer = new ProtobufWriter();
  writeMessage(writer, EXPORTS[signal], body);
  return writer.written;
}

function writeMessage(writer: ProtobufWriter, message: Message, row: object): void {
  for (const name in row) {
    const field = message[name];
    const content = (row as Record<string, unknown>)[name];
    // A test compares everything that is sent with what arrives.
    if (field === undefined || content === undefined) continue;
    const [number, kind] = field;
    if (!Array.isArray(content)) writeField(writer, number, kind, content);
    else if (!PACKED.has(kind)) for (const item of content) writeField(writer, number, kind, item);
    else {
      const start = writer.begin(number * 8 + BYTES);
      for (const item of content) writeFixed(writer, kind, item);
      writer.end(start);
    }
  }
}

function writeField(
  writer: ProtobufWriter,
  number: number,
  kind: Kind | Message,
  content: unknown,
): void {
  if (typeof kind === "object" || kind === "string" || kind === "hex") {
    const start = writer.begin(number * 8 + BYTES);
    if (content instanceof SharedAttribute) writeShared(writer, content);
    else if (typeof kind === "object") writeMessage(writer, kind, content as object);
    else writer.text(content as string, kind === "hex" ? "hex" : "utf8");
    writer.end(start);
  } else if (kind === "fixed64" || kind === "double") {
    writer.varint(number * 8 + FIXED64);
    writeFixed(writer, kind, content);
  } else {
    writer.varint(number * 8 + VARINT);
    writer.varint(Number(content));
  }
}

function writeShared(writer: ProtobufWriter, shared: SharedAttribute): void {
  if (shared.protobuf !== undefined) {
    writer.bytes(shared.protobuf);
    return;
  }
  const start = writer.written.length;
  writeMessage(writer, attribute, shared);
  shared.protobuf = Uint8Array.from(writer.written.subarray(start));
}

function writeFixed(writer: ProtobufWriter, kind: Kind | Message, content: unknown): void {
  if (kind === "double") writer.double(Number(content));
  else writer.fixed64(BigInt(content as string));
}
