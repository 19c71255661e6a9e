/** A client that floods an agent with frames of HTTP/2: the agent must serve the others meanwhile. */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { END_HEADERS, END_STREAM, FRAME, PREFACE } from "../../../core/http2/frames.ts";
import { encodeFrame as frame, u32 } from "../../../sim/wire/http2-peer.ts";
import { latencyMs, pair, raw } from "../../integration/service-under-pressure.ts";
import { type AgentProcess, Fleet } from "../../support/fleet.ts";

/** Below the limit of a frame. */
const LONG = 16_000;

const HOST = "web.mesh";
/** GET http://web.mesh/ */
const HEAD = Buffer.concat([Buffer.of(0x82, 0x86, 0x84, 0x41, HOST.length), Buffer.from(HOST)]);
/** A field of 4,000 bytes that enters the header table, and then 12,000 references to it. */
const BOMB = Buffer.concat([
  HEAD,
  Buffer.of(0x40, 0x01, 0x78, 0x7f, 0xa1, 0x1e),
  Buffer.alloc(4_000, "a"),
  Buffer.alloc(11_000, 0xbe),
]);

/** Returns the next part of a flood. Streams are numbered by the caller. */
const FLOODS: Readonly<Record<string, (nextStream: () => number) => Buffer>> = {
  "rapid resets": (next) => {
    const parts = Array.from({ length: 500 }, () => {
      const stream = next();
      return [
        frame(FRAME.headers, END_HEADERS | END_STREAM, stream, HEAD),
        frame(FRAME.reset, 0, stream, u32(8)),
      ];
    });
    return Buffer.concat(parts.flat());
  },
  "a head that never ends": (next) => {
    const stream = next();
    const more = frame(FRAME.continuation, 0, stream, Buffer.alloc(LONG, 0x82));
    return Buffer.concat([frame(FRAME.headers, 0, stream, HEAD), ...Array(50).fill(more)]);
  },
  settings: () => Buffer.concat(Array(5_000).fill(frame(FRAME.settings, 0, 0))),
  pings: () => Buffer.concat(Array(5_000).fill(frame(FRAME.ping, 0, 0, Buffer.alloc(8)))),
  "empty data": (next) => {
    const stream = next();
    const empty = frame(FRAME.data, 0, stream);
    return Buffer.concat([
      frame(FRAME.headers, END_HEADERS, stream, HEAD),
      ...Array(5_000).fill(empty),
    ]);
  },
  "window updates": () => Buffer.concat(Array(5_000).fill(frame(FRAME.window, 0, 0, u32(1)))),
  "compressed heads": (next) =>
    Buffer.concat([frame(FRAME.headers, END_HEADERS | END_STREAM, next(), BOMB)]),
};

/** Keeps flooding, on a new connection when the agent closes one. */
class Flood {
  readonly #agent: AgentProcess;
  readonly #next: (nextStream: () => number) => Buffer;
  #client: Socket;
  #isOver = false;
  sentBytes = 0;

  constructor(agent: AgentProcess, next: (nextStream: () => number) => Buffer) {
    this.#agent = agent;
    this.#next = next;
    this.#client = this.#connect();
  }

  stop(): void {
    this.#isOver = true;
    this.#client.destroy();
  }

  #reconnect(): void {
    if (!this.#isOver) this.#client = this.#connect();
  }

  #connect(): Socket {
    const client = raw(this.#agent);
    let stream = -1;
    const nextStream = () => {
      stream += 2;
      return stream;
    };
    // In pieces: this process must also receive the responses to others.
    const more = () => {
      if (client.destroyed || this.#isOver) return;
      const part = this.#next(nextStream);
      this.sentBytes += part.length;
      if (client.write(part)) setImmediate(more);
    };
    client.on("error", () => {});
    client.on("drain", () => setImmediate(more));
    client.on("close", () => {
      setTimeout(() => this.#reconnect(), 5);
    });
    client.write(Buffer.concat([Buffer.from(PREFACE), frame(FRAME.settings, 0, 0)]));
    more();
    return client.resume();
  }
}

function residentMiB({ pid }: AgentProcess): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

describe("a client that floods an agent with", () => {
  let fleet: Fleet;
  let agent: AgentProcess;
  let quietMs: number;
  beforeAll(async () => {
    fleet = new Fleet();
    [agent] = await pair(fleet, (_request, response) => response.end("ok"));
    quietMs = await latencyMs(agent);
  });
  afterAll(async () => await fleet[Symbol.asyncDispose]());

  it.each(Object.entries(FLOODS))("%s hardly delays the others", async (_name, next) => {
    const beforeMiB = residentMiB(agent);
    const flood = new Flood(agent, next);
    await new Promise((resolve) => setTimeout(resolve, 500));
    const busyMs = await latencyMs(agent, 100);
    const grownMiB = residentMiB(agent) - beforeMiB;
    flood.stop();
    expect(flood.sentBytes).toBeGreaterThan(100_000);
    expect(busyMs).toBeLessThan(Math.max(500, 50 * quietMs));
    expect(grownMiB).toBeLessThan(100);
  });
});
