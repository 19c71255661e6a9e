/** Calls a collector by gRPC: one unary call for each batch, over one connection that is kept. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
} from "node:http2";
import { gunzipSync } from "node:zlib";
import { decoded } from "../../config/otel-variables.ts";
import type { OtlpEndpoint, Signal } from "../../config/otlp-endpoint.ts";
import {
  type Answer,
  awayBecause,
  CLOSED,
  type Collector,
  compress,
  RESPONSE_BYTES_MAX,
  readTls,
  silence,
  type TlsOptions,
  USER_AGENT,
} from "./collector.ts";
import { encodeExport } from "./protobuf.ts";
import { retryDelayMsOf, shortened, takenOf } from "./responses.ts";

const SERVICES: Readonly<Record<Signal, string>> = {
  traces: "trace.v1.TraceService",
  metrics: "metrics.v1.MetricsService",
  logs: "logs.v1.LogsService",
};
/** The codes after which OTLP retries: canceled, deadline exceeded, aborted, unavailable and similar ones. */
const AWAY: ReadonlySet<number> = new Set([1, 4, 10, 11, 14, 15]);
/** Retried only if the collector says when. */
const RESOURCE_EXHAUSTED = 8;
/** HTTP statuses of a proxy that gRPC takes for UNAVAILABLE. */
const BUSY: ReadonlySet<number> = new Set([429, 502, 503, 504]);
/** Whether the message is compressed, and its length. */
const PREFIX_BYTES = 5;
/** grpc-timeout has at most eight digits. */
const TIMEOUT_MS_MAX = 99_999_999;
/** Node refuses new calls while more than this waits to be written; the sender bounds that itself. */
const SESSION_MEGABYTES_MAX = 1_000;

export class GrpcCollector implements Collector {
  readonly #endpoint: OtlpEndpoint;
  #session: ClientHttp2Session | undefined;
  #isClosed = false;

  constructor(endpoint: OtlpEndpoint) {
    this.#endpoint = endpoint;
  }

  async send(signal: Signal, body: object): Promise<Answer> {
    const { isCompressed, timeoutMs, tls } = this.#endpoint;
    const plain = encodeExport(signal, body);
    let timer: NodeJS.Timeout | undefined;
    try {
      const message = isCompressed ? await compress(plain) : plain;
      const prefix = Buffer.alloc(PREFIX_BYTES);
      prefix.writeUInt8(Number(isCompressed));
      prefix.writeUInt32BE(message.length, 1);
      const session = this.#open() ?? this.#connect(await readTls(tls));
      const stream = this.#call(session, signal);
      // The connection may be dead without having been closed.
      timer = setTimeout(() => session.destroy(silence(timeoutMs)), timeoutMs);
      stream.write(prefix);
      stream.end(message);
      return await readAnswer(stream);
    } catch (error) {
      return awayBecause(error);
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#session?.destroy(new Error(CLOSED));
  }

  #open(): ClientHttp2Session | undefined {
    const session = this.#session;
    return session?.closed === false && !session.destroyed ? session : undefined;
  }

  #connect(tls: TlsOptions): ClientHttp2Session {
    if (this.#isClosed) throw new Error(CLOSED);
    // Another call may have connected while the files were read.
    this.#session =
      this.#open() ??
      connect(this.#endpoint.url, { ...tls, maxSessionMemory: SESSION_MEGABYTES_MAX })
        // Its calls end with the same error.
        .on("error", () => {});
    return this.#session;
  }

  #call(session: ClientHttp2Session, signal: Signal): ClientHttp2Stream {
    const { headers, isCompressed, timeoutMs } = this.#endpoint;
    return session.request({
      "user-agent": USER_AGENT,
      ...headers,
      ":method": "POST",
      ":path": `/opentelemetry.proto.collector.${SERVICES[signal]}/Export`,
      "content-type": "application/grpc",
      "grpc-timeout": `${Math.min(timeoutMs, TIMEOUT_MS_MAX)}m`,
      ...(isCompressed ? { "grpc-encoding": "gzip" } : {}),
      te: "trailers",
    });
  }
}

/** The status comes after the response, or with its head if there is none. */
function readAnswer(stream: ClientHttp2Stream): Promise<Answer> {
  const fields: IncomingHttpHeaders = {};
  const keep = (headers: IncomingHttpHeaders) => Object.assign(fields, headers);
  let body = Buffer.alloc(0);
  let failure: Error | undefined;
  stream.on("response", keep).on("trailers", keep);
  stream.on("data", (chunk: Buffer) => {
    if (body.length < RESPONSE_BYTES_MAX) body = Buffer.concat([body, chunk]);
  });
  // A collector may answer before it has read the call, which then ends only when it is closed.
  stream.on("end", () => stream.close());
  stream.on("error", (error) => {
    failure = error;
  });
  return new Promise((resolve) => {
    stream.on("close", () => {
      const isBroken = failure !== undefined && fields["grpc-status"] === undefined;
      resolve(isBroken ? awayBecause(failure) : answerOf(fields, body));
    });
  });
}

function answerOf(fields: IncomingHttpHeaders, body: Buffer): Answer {
  const status = fields["grpc-status"];
  if (status === "0") return takenOf(messageIn(body), false);
  if (status === undefined) {
    const http = Number(fields[":status"] ?? 200);
    const what = http === 200 ? "it closed the call" : `it returned HTTP status ${http}`;
    const outcome = http === 200 || BUSY.has(http) ? "away" : "refused";
    return { outcome, why: `${what}; is this its gRPC port?` };
  }
  const said = shortened(decoded(String(fields["grpc-message"] ?? "")));
  const why = `it returned status ${status}${said === "" ? "" : `: ${said}`}`;
  const details = Buffer.from(String(fields["grpc-status-details-bin"] ?? ""), "base64");
  const retryAfterMs = retryDelayMsOf(details);
  const mayRecover = Number(status) === RESOURCE_EXHAUSTED && retryAfterMs !== undefined;
  if (!mayRecover && !AWAY.has(Number(status))) return { outcome: "refused", why };
  return { outcome: "away", why, retryAfterMs };
}

/** Empty if it cannot be read. Servers compress their response if the call was compressed. */
function messageIn(body: Buffer): Buffer {
  const message = body.subarray(PREFIX_BYTES);
  try {
    return body[0] === 1 ? gunzipSync(message, { maxOutputLength: RESPONSE_BYTES_MAX }) : message;
  } catch {
    return Buffer.alloc(0);
  }
}
