/**
 * One end of many idle streams, in a process of its own because each takes a file descriptor. It serves all kinds of
 * streams, reports its ports, and opens streams when it is asked to.
 */
import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";

export type StreamKind = "websocket" | "tcp" | "events" | "grpc";

export interface Ports {
  readonly http: number;
  readonly tcp: number;
  readonly grpc: number;
}

/** Opens streams, or lets each open one carry a byte there and back. The answer is how many succeeded. */
export type Order =
  | { readonly open: StreamKind; readonly port: number; readonly count: number }
  | { readonly echo: true };

const AT_ONCE = 100;
/** An agent takes up to this long to find that a stream is idle, and accepts only so many new ones meanwhile. */
const ROUND_MS = 25;
const GRPC = { "content-type": "application/grpc" };
const UPGRADE = "Connection: Upgrade\r\nUpgrade: websocket\r\n";
const get = (fields: string) => `GET / HTTP/1.1\r\nHost: localhost\r\n${fields}\r\n`;
const OPENINGS = {
  websocket: get(UPGRADE),
  events: get("Accept: text/event-stream\r\n"),
  tcp: "!",
};

function answer(request: string): string {
  if (request.includes("websocket")) return `HTTP/1.1 101 Switching Protocols\r\n${UPGRADE}\r\n`;
  if (request.includes("event-stream"))
    return "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  return request.startsWith("GET") ? "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok" : request;
}

function serveBytes(socket: net.Socket): void {
  socket.on("error", () => {});
  socket.on("data", (piece) => socket.write(answer(String(piece))));
}

function serveCall(stream: http2.ServerHttp2Stream): void {
  stream.on("error", () => {});
  stream.respond({ ":status": 200, ...GRPC });
  stream.on("data", (piece) => stream.write(piece));
}

async function listen(server: net.Server): Promise<number> {
  await once(server.listen({ port: 0, host: "127.0.0.1", backlog: 4_096 }), "listening");
  return (server.address() as net.AddressInfo).port;
}

type Duplex = net.Socket | http2.ClientHttp2Stream;

const opened: { readonly kind: StreamKind; readonly stream: Duplex }[] = [];
const sessions = new Map<number, http2.ClientHttp2Session>();

/** Sends the text. Resolves with what comes back, or "" if the stream ends instead. */
function exchange(stream: Duplex, text: string): Promise<string> {
  if (stream.destroyed) return Promise.resolve("");
  return new Promise((resolve) => {
    const onClose = () => resolve("");
    stream.once("close", onClose).once("data", (piece) => {
      stream.off("close", onClose);
      resolve(String(piece));
    });
    stream.write(text);
  });
}

function call(port: number): Duplex {
  const session =
    sessions.get(port) ?? http2.connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 1_000 });
  sessions.set(port, session);
  return session.request({ ":method": "POST", ":path": "/test.Watch/Watch", ...GRPC });
}

async function openOne(kind: StreamKind, port: number): Promise<boolean> {
  const stream = kind === "grpc" ? call(port) : net.connect(port, "127.0.0.1");
  stream.on("error", () => {});
  const text = await exchange(stream, kind === "grpc" ? "!" : OPENINGS[kind]);
  const isOpen = /^(?:!|HTTP\/1\.1 (?:101|200))/.test(text);
  if (isOpen) opened.push({ kind, stream });
  else stream.destroy();
  return isOpen;
}

async function inRounds(count: number, run: (at: number) => Promise<boolean>): Promise<number> {
  let succeeded = 0;
  for (let from = 0; from < count; from += AT_ONCE) {
    const round = Array.from({ length: Math.min(AT_ONCE, count - from) }, (_, at) =>
      run(from + at),
    );
    succeeded += (await Promise.all(round)).filter(Boolean).length;
    await new Promise((resolve) => setTimeout(resolve, ROUND_MS));
  }
  return succeeded;
}

/** The client of an event stream has nothing to send. */
async function isAlive(at: number): Promise<boolean> {
  const { kind, stream } = opened[at] as (typeof opened)[number];
  return kind === "events" ? !stream.destroyed : (await exchange(stream, "!")) === "!";
}

process.on("message", async (order: Order) => {
  const succeeded =
    "echo" in order
      ? await inRounds(opened.length, isAlive)
      : await inRounds(order.count, () => openOne(order.open, order.port));
  process.send?.({ succeeded });
});
process.on("disconnect", () => process.exit());
process.send?.({
  http: await listen(net.createServer(serveBytes)),
  tcp: await listen(net.createServer(serveBytes)),
  grpc: await listen(http2.createServer().on("stream", serveCall)),
} satisfies Ports);
