import { once } from "node:events";
import net from "node:net";
import { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import type { Conn } from "../../../core/sockets.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { until } from "../../support/polling.ts";
import { type EchoServer, serveEcho } from "./echo-server.ts";

const OLD = { maxVersion: "TLSv1.2" } as const;

let echo: EchoServer;
const sockets: net.Socket[] = [];

/** A client whose encrypted bytes the test can hold back, and whose TCP connection it ends itself. */
class Client {
  readonly raw = net.connect({ host: "127.0.0.1", port: echo.port, allowHalfOpen: true });
  readonly secure: TLSSocket;
  /** Further flights that are sent before the others are held. */
  flightsLeft: number;
  readonly held: Buffer[] = [];

  constructor(options: ConnectionOptions = {}, flights = Number.POSITIVE_INFINITY) {
    this.flightsLeft = flights;
    const socket = new Duplex({
      read: () => {},
      write: (flight: Buffer, _encoding, done) => {
        if (flight.length > 0) this.flightsLeft -= 1;
        if (this.flightsLeft >= 0) this.raw.write(flight);
        else this.held.push(flight);
        done();
      },
    });
    this.raw.on("data", (bytes) => socket.push(bytes)).on("error", () => {});
    this.raw.on("end", () => socket.push(null));
    this.secure = connect({ ...options, socket, rejectUnauthorized: false }).on("error", () => {});
    sockets.push(this.raw, this.secure);
  }

  /** Returns the server's side. */
  async open(): Promise<Conn> {
    await this.ask("hello");
    return echo.conns.at(-1) as Conn;
  }

  async ask(question: string): Promise<string> {
    this.secure.write(question);
    return String((await once(this.secure, "data"))[0]);
  }

  renegotiate(): Promise<unknown> {
    return new Promise((resolve) =>
      this.secure.renegotiate({ rejectUnauthorized: false }, resolve),
    );
  }

  /** Resolves when the server has answered the new hello, and waits for the client. */
  async stallRenegotiation(): Promise<void> {
    this.flightsLeft = 1;
    void this.renegotiate();
    await until(() => this.held.length > 0);
  }

  release(): void {
    this.flightsLeft = Number.POSITIVE_INFINITY;
    this.raw.write(Buffer.concat(this.held.splice(0)));
  }
}

function write(conn: Conn, words: string): void {
  conn.write(SCRATCH, writeText(words, SCRATCH) - SCRATCH);
}

async function start(loop: "net" | "epoll"): Promise<void> {
  await openDataLoop(loop);
  echo = await serveEcho();
}

afterEach(() => {
  vi.useRealTimers();
  for (const socket of sockets.splice(0)) socket.destroy();
  echo.server.close();
});

describe.runIf(process.platform === "linux").each(["net", "epoll"] as const)("on %s", (loop) => {
  beforeEach(() => start(loop));

  it("allows three renegotiations, and closes the connection at the fourth", async () => {
    const client = new Client(OLD);
    await client.open();
    for (const round of ["1", "2", "3"]) {
      await client.renegotiate();
      expect(await client.ask(round)).toBe(round);
    }
    void client.renegotiate();
    await until(() => echo.events.some((event) => event.startsWith("close")));
  });

  it("sends what was written during a renegotiation after it, and then its end", async () => {
    const client = new Client(OLD);
    const conn = await client.open();
    await client.stallRenegotiation();
    write(conn, "one ");
    write(conn, "two");
    conn.end();
    client.release();
    expect(await text(client.secure)).toBe("one two");
  });

  it("closes a connection after the close_notify of both sides", async () => {
    const client = new Client();
    await client.open();
    client.secure.end();
    await until(() => echo.events.includes("close"));
    expect(echo.events).toEqual(["end", "close"]);
  });

  it("delivers input and end only after a pause, even if its own direction has ended", async () => {
    const client = new Client();
    const conn = await client.open();
    conn.pause();
    conn.end();
    await once(client.raw, "end");
    client.raw.end();
    await once(client.raw, "close");
    expect(echo.events).toEqual([]);
    conn.resume();
    await until(() => echo.events.includes("close"));
    expect(echo.events).toEqual(["end", "close"]);
  });

  it("gives no session the bytes that follow the close_notify or an invalid record of another", async () => {
    const bystander = new Client();
    await bystander.open();
    const invalid = Buffer.concat([Buffer.of(23, 3, 3, 0, 32), Buffer.alloc(32)]);
    for (const isEnded of [true, false]) {
      const client = new Client();
      const conn = await client.open();
      client.flightsLeft = 0;
      if (isEnded) client.secure.end();
      await until(() => client.held.length > 0 || !isEnded);
      client.held.push(invalid, invalid);
      client.release();
      await until(() => conn.isClosed);
      expect(await bystander.ask("still mine")).toBe("still mine");
    }
  });
});

describe.runIf(process.platform === "linux")("with OpenSSL called directly", () => {
  beforeEach(() => start("epoll"));

  it("closes a connection whose handshake takes more than ten seconds", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const punctual = new Client();
    await punctual.open();
    const late = new Client({}, 1);
    await once(late.raw, "data");
    vi.advanceTimersByTime(10_000);
    await once(late.raw, "end");
    expect(await punctual.ask("again")).toBe("again");
  });

  it("counts output as queued until a renegotiation is over", async () => {
    const client = new Client(OLD);
    const conn = await client.open();
    await client.stallRenegotiation();
    write(conn, "later");
    expect(conn.queuedBytes).toBe(5);
    client.release();
    expect(String((await once(client.secure, "data"))[0])).toBe("later");
    expect([conn.queuedBytes, echo.events]).toEqual([0, ["drain"]]);
  });

  it("fails if output waits for a renegotiation that the client has left", async () => {
    const client = new Client(OLD);
    const conn = await client.open();
    await client.stallRenegotiation();
    write(conn, "never");
    client.raw.end();
    await until(() => conn.isClosed);
    expect(echo.events).toEqual(["close EPROTO"]);
  });
});
