import { randomBytes } from "node:crypto";
import { once } from "node:events";
import net from "node:net";
import { expect, it } from "vitest";
import { shareReads } from "../../../transport/loop/shared-reads.ts";
import { portOf } from "../http/rig.ts";

it("a socket that is being read delivers the rest, and its end, through one buffer", async () => {
  const sent = randomBytes(2_000_000);
  const server = net.createServer((socket) => socket.end(sent));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = net.connect(portOf(server), "127.0.0.1");
  const chunks: Buffer[] = [];
  const buffers = new Set<ArrayBufferLike>();
  socket.on("data", (first: Buffer) => {
    chunks.push(first);
    shareReads(socket, (chunk) => {
      chunks.push(Buffer.from(chunk));
      buffers.add(chunk.buffer);
    });
  });
  await once(socket, "end");
  expect([Buffer.concat(chunks).equals(sent), buffers.size]).toEqual([true, 1]);
  server.close();
});
