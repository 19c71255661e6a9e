/** Instances that reject an upload with a long response, and close the connection. */
import { expect, it } from "vitest";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const MIB = 1024 * 1024;
const REJECTED = "HTTP/1.1 413 No\r\nConnection: close\r\n";
const BODY = "x".repeat(2 * MIB);

/** A client sends 2 MiB, and `answer` deals with the first bytes. */
function upload(answer: (instance: SimSocket) => void, isReading = true) {
  const seen = { text: "", uploadedBytes: 0 };
  let instance!: SimSocket;
  const mesh = new Mesh(3, { "default/web": "http" }, (socket) => {
    instance = socket;
    instance.onData = (piece) => {
      if (seen.uploadedBytes === 0) answer(instance);
      seen.uploadedBytes += piece.length;
    };
  });
  const client = mesh.http();
  client.onData = (piece) => {
    seen.text += piece.toString("latin1");
  };
  if (!isReading) client.pause();
  client.write(`POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: ${2 * MIB}\r\n\r\n`);
  client.write(Buffer.alloc(2 * MIB));
  mesh.world.run(500);
  return { mesh, client, instance, seen };
}

it.each([
  ["a length", `Content-Length: ${BODY.length}\r\n\r\n${BODY}`, /x$/],
  [
    "chunks and trailers",
    `Transfer-Encoding: chunked\r\n\r\n${BODY.length.toString(16)}\r\n${BODY}\r\n0\r\nA: b\r\n\r\n`,
    /\r\n0\r\nA: b\r\n\r\n$/,
  ],
  ["the end of the connection", `\r\n${BODY}`, /\r\n0\r\n\r\n$/],
])("a response framed by %s is read before a reset discards it", (_how, rest, ending) => {
  const { mesh, client, instance, seen } = upload((socket) => {
    socket.write(REJECTED + rest);
    socket.end();
  }, false);
  instance.reset();
  client.resume();
  mesh.world.run(500);
  expect(seen.text.split("\r\n\r\n")[1]?.replace(/[^x]/g, "")).toHaveLength(BODY.length);
  expect(seen.text.slice(-20)).toMatch(ending);
  expect([mesh.streams, mesh.active]).toEqual([0, 0]);
});

it("the rest of the upload is accepted from the client, but not sent to the instance", () => {
  const { client, seen } = upload((instance) =>
    instance.write(`${REJECTED}Content-Length: 1\r\n\r\n`),
  );
  expect(seen.text).toContain(" 413 ");
  expect(client.queuedBytes).toBe(0);
  expect(seen.uploadedBytes).toBeLessThan(MIB / 4);
});

it("reading ahead has a limit, which is free again once the client has left", () => {
  const isReadToEnd = (bytes: number) => {
    const { mesh, client, instance } = upload((socket) => {
      socket.write(`${REJECTED}Content-Length: ${bytes + 1}\r\n\r\n`);
      socket.write(Buffer.alloc(bytes));
    }, false);
    const { queuedBytes } = instance;
    client.reset();
    mesh.world.run(100);
    expect([mesh.streams, mesh.active]).toEqual([0, 0]);
    return queuedBytes === 0;
  };
  expect([isReadToEnd(10 * MIB), isReadToEnd(6 * MIB)]).toEqual([false, true]);
});

it("an instance that waits for the rest of the upload is told that none follows", () => {
  const { mesh, seen } = upload((instance) => {
    instance.write(`${REJECTED}Transfer-Encoding: chunked\r\n\r\n2\r\nno\r\n`);
    instance.onEnd = () => instance.write("0\r\n\r\n");
  });
  mesh.world.run(10_000);
  expect(seen.text).toMatch(/o\r\n0\r\n\r\n$/);
  expect([mesh.streams, mesh.active]).toEqual([0, 0]);
});

it("an instance that waits for a slow client is not told so, because it might abort its response", () => {
  const { mesh, client, seen } = upload((instance) => {
    instance.write(`${REJECTED}Content-Length: ${10 * MIB}\r\n\r\n`);
    instance.write(Buffer.alloc(10 * MIB));
    instance.onEnd = () => instance.reset();
  }, false);
  mesh.world.run(10_000);
  client.resume();
  mesh.world.run(1_000);
  expect(seen.text.length).toBeGreaterThan(10 * MIB);
});
