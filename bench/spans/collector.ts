/**
 * A collector that only counts the spans that reach it, by any protocol. Forked by the benchmark, which asks
 * for the count by message.
 */
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import type { AddressInfo, Server } from "node:net";
import type { Readable } from "node:stream";

/** Each span has this attribute once, and its name looks the same in JSON and protobuf. */
const MARK = Buffer.from("grapevine.service");
const EMPTY_MESSAGE = Buffer.alloc(5);
/** A batch arrives without waiting for flow control. */
const WINDOW_BYTES = 4 * 2 ** 20;

let spans = 0;

/** Searches each chunk where it is, because joining them would copy every byte. */
async function count(body: Readable): Promise<void> {
  const overlap = MARK.length - 1;
  let tail: Buffer = Buffer.alloc(0);
  body.on("data", (chunk: Buffer) => {
    const seam = Buffer.concat([tail, chunk.subarray(0, overlap)]);
    spans += marksIn(seam) + marksIn(chunk);
    tail = (chunk.length < overlap ? seam : chunk).subarray(-overlap);
  });
  await once(body, "end");
}

function marksIn(bytes: Buffer): number {
  let marks = 0;
  for (let at = bytes.indexOf(MARK); at >= 0; at = bytes.indexOf(MARK, at + MARK.length))
    marks += 1;
  return marks;
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

const plain = http.createServer(async (request, response) => {
  await count(request);
  response.end();
});
const grpc = http2.createServer(
  { settings: { initialWindowSize: WINDOW_BYTES, maxFrameSize: WINDOW_BYTES } },
  async (request, response) => {
    await count(request);
    response.writeHead(200, { "content-type": "application/grpc" });
    response.addTrailers({ "grpc-status": "0" });
    response.end(EMPTY_MESSAGE);
  },
);
grpc.on("session", (session) => session.setLocalWindowSize(WINDOW_BYTES));
process.on("message", () => process.send?.({ spans }));
process.send?.({ http: await listen(plain), grpc: await listen(grpc) });
