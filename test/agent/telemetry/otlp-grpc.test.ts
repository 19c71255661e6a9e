/**
 * The same objects by gRPC, read by a real server with the published definitions: opentelemetry-proto.binpb
 * is the set of file descriptors of opentelemetry-proto 1.46 (Apache-2.0).
 */
import { readFileSync } from "node:fs";
import { Metadata, Server, ServerCredentials, type ServiceDefinition, status } from "@grpc/grpc-js";
import { loadFileDescriptorSetFromBuffer } from "@grpc/proto-loader";
import { afterEach, expect, it } from "vitest";
import { readOtlp, type TraceExport } from "../../../agent/config/otlp.ts";
import type { Signal } from "../../../agent/config/otlp-endpoint.ts";
import { MetricsRegistry } from "../../../agent/telemetry/metrics.ts";
import { GrpcCollector } from "../../../agent/telemetry/otlp/grpc.ts";
import { logsOf } from "../../../agent/telemetry/otlp/logs.ts";
import { MetricPoints, metricsOf } from "../../../agent/telemetry/otlp/metrics.ts";
import { Resources } from "../../../agent/telemetry/otlp/resources.ts";
import { spanSourcesOf, tracesOf } from "../../../agent/telemetry/otlp/spans.ts";
import { failedRequest } from "../../observe/sightings.ts";

const definitions = loadFileDescriptorSetFromBuffer(
  readFileSync(new URL("opentelemetry-proto.binpb", import.meta.url)),
  { longs: String, enums: Number },
);
const SERVICES = ["trace.v1.Trace", "metrics.v1.Metrics", "logs.v1.Logs"];

let server: Server;
let collector: GrpcCollector;
afterEach(() => {
  collector.close();
  server.forceShutdown();
});

function tracesWith(env: Record<string, string>): TraceExport {
  const base = {
    OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:1",
    OTEL_EXPORTER_OTLP_PROTOCOL: "grpc",
  };
  return readOtlp({ ...base, ...env }).settings?.traces as TraceExport;
}

/** `answer`: the status of each call. */
async function setUp(
  answer = () => status.OK as number,
  { env = {}, reply = {}, metadata = new Metadata() } = {},
) {
  const received: unknown[] = [];
  server = new Server();
  for (const name of SERVICES) {
    const definition = definitions[`opentelemetry.proto.collector.${name}Service`];
    server.addService(definition as ServiceDefinition, {
      Export: (call: { request: object }, done: (error: object | null, reply: object) => void) => {
        const code = answer();
        if (code === status.OK) received.push(call.request);
        done(code === status.OK ? null : { code, details: "not now: 100%", metadata }, reply);
      },
    });
  }
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  collector = new GrpcCollector(
    tracesWith({ ...env, OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}` }),
  );
  return received;
}

/** Ids are bytes there, and names have underscores. */
function plain(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.toString("hex");
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const camel = (name: string) =>
    name.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase());
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [camel(name), plain(each)]),
  );
}

it.each(["none", "gzip"])(
  "sends exactly the same data as JSON does, with compression %s",
  async (kind) => {
    const received = await setUp(undefined, { env: { OTEL_EXPORTER_OTLP_COMPRESSION: kind } });
    const registry = new MetricsRegistry();
    registry.counter("things_total", "Things.", "kind").with("a").increment(3);
    registry.gauge("level", "Level.", "tank").with("b").set(-1.5);
    registry.histogram("wait_seconds", "Waits.", [0.5, 2], "queue").with("c").observe(1.5);
    const resources = new Resources("fra-1", { long: "é".repeat(70_000) });
    const settings = tracesWith({ OTEL_ATTRIBUTE_COUNT_LIMIT: "9" });
    const points = new MetricPoints(1_700_000_000_000);
    const first = points.next(registry.snapshot(), 1_700_000_060_000);
    const line = {
      level: "warn",
      time: "2026-01-02T03:04:05.678Z",
      msg: "ünable",
      n: -7,
      x: 0.5,
      y: true,
    };
    const sightings = failedRequest().map((sighting) => ({ ...sighting, isNotable: false }));
    const bodies: Readonly<Record<Signal, object>> = {
      traces: tracesOf(sightings.flatMap(spanSourcesOf), resources, settings),
      metrics: metricsOf([...first, ...points.next([], 1_700_000_120_000)], resources.own),
      logs: logsOf([JSON.stringify(line)], resources.own, settings.limits),
    };
    for (const [signal, body] of Object.entries(bodies) as [Signal, object][]) {
      expect(await collector.send(signal, body)).toEqual({ outcome: "taken", why: "" });
      expect(plain(received.at(-1))).toEqual(JSON.parse(JSON.stringify(body)));
    }
    expect(received).toHaveLength(3);
  },
);

it("distinguishes an unavailable collector from one that rejects the data", async () => {
  let code: number = status.UNAVAILABLE;
  await setUp(() => code);
  const why = "it returned status 14: not now: 100%";
  expect(await collector.send("logs", {})).toEqual({ outcome: "away", why });
  code = status.INVALID_ARGUMENT;
  expect(await collector.send("logs", {})).toMatchObject({ outcome: "refused" });
  code = status.OK;
  expect(await collector.send("logs", {})).toMatchObject({ outcome: "taken" });
  server.forceShutdown();
  expect(await collector.send("logs", {})).toMatchObject({
    outcome: "away",
    why: expect.stringMatching(/ECONNREFUSED|ECONNRESET|closed|cancel/i),
  });
});

it("reads a partial success", async () => {
  const partial = { rejected_spans: 300, error_message: "too old" };
  await setUp(undefined, {
    reply: {
      partial_success: partial,
      partialSuccess: { rejectedSpans: 300, errorMessage: "too old" },
    },
  });
  expect(await collector.send("traces", {})).toEqual({
    outcome: "taken",
    why: "too old",
    rejected: 300,
  });
});

it("retries after RESOURCE_EXHAUSTED only if the collector says when", async () => {
  const metadata = new Metadata();
  await setUp(() => status.RESOURCE_EXHAUSTED, { metadata });
  expect(await collector.send("logs", {})).toMatchObject({ outcome: "refused" });
  const field = (number: number, bytes: Iterable<number>) => [
    number * 8 + 2,
    [...bytes].length,
    ...bytes,
  ];
  const type = Buffer.from("type.googleapis.com/google.rpc.RetryInfo");
  const seconds = [8, 30];
  const detail = [...field(1, type), ...field(2, field(1, seconds))];
  metadata.set("grpc-status-details-bin", Buffer.from([8, 8, ...field(3, detail)]));
  expect(await collector.send("logs", {})).toMatchObject({ outcome: "away", retryAfterMs: 30_000 });
});

it("is chosen by OpenTelemetry's variable, for each signal", () => {
  const { settings, warnings } = readOtlp({
    OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4317",
    OTEL_EXPORTER_OTLP_PROTOCOL: "grpc",
    OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: "http://collector:4318/v1/logs",
    OTEL_EXPORTER_OTLP_LOGS_PROTOCOL: "http/protobuf",
  });
  expect(warnings).toEqual([]);
  expect(settings).toMatchObject({
    traces: { url: "http://collector:4317/", protocol: "grpc" },
    logs: { url: "http://collector:4318/v1/logs", protocol: "http/protobuf" },
  });
  const wrong = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://a", OTEL_EXPORTER_OTLP_PROTOCOL: "carrier" };
  expect(readOtlp(wrong).warnings).toEqual([
    'OTEL_EXPORTER_OTLP_PROTOCOL: "carrier" is none of http/json, http/protobuf, grpc; it is ignored',
  ]);
});
