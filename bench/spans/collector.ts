/**
 * A collector that only counts the spans that reach it, by any protocol. Forked by the benchmark, which asks
 * for the count by message.
 */
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { buffer } from "node:stream/consumers";

/** Each span has this attribute once, and its name looks the same in JSON and protobuf. */
const MARK = Buffer.from("grapevine.service");
const EMPTY_MESSAGE = Buffer.alloc(5);

let spans = 0;

function count(body: Buffer): void {
  for (let at = body.indexOf(MARK); at >= 0; at = body.indexOf(MARK, at + 1)) spans += 1;
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

const plain = http.createServer(async (request, response) => {
  count(await buffer(request));
  response.end();
});
const grpc = http2.createServer(async (request, response) => {
  count(await buffer(request));
  response.writeHead(200, { "content-type": "application/grpc" });
  response.addTrailers({ "grpc-status": "0" });
  response.end(EMPTY_MESSAGE);
});
process.on("message", () => process.send?.({ spans }));
process.send?.({ http: await listen(plain), grpc: await listen(grpc) });
