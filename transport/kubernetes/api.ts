/** Requests to the API server of Kubernetes, in JSON. */
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { isRecord } from "../../core/trust/fields.ts";
import type { ApiServer } from "./server.ts";

const SILENCE_MS = 15_000;
const PAGE_ITEMS = 500;
const THROTTLED_ATTEMPTS_MAX = 5;
const RETRY_AFTER_MS_MAX = 60_000;
/** A watch is silent for minutes, so only TCP can find out sooner that its server is gone. */
const KEEP_ALIVE_MS = 15_000;
const QUOTED_CHARS_MAX = 300;

export class ApiError extends Error {
  /** The HTTP status; 0 if there was no usable answer. */
  readonly status: number;
  /** How long the server has asked its client to wait. */
  readonly retryAfterMs: number;

  constructor(status: number, message: string, retryAfterMs = 0) {
    super(message);
    this.status = status;
    this.retryAfterMs = Math.min(retryAfterMs, RETRY_AFTER_MS_MAX);
  }
}

export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return error instanceof ApiError && statuses.includes(error.status);
}

export interface Selectors {
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
}

export interface ListOptions<Item> extends Selectors {
  /** Drops what the caller does not need of an object, before the next page is read. */
  readonly trim?: (item: Item) => Item;
  readonly signal?: AbortSignal;
}

export interface Listing<Item> {
  readonly items: readonly Item[];
  readonly resourceVersion: string;
}

interface Page<Item> {
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
  readonly items?: readonly Item[] | null;
}

interface Call {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
  readonly silenceMs?: number;
}

/** All methods reject with an ApiError. Paths start with /api/ or /apis/. */
export class KubernetesApi {
  readonly #server: ApiServer;
  /** It keeps connections apart by their authority, so a rotated one takes effect at once. */
  readonly #connections = new Agent({ keepAlive: true, maxFreeSockets: 4, timeout: 30_000 });

  constructor(server: ApiServer) {
    this.#server = server;
  }

  get<Result>(path: string, signal?: AbortSignal): Promise<Result> {
    return this.#call({ method: "GET", path, signal });
  }

  /** Like get, but resolves with undefined if there is no such object. */
  find<Result>(path: string, signal?: AbortSignal): Promise<Result | undefined> {
    return this.get<Result>(path, signal).catch((error: unknown) => {
      if (hasStatus(error, 404)) return undefined;
      throw error;
    });
  }

  create<Result>(collection: string, body: object): Promise<Result> {
    return this.#call({ method: "POST", path: collection, body });
  }

  replace<Result>(path: string, body: object): Promise<Result> {
    return this.#call({ method: "PUT", path, body });
  }

  /** A JSON merge patch. With `metadata.resourceVersion`, it fails with 409 if the object has changed. */
  patch<Result>(path: string, body: object): Promise<Result> {
    return this.#call({ method: "PATCH", path, body });
  }

  delete(path: string, options: { readonly propagationPolicy?: string } = {}): Promise<unknown> {
    return this.#call({ method: "DELETE", path, body: options });
  }

  /** One consistent snapshot, read in pages. */
  async list<Item>(path: string, options: ListOptions<Item> = {}): Promise<Listing<Item>> {
    const { trim = (item) => item, signal } = options;
    let items: Item[] = [];
    let paging: Record<string, string> = { limit: `${PAGE_ITEMS}` };
    for (;;) {
      let page: Page<Item>;
      try {
        page = await this.get(withQuery(path, options, paging), signal);
      } catch (error) {
        if (!hasStatus(error, 410) || paging["continue"] === undefined) throw error;
        // The snapshot has expired, and the next might as well. A single page cannot.
        items = [];
        paging = {};
        continue;
      }
      const { resourceVersion, continue: next = "" } = page.metadata ?? {};
      if (resourceVersion === undefined) throw new ApiError(0, `GET ${path}: not a list`);
      for (const item of page.items ?? []) items.push(trim(item));
      if (next === "") return { items, resourceVersion };
      paging = { limit: `${PAGE_ITEMS}`, continue: next };
    }
  }

  /** Resolves once the answer starts. Its body fails after `silenceMs` without a byte. */
  stream(path: string, silenceMs: number, signal: AbortSignal): Promise<IncomingMessage> {
    return this.#open({ method: "GET", path, silenceMs, signal });
  }

  close(): void {
    this.#connections.destroy();
  }

  async #call<Result>(call: Call): Promise<Result> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const result: unknown = JSON.parse(await text(await this.#open(call)));
        if (!isRecord(result)) throw new Error("the answer is not an object");
        return result as Result;
      } catch (cause) {
        const error = cause instanceof ApiError ? cause : failure(call, cause);
        // The server has not processed a throttled request, so any method may be repeated.
        if (error.status !== 429 || attempt === THROTTLED_ATTEMPTS_MAX) throw error;
        await sleep(error.retryAfterMs, undefined, { signal: call.signal }).catch(() => {
          throw error;
        });
      }
    }
  }

  async #open(call: Call): Promise<IncomingMessage> {
    const answer = await this.#send(call).catch((cause: unknown) => {
      throw failure(call, cause);
    });
    const { statusCode: status = 0, headers } = answer;
    if (status >= 200 && status < 300) return answer;
    const body = await text(answer).catch(() => "");
    const seconds = /^\d+$/.test(headers["retry-after"] ?? "")
      ? Number(headers["retry-after"])
      : Number(status === 429);
    throw new ApiError(status, `${titleOf(call)}: ${status} ${messageIn(body)}`, seconds * 1_000);
  }

  #send({ method, path, body, signal, silenceMs = SILENCE_MS }: Call): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const { host, port } = this.#server;
      const { ca, token } = this.#server.credentials();
      const sentText = body === undefined ? "" : JSON.stringify(body);
      const headers = {
        "content-length": Buffer.byteLength(sentText),
        accept: "application/json",
        authorization: `Bearer ${token}`,
        "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
        "user-agent": "grapevine",
      };
      const agent = this.#connections;
      const timeout = Math.min(SILENCE_MS, silenceMs);
      const options = { host, port, ca, method, path, headers, agent, timeout };
      const sent = request({ ...options, ...(signal && { signal }) }, (answer) => {
        sent.setTimeout(silenceMs);
        answer.socket.setKeepAlive(true, KEEP_ALIVE_MS);
        resolve(answer);
      });
      sent.on("timeout", () => sent.destroy(new Error("the API server is silent")));
      sent.on("error", reject);
      sent.end(sentText);
    });
  }
}

export function withQuery(
  path: string,
  { labelSelector, fieldSelector }: Selectors,
  more: Readonly<Record<string, string>>,
): string {
  const query = new URLSearchParams(more);
  if (labelSelector !== undefined) query.set("labelSelector", labelSelector);
  if (fieldSelector !== undefined) query.set("fieldSelector", fieldSelector);
  return query.size === 0 ? path : `${path}?${query}`;
}

function titleOf({ method, path }: Call): string {
  return `${method} ${path.split("?")[0]}`;
}

function failure(call: Call, cause: unknown): ApiError {
  return new ApiError(0, `${titleOf(call)}: ${(cause as Error).message}`);
}

/** The server answers with a Status object, but a proxy before it may answer with anything. */
function messageIn(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    if (typeof message === "string") return message;
  } catch {
    // The text itself is the best description.
  }
  return body.trim().slice(0, QUOTED_CHARS_MAX);
}
