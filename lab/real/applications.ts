/**
 * The programs behind the instances of a real run: a small HTTP server for each, which reads a
 * request completely and responds after a while. If the plan says so, it fails, is slow, or never
 * responds.
 */
import * as http from "node:http";
import type { ApplicationMode } from "../../sim/node/application.ts";
import type { TraceEventOf } from "../../sim/trace.ts";
import {
  type Content,
  type Payload,
  PayloadReader,
  payloadOf,
  requestContent,
  responseContent,
  statusOf,
} from "../../sim/workload/payload.ts";

export const REQUEST_HEADER = "x-sim-request";
const SERVICE_MS = 2;
const SLOW_MS = 3_000;
const FAILED = 503;

export type Execution = Omit<TraceEventOf<"executed">, "at" | "kind">;

/** A complete request starts to take effect. */
export type OnExecuted = (executed: Execution) => void;

export class Applications {
  readonly #modes = new Map<number, ApplicationMode>();
  readonly #ports = new Map<string, number>();
  readonly #servers: http.Server[] = [];
  readonly #onExecuted: OnExecuted;

  constructor(onExecuted: OnExecuted) {
    this.#onExecuted = onExecuted;
  }

  /** Sets the behaviour of all applications on a node. */
  behave(node: number, mode: ApplicationMode): void {
    this.#modes.set(node, mode);
  }

  /** The port of an instance, which is started if necessary. */
  async portOf(node: number, instance: string): Promise<number> {
    const key = `${node} ${instance}`;
    const known = this.#ports.get(key);
    if (known !== undefined) return known;
    const server = http.createServer((request, response) => {
      const payload = payloadOf(request.url ?? "");
      const reader = payload && new PayloadReader(requestContent(payload));
      request.on("data", (chunk: Buffer) => reader?.add(chunk));
      request.once("end", () => {
        const flaw = reader?.end(request.rawTrailers) ?? `no request was sent for ${request.url}`;
        const name = String(request.headers[REQUEST_HEADER]);
        this.#serve(payload, { node, instance, request: name, flaw }, response);
      });
    });
    this.#servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    const port = typeof address === "object" && address !== null ? address.port : 0;
    this.#ports.set(key, port);
    return port;
  }

  close(): void {
    for (const server of this.#servers) {
      server.close();
      server.closeAllConnections();
    }
  }

  #serve(
    payload: Payload | undefined,
    arrived: Omit<Execution, "status">,
    response: http.ServerResponse,
  ): void {
    const mode = this.#modes.get(arrived.node) ?? "well";
    const known = payload ?? { id: 0, requestBytes: 0, responseBytes: 0 };
    const status = mode === "errors" ? FAILED : statusOf(known);
    this.#onExecuted({ ...arrived, status });
    if (mode === "hangs") return;
    const answer = () => {
      const content = responseContent(known);
      response.writeHead(status, framingOf(content));
      sendBody(response, content);
    };
    setTimeout(answer, mode === "slow" ? SLOW_MS : SERVICE_MS).unref();
  }
}

export function framingOf({ body }: Content): Record<string, string> {
  return body === "chunked"
    ? { "transfer-encoding": "chunked" }
    : { "content-length": String(body) };
}

/** Ends the message with its body and trailers. */
export function sendBody(message: http.OutgoingMessage, { bytes, trailers }: Content): void {
  const [name, value] = trailers;
  if (name !== undefined && value !== undefined) message.addTrailers([[name, value]]);
  message.end(bytes);
}
