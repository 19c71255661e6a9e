/** How requests share connections to an instance that never closes one itself. */
import { describe, expect, it } from "vitest";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

/** Sends requests to one instance, with a pause after each. */
function converse(method: string, pauseMs: number, keepAlive = "") {
  const open = new Set<SimSocket>();
  let opened = 0;
  const mesh = new Mesh(1, { "default/web": "http" }, (socket) => {
    opened += 1;
    open.add(socket);
    socket.onEnd = () => open.delete(socket);
    let asked = "";
    socket.onData = (piece) => {
      asked += piece;
      if (!asked.endsWith("\r\n\r\n")) return;
      asked = "";
      socket.write(`HTTP/1.1 200 OK\r\n${keepAlive}Content-Length: 0\r\n\r\n`);
    };
  });
  const client = mesh.http();
  let text = "";
  client.onData = (piece) => {
    text += piece;
  };
  for (let count = 0; count < 20; count += 1) {
    client.write(
      `${method} / HTTP/1.1\r\nHost: at-b.web.default.mesh\r\nContent-Length: 0\r\n\r\n`,
    );
    mesh.world.run(pauseMs);
  }
  const answers = text.split("200 OK").length - 1;
  return { answers, open: open.size, opened };
}

describe("connections to an instance", () => {
  it("are used again, and closed when they have been idle for long", () => {
    expect(converse("GET", 3_500)).toEqual({ answers: 20, open: 1, opened: 1 });
    const { answers, open } = converse("GET", 4_400);
    expect(answers).toBe(20);
    expect(open).toBeLessThanOrEqual(1);
  });

  it("take requests that must not run twice only if the server surely keeps them open", () => {
    expect(converse("POST", 500).opened).toBe(1);
    expect(converse("POST", 1_500).opened).toBe(20);
    expect(converse("POST", 1_500, "Keep-Alive: timeout=5\r\n").opened).toBe(1);
  });
});
