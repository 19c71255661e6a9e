/**
 * Client of the local agent's Unix socket. Every failure becomes a GrapevineError whose message
 * names the socket and a remedy.
 */

import * as http from "node:http";
import {
  GrapevineError,
  isLocalErrorCode,
  isRequestErrorCode,
  orUndefined,
} from "../../core/errors.ts";
import type { Method, PathOf, ResponseTo } from "./contract.ts";

/** The local API answers immediately, except when joining or leaving. */
const TIMEOUT_MS = 15_000;
/** Far more than a list of 20,000 members. */
const ANSWER_BYTES_MAX = 256 * 1024 * 1024;

export interface RequestOptions {
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly timeoutMs?: number;
}

export interface SubscribeOptions {
  readonly signal: AbortSignal;
}

export class AgentClient {
  readonly socket: string;

  constructor(socket: string) {
    this.socket = socket;
  }

  /** Throws GrapevineError. An agent of an earlier release omits the fields that were added since. */
  async request<Verb extends Method, Path extends PathOf<Verb>>(
    method: Verb,
    path: Path,
    options: RequestOptions = {},
  ): Promise<ResponseTo<`${Verb} ${Path}`>> {
    const { status, text } = await this.#exchange(method, path, options);
    const json = orUndefined((): unknown => JSON.parse(text));
    if (status >= 200 && status < 300) return json as ResponseTo<`${Verb} ${Path}`>;
    throw problemError(status, json, text);
  }

  get<Path extends PathOf<"GET">>(path: Path, options?: RequestOptions) {
    return this.request("GET", path, options);
  }

  /** Yields the messages of a WebSocket until it closes normally or `signal` is aborted. */
  async *subscribe(path: string, { signal }: SubscribeOptions): AsyncGenerator<string> {
    const { openSubscription } = await import("./subscription.ts");
    yield* openSubscription(this.socket, path, signal, (cause) => this.#unreachable(cause));
  }

  #exchange(
    method: Method,
    path: string,
    { body, timeoutMs = TIMEOUT_MS }: RequestOptions,
  ): Promise<{ status: number; text: string }> {
    const payload = body === undefined ? undefined : Buffer.from(JSON.stringify(body));
    return new Promise((resolve, reject) => {
      const request = http.request({
        socketPath: this.socket,
        method,
        path,
        headers: {
          host: "grapevine",
          accept: "application/json",
          ...(payload === undefined
            ? {}
            : { "content-type": "application/json", "content-length": payload.length }),
        },
        agent: false,
      });
      const timer = setTimeout(() => {
        reject(this.#silent(method, timeoutMs));
        request.destroy();
      }, timeoutMs);
      const fail = (cause: Error) => {
        clearTimeout(timer);
        reject(this.#unreachable(cause));
      };
      request.once("error", fail);
      request.once("response", (response) => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        response.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes > ANSWER_BYTES_MAX) request.destroy(new Error("the response is too large"));
          else chunks.push(chunk);
        });
        response.once("error", fail);
        response.once("end", () => {
          clearTimeout(timer);
          resolve({
            status: response.statusCode ?? 0,
            text: Buffer.concat(chunks).toString("utf8"),
          });
        });
      });
      request.end(payload);
    });
  }

  #silent(method: Method, timeoutMs: number): GrapevineError {
    const doubt = method === "GET" ? "" : ", and may still carry out the request";
    return new GrapevineError(
      "timeout",
      `the agent at ${this.socket} did not answer within ${timeoutMs / 1000} s${doubt}; ` +
        "its log (`grapevine monitor`) may say why",
    );
  }

  #unreachable(cause: Error): GrapevineError {
    const { code } = cause as NodeJS.ErrnoException;
    const say = (why: string) =>
      new GrapevineError("agent_unreachable", `${why} ${this.socket}${remedy(code)}`, { cause });
    switch (code) {
      case "ENOENT":
        return say("no agent is running at");
      case "ECONNREFUSED":
        return say("the agent has stopped; nothing listens at");
      case "EACCES":
      case "EPERM":
        return say("permission denied for the agent's socket");
      case "ENOTSOCK":
        return say("there is a file, but no socket, at");
      case "ECONNRESET":
      case "EPIPE":
        return say("the agent closed the connection at");
      default:
        return say(`cannot reach the agent (${cause.message}) at`);
    }
  }
}

function remedy(code: string | undefined): string {
  if (code === "EACCES" || code === "EPERM") {
    return "\n  use sudo, or join the group of --socket-group (`grapevine` with the Debian package)";
  }
  return (
    "\n" +
    "  start one with `grapevine agent --dev` (or --identity FILE), or choose another socket " +
    "with --socket or GRAPEVINE_SOCKET"
  );
}

/** Converts a problem document (RFC 9457) to an error; other responses are quoted. */
function problemError(status: number, json: unknown, text: string): GrapevineError {
  const problem = typeof json === "object" && json !== null ? json : {};
  const field = (name: string): string | undefined => {
    const value: unknown = Reflect.get(problem, name);
    return typeof value === "string" && value !== "" ? value : undefined;
  };
  const code =
    field("code")
      ?.toLowerCase()
      .replace(/^err_grapevine_/, "") ?? "internal";
  const detail = field("detail") ?? field("title") ?? `status ${status}: ${text.slice(0, 500)}`;
  const cure = field("remedy");
  const known = isLocalErrorCode(code) || isRequestErrorCode(code) ? code : "internal";
  return new GrapevineError(known, cure === undefined ? detail : `${detail}\n  ${cure}`);
}
