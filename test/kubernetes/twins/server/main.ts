/** Runs in a pod, and knows nothing of the mesh. Each port says which pod it is, and whom it takes for its caller. */
import { createServer as createHttpServer, type IncomingHttpHeaders } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createServer, type Server, type Socket } from "node:net";
import { hostname } from "node:os";

let isReady = true;
/** After SIGTERM, it serves until it is told to exit. */
let isLingering = false;

const listeners: Server[] = [];
const connections = new Set<Socket>();

function listen(server: Server, port: number): void {
  listeners.push(server.listen(port));
  server.on("connection", (socket: Socket) => {
    connections.add(socket.on("close", () => connections.delete(socket)));
  });
}

/** As a crash would, but without a restart by the kubelet. */
function crash(): void {
  for (const listener of listeners) listener.close();
  for (const socket of connections) socket.destroy();
  setInterval(() => {}, 3_600_000);
}

function report(socket: Socket | undefined, headers: IncomingHttpHeaders = {}): string {
  const peer = socket?.remoteAddress?.replace("::ffff:", "");
  return `${JSON.stringify({ pod: hostname(), peer, forwarded: headers["x-forwarded-for"] })}\n`;
}

const http = createHttpServer(
  { keepAliveTimeout: 3_600_000 },
  ({ url, socket, headers }, response) => {
    if (url === "/set/ready") isReady = true;
    if (url === "/set/unready") isReady = false;
    if (url === "/set/lingering") isLingering = true;
    if (url === "/set/crashed") response.on("close", crash);
    if (url === "/set/exited") response.on("close", () => process.exit());
    response.writeHead(url === "/ready" && !isReady ? 503 : 200).end(report(socket, headers));
  },
);
listen(http, 8080);

for (const port of [8081, 8082]) {
  const http2 = createHttp2Server().on("stream", (stream, headers: IncomingHttpHeaders) => {
    const answer = () => report(stream.session?.socket, headers);
    stream.on("error", () => {});
    stream.respond({ ":status": 200, "content-type": headers["content-type"] ?? "text/plain" });
    if (headers[":method"] === "GET") stream.end(answer());
    else stream.on("data", () => stream.write(answer()));
  });
  listen(http2, port);
}

// It speaks first, after each message, and once more after the client's last.
const tcp = createServer({ allowHalfOpen: true }, (socket) => {
  const greeting = report(socket);
  socket.on("error", () => {});
  socket.on("data", () => socket.write(greeting));
  socket.on("end", () => socket.end(greeting));
  socket.write(greeting);
});
listen(tcp, 7000);

process.on("SIGTERM", () => {
  if (!isLingering) process.exit();
});
