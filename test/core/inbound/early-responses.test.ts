/** Responses that are complete before their request. */
import { describe, expect, it } from "vitest";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const PART_BYTES = 50_000;
const PARTS = 10;
/** One instance, so that all requests can share a connection. */
const HOST = "Host: at-b.web.default.mesh";
const HEAD = `POST / HTTP/1.1\r\n${HOST}\r\nContent-Length: ${PART_BYTES * PARTS}\r\n\r\n`;

/** The client sends a long body, `pauseMs` after each part, while `answer` deals with its head. */
function upload(answer: (socket: SimSocket) => void, pauseMs = 50) {
  const seen = { bytes: 0, connections: 0 };
  const mesh = new Mesh(3, { "default/web": "http" }, (socket) => {
    seen.connections += 1;
    socket.onData = (piece) => {
      if (seen.bytes === 0) answer(socket);
      seen.bytes += piece.length;
    };
  });
  const client = mesh.http();
  const heard = { text: "", hasEnd: false };
  client.onData = (piece) => {
    heard.text += piece.toString("latin1");
  };
  client.onEnd = () => {
    heard.hasEnd = true;
  };
  client.write(HEAD);
  for (let part = 0; part < PARTS; part += 1) {
    client.write(Buffer.alloc(PART_BYTES, 120));
    mesh.world.run(pauseMs);
  }
  mesh.world.run(500);
  return { mesh, client, heard, seen };
}

const accept = (socket: SimSocket) =>
  socket.write("HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n");

describe("an instance that answers before the end of a request", () => {
  it.each([0, 1, 50])("receives the rest of it, and the next request (%i ms)", (pauseMs) => {
    const { mesh, client, heard, seen } = upload(accept, pauseMs);
    expect(heard.text).toContain("HTTP/1.1 202 ");
    expect(seen.bytes).toBeGreaterThan(PART_BYTES * PARTS);
    seen.bytes = 0;
    client.write(`GET / HTTP/1.1\r\n${HOST}\r\n\r\n`);
    mesh.world.run(100);
    expect(heard.text.match(/HTTP\/1\.1 202 /g)).toHaveLength(2);
    expect([heard.hasEnd, seen.connections]).toEqual([false, 1]);
  });

  it("may say that it reads no more, which the client is told", () => {
    const { heard, seen, mesh } = upload((socket) => {
      socket.write("HTTP/1.1 413 No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
      socket.end();
    });
    expect(heard.text).toMatch(/^HTTP\/1\.1 413 .*Connection: close/is);
    expect(heard.hasEnd).toBe(true);
    expect(seen.bytes).toBeLessThan(PART_BYTES * PARTS);
    expect([mesh.streams, mesh.active]).toEqual([0, 0]);
  });

  it.each([
    ["ends its response by closing", "HTTP/1.1 200 OK\r\n\r\nfine"],
    ["sends more than it announced", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfine\r\n"],
  ])("leaves no stream open if it %s", (_what, response) => {
    const { heard, mesh } = upload((socket) => {
      socket.write(response);
      socket.end();
    });
    expect(heard.text).toContain("fine");
    expect([mesh.streams, mesh.active]).toEqual([0, 0]);
  });

  it("may say so to a client that reads only once it has sent everything", () => {
    const mesh = new Mesh(3, { "default/web": "http" }, (socket) => {
      socket.onData = () => {
        socket.write("HTTP/1.1 413 No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        socket.end();
      };
    });
    const client = mesh.http();
    let text = "";
    client.onData = (piece) => {
      text += piece.toString("latin1");
    };
    client.pause();
    client.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 1000000\r\n\r\n");
    for (let part = 0; part < 100; part += 1) {
      client.write(Buffer.alloc(10_000));
      mesh.world.run(1);
    }
    client.resume();
    mesh.world.run(100);
    expect(text).toMatch(/^HTTP\/1\.1 413 /);
  });

  it("may close the connection in the middle of the rest", () => {
    const { heard, mesh } = upload((socket) => {
      accept(socket);
      let bytes = 0;
      socket.onData = (piece) => {
        bytes += piece.length;
        if (bytes > 3 * PART_BYTES) socket.reset();
      };
    });
    expect(heard.text).toContain("HTTP/1.1 202 ");
    mesh.world.run(10_000);
    expect([mesh.streams, mesh.active]).toEqual([0, 0]);
  });
});

it("a client that sends no body after a final response leaves nothing open", () => {
  const mesh = new Mesh(3, { "default/web": "http" }, (socket) => {
    socket.onData = () => {
      socket.write("HTTP/1.1 417 No\r\nContent-Length: 0\r\n\r\n");
    };
  });
  const client = mesh.http();
  client.write(HEAD.replace("Host", "Expect: 100-continue\r\nHost"));
  mesh.world.run(100);
  client.end();
  mesh.world.run(100);
  expect([mesh.streams, mesh.active]).toEqual([0, 0]);
});
