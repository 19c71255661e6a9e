/** A server and a client that report all that they see, and know nothing of the mesh. */

/** Each port says which pod it is, and whom it takes for its caller. */
export const SERVER = `
const name = require("node:os").hostname();
const seen = (socket, headers = {}) => JSON.stringify({
  pod: name, peer: socket.remoteAddress.replace("::ffff:", ""), forwarded: headers["x-forwarded-for"] });
let isReady = true;
require("node:http").createServer({ keepAliveTimeout: 600000 }, ({ url, socket, headers }, response) => {
  if (url.startsWith("/set/")) isReady = url === "/set/ready";
  response.writeHead(url === "/ready" && !isReady ? 503 : 200).end(seen(socket, headers));
}).listen(8080);
for (const port of [8081, 8082]) require("node:http2").createServer().on("stream", (stream, headers) => {
  stream.on("error", () => {}).respond({ ":status": 200, "content-type": headers["content-type"] ?? "text/plain" });
  const answer = () => seen(stream.session.socket, headers) + "\\n";
  if (headers[":method"] === "GET") stream.end(answer());
  else stream.on("data", () => stream.write(answer()));
}).listen(port);
require("node:net").createServer((socket) => {
  const greet = () => socket.write(seen(socket) + "\\n");
  socket.on("error", () => {}).on("data", greet);
  greet();
}).listen(7000);
process.once("SIGTERM", () => setTimeout(process.exit, 3000));`;

/** Takes a list of [kind, host] on port 7777, and answers with what each has seen. Connections stay open between lists. */
export const CLIENT = `
const http = require("node:http"), http2 = require("node:http2"), net = require("node:net");
const { once } = require("node:events"), { text } = require("node:stream/consumers");
const kept = new Map(), agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
const get = (host, agent) => new Promise((resolve, reject) => http.get({ host, port: 8080, agent }, (response) =>
  text(response).then((body) => resolve(response.statusCode === 200 ? body : "status " + response.statusCode), reject)).on("error", reject));
const line = (stream) => new Promise((resolve, reject) => {
  stream.once("data", (data) => resolve(String(data))).once("error", reject).once("close", () => resolve("closed"));
  if (stream.destroyed) resolve("closed");
});
const session = (host, port) => http2.connect("http://" + (net.isIPv6(host) ? "[" + host + "]" : host) + ":" + port).on("error", () => {});
const ask = (key, open) => {
  const known = kept.get(key), stream = known ?? open().on("error", () => {});
  if (known !== undefined || key.startsWith("grpc")) stream.write("\\0\\0\\0\\0\\0");
  return line(stream).then((answer) => (answer === "closed" ? kept.delete(key) : kept.set(key, stream), answer),
    (error) => { kept.delete(key); if (known === undefined) throw error; return "closed"; });
};
const kinds = {
  http: (host) => get(host, false),
  "keep-alive": (host) => get(host, agent),
  http2: (host) => { const own = session(host, 8081); return line(own.request({ ":path": "/" })).finally(() => own.close()); },
  grpc: (host) => ask("grpc " + host, () =>
    session(host, 8082).request({ ":method": "POST", ":path": "/a.B/C", "content-type": "application/grpc", te: "trailers" })),
  tcp: (host) => { const socket = net.connect(7000, host); return line(socket).finally(() => socket.destroy()); },
  "kept tcp": (host) => ask("tcp " + host, () => net.connect(7000, host)),
};
http.createServer(async (request, response) => {
  const late = new Promise((resolve) => setTimeout(resolve, 20000, "silent").unref());
  const probes = JSON.parse(await text(request)).map(([kind, host]) =>
    Promise.race([kinds[kind](host).catch((error) => (error.cause ?? error).code), late]));
  response.end(JSON.stringify(await Promise.all(probes)));
}).listen(7777, "127.0.0.1");`;
