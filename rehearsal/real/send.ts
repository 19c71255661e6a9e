/** One real HTTP request through an agent's proxy. */
import * as http from "node:http";
import type { Call } from "../mesh.ts";

export interface Sending {
  readonly proxy: string;
  readonly authority: string;
  readonly isWrite: boolean;
  readonly traceparent?: string | undefined;
}

const connections = new http.Agent({ keepAlive: true });

/** Resolves with the cause of its failure, or undefined. */
export function send(call: Call, { proxy, authority, isWrite, traceparent }: Sending) {
  const [host, port] = proxy.split(":");
  const user = btoa(`${call.workload?.replace("/", ".")}:`);
  const headers = [
    ...["Host", authority, ...call.headers],
    ...(call.workload === undefined ? [] : ["Proxy-Authorization", `Basic ${user}`]),
    ...(traceparent === undefined ? [] : ["traceparent", traceparent]),
  ];
  const options = {
    host,
    port,
    headers,
    agent: connections,
    method: call.method ?? (isWrite ? "POST" : "GET"),
    path: `http://${authority}${call.path}`,
    ...(Number.isFinite(call.timeoutMs) && {
      signal: AbortSignal.timeout(Math.ceil(call.timeoutMs)),
    }),
  };
  return new Promise<string | undefined>((resolve) => {
    const unanswered = () => resolve(`${call.to}: no answer`);
    const request = http.request(options, (response) => {
      const { statusCode = 0 } = response;
      response.resume().on("close", () => {
        if (!response.complete) unanswered();
        else resolve(statusCode < 400 ? undefined : `${call.to}: status ${statusCode}`);
      });
    });
    request.on("error", unanswered).end();
  });
}
