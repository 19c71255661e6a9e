/**
 * A real server and a real client for each protocol. A request says how the server must treat it,
 * and the client says whether it succeeded.
 */
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as net from "node:net";
import { Client, credentials, Server, ServerCredentials, status } from "@grpc/grpc-js";
import { type AgentProcess, request } from "../support/fleet.ts";

export type Treatment = "ok" | "error" | "status" | "reset" | "hang" | "forbidden";

export type Call = (treatment: Treatment, timeoutMs: number) => Promise<boolean>;

export interface Protocol {
  readonly registeredAs: string;
  readonly routeKind: string;
  /** Returns the port. A broken server fails every request. */
  serve(isBroken: boolean): Promise<number>;
  client(agent: AgentProcess, host: string): Call;
}

const cleanups: (() => void)[] = [];

export function closeAll(): void {
  for (const cleanup of cleanups.splice(0)) cleanup();
}

async function listen(server: net.Server): Promise<number> {
  server.on("connection", (socket: net.Socket) => {
    socket.on("error", () => {});
    cleanups.push(() => socket.destroy());
  });
  cleanups.push(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as net.AddressInfo).port;
}

function proxyOf({ proxy }: AgentProcess) {
  const [host = "", port] = proxy.split(":");
  return { host, port: Number(port) };
}

const pathOf = (treatment: Treatment) => `/test.Service/${treatment}`;
const treatmentOf = (path = "") => path.slice(path.lastIndexOf("/") + 1);

const http1: Protocol = {
  registeredAs: "http",
  routeKind: "HTTPRoute",
  serve: (isBroken) =>
    listen(
      http.createServer(({ url, socket }, response) => {
        const treatment = isBroken ? "error" : treatmentOf(url);
        if (treatment === "reset") socket.resetAndDestroy();
        else if (treatment !== "hang") response.writeHead(treatment === "error" ? 500 : 200).end();
      }),
    ),
  client: (agent, host) => (treatment, timeoutMs) =>
    request({
      ...proxyOf(agent),
      method: "POST",
      path: `http://${host}${pathOf(treatment)}`,
      agent: false,
      signal: AbortSignal.timeout(timeoutMs),
    }).then(
      (answer) => answer.status === 200,
      () => false,
    ),
};

function serveHttp2(isBroken: boolean): Promise<number> {
  const server = http2.createServer();
  server.on("stream", (stream, headers) => {
    const treatment = isBroken ? "error" : treatmentOf(headers[":path"]);
    stream.on("error", () => {}).resume();
    if (treatment === "reset") stream.close(http2.constants.NGHTTP2_INTERNAL_ERROR);
    else if (treatment !== "hang") {
      stream.respond({ ":status": treatment === "error" ? 500 : 200 }, { endStream: true });
    }
  });
  return listen(server);
}

const h2c: Protocol = {
  registeredAs: "h2c",
  routeKind: "HTTPRoute",
  serve: serveHttp2,
  client(agent, host) {
    const session = http2.connect(`http://${agent.proxy}`).on("error", () => {});
    cleanups.push(() => session.destroy());
    return (treatment, timeoutMs) =>
      new Promise((resolve) => {
        const headers = { ":method": "POST", ":authority": host, ":path": pathOf(treatment) };
        const stream = session.request(headers, { signal: AbortSignal.timeout(timeoutMs) });
        stream.on("response", (answer) => resolve(answer[":status"] === 200));
        stream.on("error", () => {}).on("close", () => resolve(false));
        stream.end().resume();
      });
  },
};

async function serveGrpc(isBroken: boolean): Promise<number> {
  const server = new Server();
  for (const treatment of ["ok", "status", "hang", "forbidden"] as const) {
    const handle = (_call: unknown, answer: (error: object | null, text?: string) => void) => {
      if (isBroken || treatment === "status") answer({ code: status.INTERNAL });
      else if (treatment !== "hang") answer(null, "fine");
    };
    server.register(pathOf(treatment), handle, Buffer.from, String, "unary");
  }
  cleanups.push(() => server.forceShutdown());
  const { promise, resolve } = Promise.withResolvers<number>();
  server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, port) => resolve(port));
  return promise;
}

const grpc: Protocol = {
  registeredAs: "grpc",
  routeKind: "GRPCRoute",
  serve: serveGrpc,
  client(agent, host) {
    const options = { "grpc.default_authority": host };
    const client = new Client(agent.proxy, credentials.createInsecure(), options);
    cleanups.push(() => client.close());
    return (treatment, timeoutMs) =>
      new Promise((resolve) => {
        const limits = { deadline: Date.now() + timeoutMs };
        const done = (error: unknown) => resolve(error === null);
        client.makeUnaryRequest(pathOf(treatment), Buffer.from, String, "hello", limits, done);
      });
  },
};

const tcp: Protocol = {
  registeredAs: "tcp",
  routeKind: "TCPRoute",
  serve: (isBroken) =>
    listen(
      net.createServer((socket) => {
        socket.once("data", (text) => {
          if (isBroken || String(text) === "reset") socket.resetAndDestroy();
          else socket.end("fine");
        });
      }),
    ),
  client: (agent, host) => (treatment, timeoutMs) =>
    new Promise((resolve) => {
      const socket = net.connect({ ...proxyOf(agent), signal: AbortSignal.timeout(timeoutMs) });
      let heard = "";
      socket.write(`CONNECT ${host}:80 HTTP/1.1\r\nHost: ${host}:80\r\n\r\n`);
      socket.once("data", (head) => {
        if (String(head).startsWith("HTTP/1.1 200")) socket.write(treatment);
        else socket.end();
      });
      socket.on("data", (text) => {
        heard += text;
      });
      socket.on("error", () => {}).on("close", () => resolve(heard.endsWith("fine")));
    }),
};

export const PROTOCOLS = { http1, h2c, grpc, tcp } as const;

/** A gRPC server cannot send 5xx or reset a stream, but what stands in its place can. */
export const grpcBehindProxy: Protocol = {
  ...grpc,
  serve() {
    const server = http2.createServer();
    server.on("stream", (stream, headers) => {
      const treatment = treatmentOf(headers[":path"]);
      stream.on("error", () => {}).resume();
      if (treatment === "reset") stream.close(http2.constants.NGHTTP2_INTERNAL_ERROR);
      else if (treatment === "error") stream.respond({ ":status": 502 }, { endStream: true });
      else {
        const head = { ":status": 200, "content-type": "application/grpc" };
        stream.respond(head, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(Buffer.alloc(5));
      }
    });
    return listen(server);
  },
};
