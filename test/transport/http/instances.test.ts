import type net from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import type { RawHeaders, RequestHead, ResponseHead } from "../../../core/http/message.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { until } from "../../support/polling.ts";
import { Rig } from "./rig.ts";

const HEAD: RequestHead = {
  kind: "http",
  method: "GET",
  path: "/",
  authority: "web.mesh",
  headers: ["Host", "web.mesh"],
  body: 0,
  upgrade: undefined,
  expectContinue: false,
};

class Recorder implements ExchangeObserver {
  head: ResponseHead | undefined;
  informational: number[] = [];
  body = "";
  trailers: RawHeaders | undefined;
  error: GrapevineError | undefined;
  onRequestDrain(): void {}
  onInformational(head: ResponseHead): void {
    this.informational.push(head.status);
  }
  onHead(head: ResponseHead): void {
    this.head = head;
  }
  onBody(chunk: Uint8Array): void {
    this.body += Buffer.from(chunk).toString("latin1");
  }
  onEnd(trailers: RawHeaders): void {
    this.trailers = trailers;
  }
  onError(error: GrapevineError): void {
    this.error = error;
  }
  get isOver(): boolean {
    return this.trailers !== undefined || this.error !== undefined;
  }
}

let rig: Rig;
beforeEach(() => {
  rig = new Rig({ responseHeadIdleMs: 150, connectTimeoutMs: 1_000 });
});
afterEach(() => rig.close());

function open(name: string, head: Partial<RequestHead>, result: Recorder): Exchange {
  const service = `default/${name}` as ServiceKey;
  const front = {
    head: { ...HEAD, ...head },
    destination: { kind: "mesh", service, instance: undefined, port: 80 },
    key: undefined,
    listener: "test",
    remote: "127.0.0.1:1",
  } as const;
  return openExchange(rig.path.requests, front, result).exchange;
}

async function ask(name: string, head: Partial<RequestHead> = {}): Promise<Recorder> {
  const result = new Recorder();
  open(name, head, result).endBody([]);
  expect(result.isOver).toBe(false);
  await until(() => result.isOver);
  return result;
}

/** A server that answers the nth request on each connection with the nth string. */
function scripted(...answers: (string | ((socket: net.Socket) => void))[]) {
  return (socket: net.Socket) => {
    let at = 0;
    socket.on("data", () => {
      const answer = answers[Math.min(at, answers.length - 1)];
      at += 1;
      if (typeof answer === "string") socket.write(answer, "latin1");
      else answer?.(socket);
    });
  };
}

const OK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

describe("connections to a target", () => {
  it("are reused and counted", async () => {
    let connections = 0;
    await rig.serveRaw("web", (socket) => {
      connections += 1;
      scripted(OK)(socket);
    });
    for (let round = 0; round < 3; round += 1) expect((await ask("web")).body).toBe("ok");
    expect(connections).toBe(1);
    expect(rig.connections()).toMatchObject([{ active: 0, idle: 1 }]);
  });

  it("are not reused after Connection: close, excess bytes, or a response before the request's end", async () => {
    let connections = 0;
    const count = (serve: (socket: net.Socket) => void) => (socket: net.Socket) => {
      connections += 1;
      serve(socket);
    };
    await rig.serveRaw(
      "close",
      count(scripted(OK.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n"))),
    );
    await rig.serveRaw("excess", count(scripted(`${OK}HTTP/1.1 200 OK\r\n\r\nstolen`)));
    for (const name of ["close", "excess"]) {
      connections = 0;
      expect((await ask(name)).body).toBe("ok");
      expect((await ask(name)).body).toBe("ok");
      expect(connections).toBe(2);
    }
    await rig.serveRaw("early", scripted(OK));
    const result = new Recorder();
    open("early", { method: "POST", body: 10 }, result).writeBody(Buffer.from("12345"));
    await until(() => result.isOver);
    expect(result.body).toBe("ok");
    // The two earlier connections were closed as well, so the pools are empty.
    await until(() => rig.connections().length === 0);
  });

  it("are closed on unsolicited bytes", async () => {
    let peer: net.Socket | undefined;
    await rig.serveRaw("web", (socket) => {
      peer = socket;
      scripted(OK)(socket);
    });
    await ask("web");
    peer?.write("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil");
    await until(() => rig.connections().length === 0);
    expect((await ask("web")).body).toBe("ok");
  });

  it("retry a POST once, if the reused connection was reset before anything was written", async () => {
    const peers: net.Socket[] = [];
    await rig.serveRaw("web", (socket) => {
      peers.push(socket);
      scripted(OK)(socket);
    });
    await ask("web");
    // The reset reaches this process's kernel at once, but its event loop only after the write.
    peers[0]?.resetAndDestroy();
    const result = await ask("web", { method: "POST" });
    expect(result.error).toBeUndefined();
    expect(result.body).toBe("ok");
    expect(peers).toHaveLength(2);
  });

  it("report that a POST may have run when a reused connection breaks before the response", async () => {
    await rig.serveRaw(
      "web",
      scripted(OK, (socket) => socket.resetAndDestroy()),
    );
    await ask("web");
    const { error } = await ask("web", { method: "POST" });
    expect(error).toMatchObject({ short: "upstream_reset", executed: "unknown" });
  });
});

describe("responses", () => {
  it("may last until the connection ends", async () => {
    await rig.serveRaw(
      "web",
      scripted((socket) => socket.end("HTTP/1.0 200 OK\r\n\r\nall of it")),
    );
    const result = await ask("web");
    expect(result.head?.body).toBe("chunked");
    expect(result.body).toBe("all of it");
    expect(result.error).toBeUndefined();
  });

  it("may be preceded by 1xx responses and followed by trailers", async () => {
    const text =
      "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" +
      "2;x\r\nok\r\n0\r\nX-Sum: 1\r\n\r\n";
    await rig.serveRaw("web", scripted(text));
    const result = await ask("web");
    expect(result.informational).toEqual([103]);
    expect(result.body).toBe("ok");
    expect(result.trailers).toEqual(["X-Sum", "1"]);
  });

  it.each([
    ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"],
    ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\nab"],
    ["HTTP/1.1 200 OK\r\nTransfer-Encoding: xchunked\r\n\r\n"],
    ["HTTP/1.1 200 OK\r\nContent-Length: 0\r\n 1\r\n\r\n"],
    ["HTTP/1.1 200 OK\r\nContent-Length : 0\r\n\r\n"],
    ["HTTP/1.1 200 OK\nContent-Length: 0\nContent-Length: 1\n\n"],
    ["HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\n\r\n"],
    ["HTTP/2 200\r\n\r\n"],
    ["HTTP/1.1 20 OK\r\n\r\n"],
    ["SSH-2.0-OpenSSH\r\n"],
  ])("that are invalid are refused: %j", async (text) => {
    await rig.serveRaw(
      "web",
      scripted((socket) => socket.end(text, "latin1")),
    );
    const { error } = await ask("web");
    expect(["upstream_invalid", "upstream_reset"]).toContain(error?.short);
  });

  it("that end early are upstream_reset after the head", async () => {
    await rig.serveRaw(
      "web",
      scripted((socket) => socket.end("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc")),
    );
    const result = await ask("web");
    expect(result.head?.status).toBe(200);
    expect(result.error?.short).toBe("upstream_reset");
  });

  it("that never arrive are idle_timeout, counted from the last byte sent", async () => {
    await rig.serveRaw("web", () => {});
    const result = new Recorder();
    const exchange = open("web", { body: "chunked" }, result);
    const begun = performance.now();
    for (let round = 0; round < 4; round += 1) {
      await new Promise((resolve) => setTimeout(resolve, 60));
      exchange.writeBody(Buffer.from("x"));
    }
    await until(() => result.isOver);
    expect(performance.now() - begun).toBeGreaterThan(350);
    expect(result.error?.short).toBe("idle_timeout");
  });
});

describe("requests", () => {
  it("that reach no server certainly did not run", async () => {
    rig.targets.set("default/none", { unix: "/nonexistent/socket" });
    // The label is too long for a DNS query, so no server is asked.
    rig.targets.set("default/name", { host: `${"x".repeat(64)}.invalid`, port: 80 });
    rig.targets.set("default/port", { host: "127.0.0.1", port: 99_999 });
    for (const name of ["none", "name", "port"]) {
      expect((await ask(name)).error).toMatchObject({ short: "upstream_refused", executed: "no" });
    }
  });

  it("with a header that would become two are not sent", async () => {
    await rig.serveRaw("web", scripted(OK));
    for (const value of ["a\r\nX: b", "a\nb", "\u010a", "a\0"]) {
      const headers = ["Host", "web.mesh", "X-A", value];
      expect(() => open("web", { headers }, new Recorder())).toThrow();
    }
  });

  it("carry exactly their own headers, plus framing and a trace", async () => {
    let text = "";
    await rig.serveRaw("web", (socket) => {
      socket.on("data", (chunk) => {
        text += chunk.toString("latin1");
        if (text.endsWith("0\r\n\r\n")) socket.write(OK);
      });
    });
    const result = new Recorder();
    const headers = ["hOsT", "web.mesh", "X-Ä".replace("Ä", "a"), "\u00e4"];
    const exchange = open("web", { method: "PUT", headers, body: "chunked" }, result);
    exchange.writeBody(Buffer.from("hello"));
    exchange.endBody([]);
    await until(() => result.isOver);
    expect(text.replace(/traceparent: .*\r\n/, "")).toBe(
      "PUT / HTTP/1.1\r\nhOsT: web.mesh\r\nX-a: \u00e4\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
    );
  });

  it("that are longer or shorter than announced end with an error and a closed connection", async () => {
    await rig.serveRaw("web", () => {});
    const { error } = await ask("web", { method: "POST", body: 5 });
    expect(error?.short).toBe("bad_request");
    await until(() => rig.connections().length === 0);
  });

  it("that are canceled receive nothing more", async () => {
    let isClosed = false;
    let isAsked = false;
    await rig.serveRaw("web", (socket) => {
      socket.once("data", () => {
        isAsked = true;
      });
      socket.on("end", () => {
        isClosed = true;
      });
    });
    const result = new Recorder();
    const exchange = open("web", {}, result);
    await until(() => isAsked);
    exchange.cancel(new GrapevineError("canceled", "enough"));
    await until(() => rig.connections().length === 0);
    expect(result.isOver).toBe(false);
    await until(() => isClosed);
  });
});
