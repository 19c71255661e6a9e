import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { gunzipSync } from "node:zlib";
import { afterEach, describe, expect, it, vi } from "vitest";
import { readOtlp } from "../../../agent/config/otlp.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import { MetricsRegistry } from "../../../agent/telemetry/metrics.ts";
import { Exporter } from "../../../agent/telemetry/otlp/exporter.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import { failedRequest, TRACE } from "../../observe/sightings.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** What the tests look at. */
interface Body {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: readonly { value: { stringValue: string } }[] };
    readonly scopeSpans: readonly [{ readonly spans: readonly Span[] }];
  }[];
  readonly resourceMetrics: readonly [
    { readonly scopeMetrics: readonly [{ readonly metrics: readonly object[] }] },
  ];
  readonly resourceLogs: readonly [
    { readonly scopeLogs: readonly [{ readonly logRecords: readonly object[] }] },
  ];
}

interface Span {
  readonly spanId: string;
  readonly attributes: readonly { key: string; value: object }[];
}

interface Received {
  readonly path: string;
  readonly key: string | undefined;
  readonly body: Body;
}

const clock = new VirtualClock();

/** Time passes until the exporter has done what the test expects. */
const until = async (check: () => void) =>
  await vi.waitFor(
    () => {
      clock.advance(1_000);
      check();
    },
    { interval: 5, timeout: 20_000 },
  );
let server: Server;
afterEach(() => server.close());

async function setUp(env: Record<string, string>, status = () => 200, reply = {}) {
  const received: Received[] = [];
  server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk);
    const answer = status();
    const { url: path = "", headers } = request;
    const bytes = Buffer.concat(chunks);
    const body = JSON.parse(
      String(headers["content-encoding"] === "gzip" ? gunzipSync(bytes) : bytes),
    );
    if (answer === 200) received.push({ path, key: String(headers["api-key"]), body });
    response.writeHead(answer, { "content-type": "application/json" }).end(JSON.stringify(reply));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { settings } = readOtlp({ OTEL_EXPORTER_OTLP_ENDPOINT: base, ...env });
  if (settings === undefined) throw new Error("no settings");
  const lines: string[] = [];
  const log = new Log({
    level: "info",
    readable: false,
    sink: { write: (line) => void lines.push(line), flush: async () => undefined },
  });
  const registry = new MetricsRegistry();
  const options = { settings, agent: "fra-1", clock, log, logLevel: "info", registry } as const;
  return { received, registry, lines, log, exporter: new Exporter(options) };
}

const ONLY_TRACES = { OTEL_METRICS_EXPORTER: "none", OTEL_LOGS_EXPORTER: "none" };
const SIGHTINGS = failedRequest().map(({ record, from }) => ({ record, from, isNotable: false }));

describe("OTLP export", () => {
  it("sends requests as spans of the calling service, and attempts below them", async () => {
    const headers = {
      OTEL_EXPORTER_OTLP_HEADERS: "api-key=c",
      OTEL_EXPORTER_OTLP_TRACES_HEADERS: "api-key=a%20b",
      OTEL_EXPORTER_OTLP_COMPRESSION: "gzip",
    };
    const { received, exporter } = await setUp({ ...ONLY_TRACES, ...headers });
    for (const recorded of SIGHTINGS) exporter.onRecord(recorded);
    await until(() => expect(received).toHaveLength(1));
    await exporter.close();
    const [{ path, key, body }] = received as [Received];
    expect([path, key]).toEqual(["/v1/traces", "a b"]);
    const cart = body.resourceSpans.find(
      ({ resource }) => resource.attributes[0]?.value.stringValue === "web",
    );
    const [request, first, second] = (cart?.scopeSpans[0].spans ?? []) as [Span, Span, Span];
    expect(request).toMatchObject({
      traceId: TRACE,
      spanId: "000000000000000b",
      parentSpanId: "00f067aa0ba902b7",
      kind: 1,
      startTimeUnixNano: "1700000000005000000",
      endTimeUnixNano: "1700000000035000000",
      status: { code: 2 },
    });
    expect(first).toMatchObject({ parentSpanId: request.spanId, kind: 3, status: { code: 2 } });
    expect(second.attributes).toContainEqual({
      key: "http.request.resend_count",
      value: { intValue: "1" },
    });
    expect(new Set([request.spanId, first.spanId, second.spanId]).size).toBe(3);
  });

  it("leaves out traces that are not sampled, unless something went wrong", async () => {
    const { received, exporter } = await setUp(ONLY_TRACES);
    const [one, other] = SIGHTINGS.map((recorded) => {
      const traceparent = `00-${TRACE}-00f067aa0ba902b7-00`;
      return { ...recorded, record: { ...recorded.record, traceparent } };
    });
    if (one === undefined || other === undefined) throw new Error("no sightings");
    exporter.onRecord(one);
    exporter.onRecord({ ...other, isNotable: true });
    await until(() => expect(received).toHaveLength(1));
    expect(JSON.stringify(received)).not.toContain(one.record.id);
    expect(JSON.stringify(received)).toContain(other.record.id);
    await exporter.close();
  });

  it("waits for a busy collector, keeps the newest requests, and logs it once", async () => {
    let status = 503;
    const { received, exporter, registry, lines } = await setUp(
      { ...ONLY_TRACES, OTEL_BSP_MAX_QUEUE_SIZE: "2048" },
      () => status,
    );
    const [recorded] = SIGHTINGS;
    if (recorded === undefined) throw new Error("no sightings");
    for (let count = 0; count < 3_000; count += 1) exporter.onRecord(recorded);
    await until(() => expect(lines.join()).toContain("cannot send traces"));
    await until(() => expect(registry.expose()).toContain("spans_dropped_total 952"));
    status = 200;
    await until(() => expect(lines.join()).toContain("accepts traces again"));
    await exporter.close();
    const sent = received.flatMap(
      ({ body }) => body.resourceSpans[0]?.scopeSpans[0].spans ?? [],
    ).length;
    const dropped = /grapevine_spans_dropped_total (\d+)/.exec(registry.expose())?.[1];
    expect(sent + Number(dropped)).toBe(3_000);
    expect(sent).toBeLessThanOrEqual(2_048);
    const logged = [...lines.join().matchAll(/dropped (\d+) spans/g)];
    expect(logged.reduce((sum, [, count]) => sum + Number(count), 0)).toBe(Number(dropped));
    expect(lines).toHaveLength(2 + logged.length);
  });

  it.each([401, 408, 500])(
    "does not take %s for a recovery, and does not retry",
    async (status) => {
      let calls = 0;
      const answer = () => {
        calls += 1;
        return status;
      };
      const env = { OTEL_TRACES_EXPORTER: "none", OTEL_METRICS_EXPORTER: "none" };
      const { exporter, registry, lines, log } = await setUp(env, answer, { message: "no key" });
      for (const count of [1, 2, 3]) {
        log.root.info(`line ${count}`);
        await until(() =>
          expect(registry.expose()).toContain(`log_records_dropped_total ${count}`),
        );
      }
      await exporter.close();
      expect(calls).toBe(3);
      expect(lines.filter((line) => /cannot send|again/.test(line))).toEqual([
        expect.stringContaining(`it returned ${status}: no key`),
      ]);
    },
  );

  it("counts and logs the spans that a collector rejects in a partial success", async () => {
    const reply = { partialSuccess: { rejectedSpans: "2", errorMessage: "too old" } };
    const { exporter, registry, lines, received } = await setUp(ONLY_TRACES, () => 200, reply);
    for (const recorded of SIGHTINGS) exporter.onRecord(recorded);
    await exporter.close();
    expect(received).toHaveLength(1);
    expect(registry.expose()).toContain("grapevine_spans_lost_total 2\n");
    expect(registry.expose()).toContain("grapevine_spans_exported_total 3\n");
    expect(lines.join()).toContain("dropped 2 spans: the collector rejected them (too old)");
  });

  it("counts a request that is lost once, however many spans it has", async () => {
    const { exporter, registry } = await setUp(ONLY_TRACES, () => 400);
    for (const recorded of SIGHTINGS) exporter.onRecord(recorded);
    await exporter.close();
    expect(registry.expose()).toContain(`grapevine_spans_dropped_total ${SIGHTINGS.length}\n`);
    expect(registry.expose()).toContain("grapevine_spans_lost_total 5\n");
  });

  const GRPC = { path: "/shop.Cart/Add", status: 200 };
  it.each<[Partial<DecisionRecord>, string, boolean, object, object?]>([
    [
      { path: "/a?card=1", status: 200, authority: "web.mesh:8080" },
      "POST inventory",
      false,
      { "url.full": "http://web.mesh:8080/a", "server.address": "web.mesh", "server.port": "8080" },
    ],
    [
      { path: "http://web.mesh?x", status: 404 },
      "POST inventory",
      true,
      { "url.full": "http://web.mesh/", "error.type": "404" },
    ],
    [
      { method: "PURGE" },
      "HTTP inventory",
      true,
      { "http.request.method": "_OTHER", "http.request.method_original": "PURGE" },
    ],
    [
      { method: "PURGE" },
      "PURGE inventory",
      true,
      { "url.path": "/res" },
      {
        OTEL_INSTRUMENTATION_HTTP_KNOWN_METHODS: "PURGE",
        OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT: "4",
      },
    ],
    [{ error: "unknown_service" }, "POST", true, { "error.type": "unknown_service" }],
    [
      { ...GRPC, grpcStatus: 0 },
      "shop.Cart/Add",
      false,
      {
        "rpc.system.name": "grpc",
        "rpc.method": "shop.Cart/Add",
        "rpc.response.status_code": "OK",
      },
    ],
    [
      { ...GRPC, grpcStatus: 13 },
      "shop.Cart/Add",
      true,
      {
        "rpc.response.status_code": "INTERNAL",
        "rpc.grpc.status_code": "13",
        "error.type": "INTERNAL",
      },
    ],
    [{ ...GRPC, grpcStatus: 5 }, "shop.Cart/Add", true, { "error.type": "NOT_FOUND" }],
  ])("describes %j as the span %s", async (changes, name, isError, attributes, env = {}) => {
    const { exporter, received } = await setUp({ ...ONLY_TRACES, ...env });
    const [recorded] = SIGHTINGS;
    if (recorded === undefined) throw new Error("no sightings");
    exporter.onRecord({ ...recorded, record: { ...recorded.record, ...changes } });
    await exporter.close();
    const span = received[0]?.body.resourceSpans[0]?.scopeSpans[0].spans[0] as Span;
    expect(span).toMatchObject({ name, kind: 3 });
    expect(Reflect.get(span, "status")?.code).toBe(isError ? 2 : undefined);
    const pairs = span.attributes.map(({ key, value }) => [key, Object.values(value)[0]]);
    expect(Object.fromEntries(pairs)).toMatchObject(attributes);
  });

  it("adds the operator's attributes to every resource, and leaves callers their names", async () => {
    const { exporter, received } = await setUp({
      OTEL_RESOURCE_ATTRIBUTES: "team=a%2Cb,service.name=x",
      OTEL_SERVICE_NAME: "edge",
    });
    for (const recorded of SIGHTINGS) exporter.onRecord(recorded);
    await exporter.close();
    const resources = received
      .flatMap(({ body }) => Object.values(body).flat())
      .map(({ resource }) => resource.attributes);
    expect(resources.map(([name]) => name.value.stringValue).sort()).toEqual([
      "cart",
      "edge",
      "edge",
      "web",
    ]);
    for (const each of resources)
      expect(each).toContainEqual({ key: "team", value: { stringValue: "a,b" } });
  });

  it("sends gauges without a unit, with a copy of Prometheus's own labels, and ends their series", async () => {
    const { exporter, received, registry } = await setUp({ OTEL_TRACES_EXPORTER: "none" });
    const gauge = registry.gauge("level", "Level.", "instance");
    gauge.with("a").set(1);
    await until(() => expect(received).not.toEqual([]));
    gauge.clear();
    await exporter.close();
    const [first, last] = [received[0], received.at(-1)].map((each) =>
      each?.body.resourceMetrics[0].scopeMetrics[0].metrics.at(-1),
    );
    expect(first).not.toHaveProperty("unit");
    expect(first).toMatchObject({
      gauge: { dataPoints: [{ attributes: [{ key: "instance" }, { key: "exported_instance" }] }] },
    });
    expect(last).toMatchObject({ name: "level", gauge: { dataPoints: [{ flags: 1 }] } });
  });

  it("sends metrics and log lines", async () => {
    const { received, exporter, registry, log } = await setUp({ OTEL_TRACES_EXPORTER: "none" });
    registry.counter("things_total", "Things.", "kind").with("a").increment(3);
    registry.histogram("wait_seconds", "Waits.", [1, 2]).with().observe(1.5);
    log.component("links").warn({ peer: "b" }, "b is silent");
    const find = (path: string) => received.findLast((each) => each.path === path)?.body as Body;
    await until(() => {
      expect(JSON.stringify(find("/v1/metrics"))).toContain("wait_seconds");
      expect(find("/v1/logs")).toBeDefined();
    });
    await exporter.close();
    const { metrics } = find("/v1/metrics").resourceMetrics[0].scopeMetrics[0];
    expect(metrics.slice(-2)).toMatchObject([
      { name: "things_total", sum: { isMonotonic: true, dataPoints: [{ asDouble: 3 }] } },
      { unit: "s", histogram: { dataPoints: [{ bucketCounts: ["0", "1", "0"], sum: 1.5 }] } },
    ]);
    expect(find("/v1/logs").resourceLogs[0].scopeLogs[0].logRecords).toMatchObject([
      { severityNumber: 13, body: { stringValue: "b is silent" } },
    ]);
  });
});

describe("OpenTelemetry's variables", () => {
  it("choose an address for each signal", () => {
    const read = readOtlp({
      OTEL_EXPORTER_OTLP_ENDPOINT: "http://a:4318/",
      OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: "https://b/logs",
      OTEL_METRICS_EXPORTER: "none",
    });
    expect(read).toMatchObject({
      settings: {
        traces: { url: "http://a:4318/v1/traces", protocol: "http/json" },
        metrics: undefined,
        logs: { url: "https://b/logs" },
      },
      warnings: [],
    });
  });

  const BASE = { OTEL_EXPORTER_OTLP_ENDPOINT: "https://a:4318" };
  const GRPC = { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc", OTEL_EXPORTER_OTLP_ENDPOINT: "a:4317" };
  it.each<[Record<string, string>, object]>([
    [GRPC, { traces: { url: "https://a:4317/" } }],
    [{ ...GRPC, OTEL_EXPORTER_OTLP_INSECURE: "TRUE" }, { logs: { url: "http://a:4317/" } }],
    [
      { OTEL_EXPORTER_OTLP_ENDPOINT: "", OTEL_TRACES_EXPORTER: "otlp" },
      { traces: { url: "http://localhost:4318/v1/traces" }, logs: undefined },
    ],
    [
      {
        OTEL_EXPORTER_OTLP_TIMEOUT: "0",
        OTEL_BSP_EXPORT_TIMEOUT: "7",
        OTEL_EXPORTER_OTLP_METRICS_TIMEOUT: "9",
      },
      { traces: { timeoutMs: 7 }, metrics: { timeoutMs: 9 }, logs: { timeoutMs: 2 ** 31 - 1 } },
    ],
    [
      {
        OTEL_BLRP_SCHEDULE_DELAY: "5",
        OTEL_BLRP_MAX_QUEUE_SIZE: "9",
        OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "3",
      },
      {
        logs: { batching: { delayMs: 5, queueMax: 9, batchMax: 9 } },
        traces: { batching: { batchMax: 3 } },
      },
    ],
    [
      { OTEL_EXPORTER_OTLP_CERTIFICATE: "a", OTEL_EXPORTER_OTLP_LOGS_CERTIFICATE: "b" },
      { traces: { tls: { ca: "a" } }, logs: { tls: { ca: "b" } } },
    ],
  ])("take effect in %j", (env, settings) => {
    expect(readOtlp({ ...BASE, ...env })).toMatchObject({ settings, warnings: [] });
  });

  it.each([
    ["OTEL_SDK_DISABLED", "1"],
    ["OTEL_TRACES_EXPORTER", "zipkin"],
    ["OTEL_PROPAGATORS", "tracecontext,xray"],
    ["OTEL_PROPAGATORS", "none"],
    ["OTEL_LOG_LEVEL", "debug"],
    ["OTEL_CONFIG_FILE", "otel.yaml"],
    ["OTEL_BSP_MAX_QUEUE_SIZE", "-1"],
    ["OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "99999"],
    ["OTEL_SPAN_EVENT_COUNT_LIMIT", "1"],
    ["OTEL_RESOURCE_ATTRIBUTES", "secret"],
    ["OTEL_EXPORTER_OTLP_HEADERS", "key=secret%0A"],
    ["OTEL_EXPORTER_OTLP_TIMEOUT", "5s"],
    ["OTEL_EXPORTER_OTLP_COMPRESSION", "zstd"],
    ["OTEL_EXPORTER_OTLP_INSECURE", "true"],
    ["OTEL_EXPORTER_OTLP_CLIENT_KEY", "key.pem"],
    ["OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "delta"],
    ["OTEL_METRICS_EXEMPLAR_FILTER", "trace_based"],
    ["OTEL_EXPORTER_OTLP_ENDPIONT", "secret"],
  ])("earn a warning if %s=%s has no effect", (name, value) => {
    const { warnings } = readOtlp({ ...BASE, [name]: value });
    expect(warnings).toEqual([expect.stringMatching(`^${name}: `)]);
    expect(warnings[0]).not.toContain("secret");
  });

  it("are ignored with a warning if they are invalid", () => {
    expect(readOtlp({})).toMatchObject({ settings: undefined, warnings: [] });
    const { settings, warnings } = readOtlp({ OTEL_EXPORTER_OTLP_ENDPOINT: "collector:4318" });
    expect(settings).toBeUndefined();
    expect(warnings).toEqual([
      'OTEL_EXPORTER_OTLP_ENDPOINT: "collector:4318" is not an http:// or https:// URL; it is ignored',
    ]);
  });
});
