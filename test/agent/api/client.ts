/** An HTTP client for the local API. */

import { request } from "node:http";
import { connect } from "node:net";
import type { Route } from "../../../agent/api/route.ts";
import { EventBus } from "../../../agent/telemetry/events.ts";
import { Log } from "../../../agent/telemetry/log.ts";

export interface ApiAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
  /** The shape depends on the path. */
  readonly json: ReturnType<typeof JSON.parse>;
}

/** `body` is sent as JSON, a string unchanged. */
export function call(
  socketPath: string,
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<ApiAnswer> {
  const sent = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
  // Node would send the body of a DELETE without a length.
  const length = sent === undefined ? {} : { "content-length": Buffer.byteLength(sent) };
  const options = { socketPath, method, path, headers: { ...length, ...headers }, agent: false };
  return new Promise((resolve, reject) => {
    const outgoing = request(options, (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text += chunk;
      });
      response.on("end", () => {
        const json = text === "" ? undefined : JSON.parse(text);
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text, json });
      });
    });
    outgoing.on("error", reject);
    outgoing.end(sent);
  });
}

/** Sends bytes as they are, and returns everything that comes until the end. */
export function callRaw(socketPath: string, bytes: string): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    const socket = connect(socketPath, () => socket.write(bytes));
    socket.on("data", (chunk) => {
      text += chunk;
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(text));
  });
}

/** The options of an API that has these routes, and no agent behind it. */
export function bareApi(routes: readonly Route[] = []) {
  return {
    routes,
    log: new Log({ level: "silent", sink: { write: () => {}, flush: async () => {} } }),
    events: new EventBus(() => Date.now()),
    recordAudit: () => {},
    settled: async () => {},
  };
}
