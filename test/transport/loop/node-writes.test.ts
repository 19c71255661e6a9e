import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { expect, it } from "vitest";
import { memory, SCRATCH } from "../../../core/bytes/arena.ts";
import { writeByNode } from "../../../transport/loop/node-writes.ts";

it.each([10, 5_000])("queued writes of %i bytes hold little more memory than that", (bytes) => {
  const WRITES = 200;
  const chunks: Buffer[] = [];
  const socket = new Writable({
    write(chunk, _encoding, done) {
      chunks.push(chunk);
      done();
    },
  });
  socket.cork();
  for (let write = 0; write < WRITES; write += 1) {
    memory.fill(write, SCRATCH, SCRATCH + bytes);
    writeByNode(socket as Socket, SCRATCH, bytes);
  }
  socket.uncork();
  expect(chunks.filter((chunk, at) => chunk.equals(Buffer.alloc(bytes, at)))).toHaveLength(WRITES);
  const held = [...new Set(chunks.map(({ buffer }) => buffer))];
  const heldBytes = held.reduce((sum, { byteLength }) => sum + byteLength, 0);
  expect(heldBytes).toBeLessThan(WRITES * bytes + 256 * 1024);
});
