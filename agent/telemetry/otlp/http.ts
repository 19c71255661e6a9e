/** Sends each batch to a collector by one HTTP request, as JSON or protobuf, over connections that are kept. */
import http from "node:http";
import https from "node:https";
import { getOrCreate } from "../../../core/collections/maps.ts";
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
  USER_AGENT,
} from "./collector.ts";
import { stringifyExport } from "./json.ts";
import { encodeExport } from "./protobuf.ts";
import { reasonOf, takenOf } from "./responses.ts";

/** OTLP forbids retries after any other status. */
const BUSY: ReadonlySet<number> = new Set([429, 502, 503, 504]);
/** The redirects that keep the method and the body. */
const MOVED: ReadonlySet<number> = new Set([307, 308]);
const REDIRECTS_MAX = 5;

interface Response {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

export class HttpCollector implements Collector {
  readonly #endpoint: OtlpEndpoint;
  readonly #calls = new Set<AbortController>();
  /** By the scheme of the URL. */
  readonly #pools = new Map<string, http.Agent>();
  #tls: ReturnType<typeof readTls> | undefined;

  constructor(endpoint: OtlpEndpoint) {
    this.#endpoint = endpoint;
  }

  async send(signal: Signal, body: object): Promise<Answer> {
    const { protocol, isCompressed, timeoutMs } = this.#endpoint;
    const isJson = protocol === "http/json";
    const plain = isJson ? Buffer.from(stringifyExport(signal, body)) : encodeExport(signal, body);
    const call = new AbortController();
    const timer = setTimeout(() => call.abort(silence(timeoutMs)), timeoutMs);
    this.#calls.add(call);
    try {
      const bytes = isCompressed ? await compress(plain) : plain;
      return answerOf(await this.#follow(bytes, call.signal), isJson);
    } catch (error) {
      this.#tls = undefined;
      return awayBecause(call.signal.reason ?? error);
    } finally {
      clearTimeout(timer);
      this.#calls.delete(call);
    }
  }

  close(): void {
    for (const call of this.#calls) call.abort(new Error(CLOSED));
    for (const pool of this.#pools.values()) pool.destroy();
  }

  async #follow(bytes: Buffer, signal: AbortSignal): Promise<Response> {
    const { protocol, isCompressed, headers: given } = this.#endpoint;
    const first = new URL(this.#endpoint.url);
    this.#tls ??= readTls(this.#endpoint.tls);
    const tls = await this.#tls;
    for (let url = first, redirects = 0; ; redirects += 1) {
      const headers = {
        "user-agent": USER_AGENT,
        // They hold credentials, which are meant for one server.
        ...(url.origin === first.origin ? given : {}),
        "content-type": protocol === "http/json" ? "application/json" : "application/x-protobuf",
        ...(isCompressed ? { "content-encoding": "gzip" } : {}),
      };
      const agent = this.#poolFor(url);
      const response = await post(url, { ...tls, headers, agent, signal }, bytes);
      const { location } = response.headers;
      const next = MOVED.has(response.status) && location ? URL.parse(location, url.href) : null;
      const isSafe = next?.protocol === "https:" || next?.protocol === url.protocol;
      if (next === null || !isSafe || redirects === REDIRECTS_MAX) return response;
      url = next;
    }
  }

  #poolFor({ protocol }: URL): http.Agent {
    const proxy = process.env["NODE_USE_ENV_PROXY"] === "1" ? { proxyEnv: process.env } : {};
    const { Agent } = protocol === "https:" ? https : http;
    return getOrCreate(this.#pools, protocol, () => new Agent({ keepAlive: true, ...proxy }));
  }
}

function post(url: URL, options: https.RequestOptions, bytes: Buffer): Promise<Response> {
  const { request } = url.protocol === "https:" ? https : http;
  return new Promise((resolve, reject) => {
    const onResponse = (response: http.IncomingMessage) => {
      const { statusCode: status = 0, headers } = response;
      const chunks: Buffer[] = [];
      let length = 0;
      response.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        length += chunk.length;
        if (length > RESPONSE_BYTES_MAX) response.destroy();
      });
      // The status counts even if the body breaks off.
      response.on("error", () => {});
      response.on("close", () => resolve({ status, headers, body: Buffer.concat(chunks) }));
    };
    request(url, { ...options, method: "POST" }, onResponse)
      .on("error", reject)
      .end(bytes);
  });
}

function answerOf({ status, headers, body }: Response, wasJson: boolean): Answer {
  const type = headers["content-type"] ?? (wasJson ? "application/json" : "application/x-protobuf");
  if (
    status >= 200 &&
    status < 300 &&
    type.startsWith("text/html") &&
    /<html|<!doctype/i.test(String(body))
  ) {
    return {
      outcome: "refused",
      why: "it returned a web page, so the endpoint is not a collector's",
    };
  }
  if (status >= 200 && status < 300) return takenOf(body, !type.includes("protobuf"));
  const said = reasonOf(body, type);
  const why = `it returned ${status}${said === "" ? "" : `: ${said}`}`;
  if (!BUSY.has(status)) return { outcome: "refused", why };
  return { outcome: "away", why, retryAfterMs: retryAfterMsOf(headers["retry-after"] ?? "") };
}

/** The field holds seconds or a date. */
function retryAfterMsOf(value: string): number | undefined {
  const ms = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - Date.now();
  return ms > 0 ? ms : undefined;
}
