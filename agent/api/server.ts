/**
 * The local API: HTTP/1.1 with JSON, and WebSockets, over the agent's Unix socket. It serves the
 * command line and programs in any language (docs/reference/api.md). Anyone who can open the socket can
 * administer the agent, so the mode of the file is the only access control.
 */

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { createServer, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import type { Logger } from "pino";
import { GrapevineError } from "../../core/errors.ts";
import { readBeforeIdleClose } from "../../transport/http/idle-close.ts";
import { ACTORS_PATH } from "../actors/actor-socket.ts";
import type { RecordEntry } from "../audit/entry.ts";
import type { ActorSessions } from "./actor-sessions.ts";
import { handleAudited } from "./audited.ts";
import { readJson } from "./json-body.ts";
import { matchRoute } from "./match-route.ts";
import { ApiError, problemDocument } from "./problem.ts";
import { QueryParameters } from "./query.ts";
import type { Reply, Route } from "./route.ts";
import type { SocketFile } from "./socket-file.ts";
import { listenOnSocketFile } from "./socket-file.ts";
import { type StreamSources, Streams } from "./streams.ts";

const CONNECTIONS_MAX = 1_024;
const HEAD_BYTES_MAX = 16 * 1024;
/** From the first byte of a request to the end of its body. */
const REQUEST_TIMEOUT_MS = 30_000;
/** For responses in progress when the API stops. */
const CLOSE_TIMEOUT_MS = 2_000;

export interface LocalApiOptions extends StreamSources {
  readonly socketPath: string;
  /** Group that may also open the socket; its mode is then 0660 instead of 0600. */
  readonly socketGroup?: string | undefined;
  readonly routes: readonly Route[];
  readonly recordAudit: RecordEntry;
  /** Resolves once the threads that serve requests know what this one knows, and the reverse. */
  readonly settled: () => Promise<void>;
  /** Serves programs that call and host actors; if undefined, they are refused. */
  readonly actors?: ActorSessions;
  /** Requests for data that the agent gets from the mesh wait until this resolves. */
  readonly opened?: Promise<void>;
  /**
   * Buffer for each consumer of events or logs; beyond it, messages are dropped. Default 1 MiB.
   */
  readonly bufferedBytesMax?: number | undefined;
}

export class LocalApi {
  readonly #options: LocalApiOptions;
  readonly #logger: Logger;
  readonly #server: Server;
  readonly #streams: Streams;
  #file: SocketFile | undefined;
  /** Requests in progress; `close` waits for them. */
  #running = 0;
  #onIdle: (() => void) | undefined;

  constructor(options: LocalApiOptions) {
    this.#options = options;
    this.#logger = options.log.component("api");
    this.#streams = new Streams(options, options.bufferedBytesMax);
    this.#server = createServer({
      maxHeaderSize: HEAD_BYTES_MAX,
      requestTimeout: REQUEST_TIMEOUT_MS,
      // Host is meaningless on a Unix socket.
      requireHostHeader: false,
      // A server may ignore other upgrades, such as h2c.
      shouldUpgradeCallback: ({ headers }) => headers.upgrade?.toLowerCase() === "websocket",
    });
    this.#server.maxConnections = CONNECTIONS_MAX;
    readBeforeIdleClose(this.#server);
    this.#server.on("request", (request, response) => void this.#onRequest(request, response));
    this.#server.on("upgrade", async (request, socket, head) => {
      socket.on("error", () => socket.destroy());
      await options.opened;
      this.#onUpgrade(request, socket, head);
    });
    this.#server.on("clientError", (error, socket) => onClientError(error, socket));
  }

  /** Throws `socket_in_use`, `invalid_argument`, `forbidden` or the system's own error. */
  async start(): Promise<void> {
    const { socketPath: path, socketGroup: group } = this.#options;
    this.#file = await listenOnSocketFile(this.#server, { path, group });
    this.#server.on("error", (error) => this.#logger.error({ err: error }, "local API failed"));
  }

  /** Stops accepting connections, lets running requests finish for 2 s, and removes the socket. */
  async close(): Promise<void> {
    await this.#file?.remove();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    await Promise.all([this.#streams.close(), this.#options.actors?.close()]);
    this.#server.closeIdleConnections();
    if (this.#running > 0) {
      const idle = new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
      const timeout = Promise.withResolvers<void>();
      const timer = setTimeout(timeout.resolve, CLOSE_TIMEOUT_MS);
      await Promise.race([idle, timeout.promise]);
      clearTimeout(timer);
    }
    this.#server.closeAllConnections();
    await closed;
  }

  async #onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.#running += 1;
    response.once("close", () => {
      this.#running -= 1;
      if (this.#running === 0) this.#onIdle?.();
    });
    response.on("error", () => undefined);
    try {
      write(request, response, await this.#answer(request));
    } catch (error) {
      if (response.headersSent || response.destroyed) return void response.destroy();
      const document = this.#problemOf(error, request);
      const headers = error instanceof ApiError ? error.options.headers : undefined;
      write(request, response, { status: document.status, body: document }, headers);
    }
  }

  async #answer(request: IncomingMessage): Promise<Reply> {
    const url = parseUrl(request.url);
    if (Streams.serves(url.pathname)) {
      throw new ApiError("usage", `${url.pathname} is a WebSocket`, {
        status: 426,
        headers: { upgrade: "websocket", connection: "upgrade" },
      });
    }
    const { routes, settled, recordAudit } = this.#options;
    const { route, params } = matchRoute(routes, request.method ?? "", url.pathname);
    if (route.isImmediate !== true) await this.#options.opened;
    const query = new QueryParameters(url.searchParams, route.query);
    const body = route.method === "GET" ? undefined : await readJson(request, route.bodyBytesMax);
    // Requests that are over have their records.
    if (route.method === "GET") await settled();
    const reply = await handleAudited(route, { params, query, body }, recordAudit);
    // Changes that are acknowledged affect the next request.
    if (route.method !== "GET") await settled();
    return reply;
  }

  #onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    try {
      const url = parseUrl(request.url);
      const { actors } = this.#options;
      if (url.pathname === ACTORS_PATH && actors !== undefined) {
        actors.accept(request, socket, head);
        return;
      }
      if (!Streams.serves(url.pathname)) {
        throw new ApiError("not_found", `${url.pathname} is not a WebSocket`, {
          remedy: "the WebSockets are /v1/actors, /v1/events and /v1/logs",
        });
      }
      this.#streams.accept(request, socket, head, url);
    } catch (error) {
      refuse(socket, this.#problemOf(error, request));
    }
  }

  #problemOf(error: unknown, request: IncomingMessage) {
    const document = problemDocument(error);
    const where = { method: request.method, path: request.url };
    if (!(error instanceof GrapevineError))
      this.#logger.error({ err: error, ...where }, "request failed");
    else this.#logger.debug({ ...where, code: document.code }, document.detail);
    return document;
  }
}

function parseUrl(target = ""): URL {
  const url = target.startsWith("/") ? URL.parse(`http://agent${target}`) : URL.parse(target);
  if (url === null) throw new ApiError("invalid_argument", "the request target is not a URL");
  return url;
}

function write(
  request: IncomingMessage,
  response: ServerResponse,
  { status, body }: Reply,
  headers: Readonly<Record<string, string>> = {},
): void {
  const text = `${JSON.stringify(body)}\n`;
  const type = status < 400 ? "application/json" : "application/problem+json";
  // An unread body would be parsed as the next request.
  if (!request.complete) request.resume();
  response.writeHead(status, {
    "content-type": type,
    "content-length": Buffer.byteLength(text),
    "cache-control": "no-store",
    ...headers,
  });
  response.end(request.method === "HEAD" ? undefined : text);
}

/** Responds on a connection that node:http no longer handles, then closes it. */
function refuse(socket: Duplex, document: ReturnType<typeof problemDocument>): void {
  const text = `${JSON.stringify(document)}\n`;
  const head = [
    `HTTP/1.1 ${document.status} ${STATUS_CODES[document.status] ?? "Failed"}`,
    "content-type: application/problem+json",
    `content-length: ${Buffer.byteLength(text)}`,
    "connection: close",
  ];
  socket.end(`${head.join("\r\n")}\r\n\r\n${text}`);
}

function onClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
  socket.on("error", () => socket.destroy());
  if (error.code === "ECONNRESET" || !socket.writable) return void socket.destroy();
  const status =
    error.code === "HPE_HEADER_OVERFLOW"
      ? 431
      : error.code === "ERR_HTTP_REQUEST_TIMEOUT"
        ? 408
        : 400;
  const detail = status === 408 ? "the request did not arrive in time" : "this is not HTTP/1.1";
  const message = status === 431 ? `the headers are larger than ${HEAD_BYTES_MAX} bytes` : detail;
  refuse(socket, problemDocument(new ApiError("invalid_argument", message, { status })));
}
