/**
 * The admin listener: the dashboard for people, and /metrics, /healthz and /readyz for Prometheus and
 * load balancers. It is read-only, but web pages must not read it through a user's browser either:
 * requests with a foreign Host (DNS rebinding) or Origin are refused.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, isIP } from "node:net";
import { gzipSync } from "node:zlib";
import { GrapevineError } from "../../core/errors.ts";
import { readBeforeIdleClose } from "../../transport/http/idle-close.ts";
import { type Dashboard, fileOf, login } from "./dashboard.ts";
import type { Exemplar, MetricsRegistry } from "./metrics.ts";

const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";
const OPEN_METRICS_TYPE = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const TEXT_TYPE = "text/plain; charset=utf-8";
/** Far more than the few scrapers and probes need. */
const CONNECTIONS_MAX = 256;
const REQUEST_TIMEOUT_MS = 10_000;

export interface Readiness {
  readonly ready: boolean;
  /** Why the agent is not ready. */
  readonly reasons: readonly string[];
}

export interface AdminOptions {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly registry: MetricsRegistry;
  /** For scrapers that accept them. */
  readonly exemplars?: () => readonly Exemplar[];
  readonly readiness: () => Readiness;
  /** Without it, only machines are served. */
  readonly dashboard?: Dashboard;
}

export interface AdminListener {
  /** HOST:PORT with the actual port. */
  readonly address: string;
  close(): Promise<void>;
}

export interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Rejects with `address_in_use` or the system's own error. */
export async function createAdminListener(options: AdminOptions): Promise<AdminListener> {
  const { host, port } = options;
  const server = createServer({ maxHeaderSize: 16 * 1024, requestTimeout: REQUEST_TIMEOUT_MS });
  server.maxConnections = CONNECTIONS_MAX;
  readBeforeIdleClose(server);
  server.on("request", async (request, response) => {
    response.on("error", () => undefined);
    write(request, response, await answer(request, options));
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => reject(listenError(error, host, port)));
    server.listen({ host, port }, resolve);
  });
  const bound = server.address() as AddressInfo;
  const shown = bound.family === "IPv6" ? `[${bound.address}]` : bound.address;
  return {
    address: `${shown}:${bound.port}`,
    close: async () => {
      await new Promise<void>((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      });
    },
  };
}

function listenError(error: NodeJS.ErrnoException, host: string, port: number): Error {
  if (error.code !== "EADDRINUSE") return error;
  return new GrapevineError(
    "address_in_use",
    `the admin address ${host}:${port} is in use; choose another with --admin HOST:PORT or "off"`,
    { cause: error },
  );
}

async function answer(request: IncomingMessage, options: AdminOptions): Promise<Answer> {
  const host = request.headers.host;
  if (host === undefined || !isOwnHost(host, options.host)) {
    return refusal(403, "unknown Host header; use an IP address or localhost");
  }
  const { origin } = request.headers;
  if (origin !== undefined && origin !== `http://${host}`) {
    return refusal(403, "requests from other origins are refused");
  }
  const url = URL.parse(`http://agent${request.url}`);
  const page = url === null ? undefined : pageOf(url, request, options);
  if (page === undefined) return refusal(404, "not found; / lists the available paths");
  if (request.method !== "GET" && request.method !== "HEAD") {
    return { ...refusal(405, "read-only: use GET"), headers: { allow: "GET, HEAD" } };
  }
  return await page();
}

type Page = () => Answer | Promise<Answer>;

function pageOf(url: URL, { headers }: IncomingMessage, options: AdminOptions): Page | undefined {
  const { dashboard, registry } = options;
  const isForPeople = headers.accept?.includes("text/html") === true;
  const { pathname } = url;
  if (dashboard !== undefined) {
    if (pathname === "/" && isForPeople) return () => fileOf("/index.html");
    if (pathname.startsWith("/assets/")) return () => fileOf(pathname);
    if (pathname === "/login") return () => login(dashboard, url);
    if (pathname.startsWith("/v1/mesh/")) return () => dashboard.ask(url, headers.cookie);
  }
  switch (pathname) {
    case "/":
      return () =>
        text(
          200,
          "grapevine agent: open this address in a browser\n\n/metrics\n/healthz\n/readyz\n/v1/mesh/overview\n",
        );
    case "/metrics":
      return () => {
        if (headers.accept?.includes("application/openmetrics-text") !== true) {
          return { status: 200, type: METRICS_TYPE, body: registry.expose() };
        }
        const body = registry.exposeOpenMetrics(options.exemplars?.() ?? []);
        return { status: 200, type: OPEN_METRICS_TYPE, body };
      };
    case "/healthz":
      return () => text(200, "ok\n");
    case "/readyz":
      return () => {
        const { ready, reasons } = options.readiness();
        return ready ? text(200, "ready\n") : text(503, `not ready: ${reasons.join(", ")}\n`);
      };
    default:
      return undefined;
  }
}

/** Accepts IP addresses, localhost and the configured name, none of which can be rebound. */
function isOwnHost(header: string, bound: string): boolean {
  const match = /^(?:\[([^\]]+)\]|([^:]+))(?::\d{1,5})?$/.exec(header.toLowerCase());
  const name = match?.[1] ?? match?.[2];
  if (name === undefined) return false;
  return isIP(name) !== 0 || name === "localhost" || name === bound.toLowerCase();
}

export function text(status: number, body: string): Answer {
  return { status, type: TEXT_TYPE, body };
}

function refusal(status: number, message: string): Answer {
  return text(status, `${message}\n`);
}

/** Shorter answers are not worth the time. */
const COMPRESSED_BYTES_MIN = 1_024;

function write(request: IncomingMessage, response: ServerResponse, result: Answer): void {
  // Discards the body.
  request.resume();
  const plain = Buffer.from(result.body);
  const accepted = String(request.headers["accept-encoding"] ?? "");
  const isCompressed = plain.length >= COMPRESSED_BYTES_MIN && /\bgzip\b/.test(accepted);
  const body = isCompressed ? gzipSync(plain, { level: 1 }) : plain;
  response.writeHead(result.status, {
    "content-type": result.type,
    "content-length": body.length,
    "cache-control": "no-store",
    vary: "accept, accept-encoding",
    "x-content-type-options": "nosniff",
    ...(isCompressed ? { "content-encoding": "gzip" } : {}),
    ...result.headers,
  });
  response.end(request.method === "HEAD" ? undefined : body);
}
