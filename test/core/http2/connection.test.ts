import fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { memory, READ, readText } from "../../../core/bytes/arena.ts";
import { Http2Connection } from "../../../core/http2/connection.ts";
import { CODE, FRAME, PREFACE } from "../../../core/http2/frames.ts";
import type { Http2Stream } from "../../../core/http2/http2-stream.ts";
import type { Conn } from "../../../core/sockets.ts";
import type { Millis } from "../../../core/types.ts";

const GET = [0x82, 0x86, 0x84, 0x41, 1, 97];

function frame(type: number, flags: number, stream: number, payload: readonly number[]): number[] {
  const { length } = payload;
  return [
    length >> 16,
    (length >> 8) & 255,
    length & 255,
    type,
    flags,
    0,
    0,
    0,
    stream,
    ...payload,
  ];
}

let written: Buffer[];
let requests: Http2Stream[];
let faults: string[];
let now: number;
let pausedUntil: number;
let connection: Http2Connection;
let isYielding = false;
let rest: number[];

beforeEach(() => {
  written = [];
  requests = [];
  faults = [];
  now = pausedUntil = 0;
  rest = [];
  const conn = {
    queuedBytes: 0,
    write: (at: number, length: number) => written.push(Buffer.from(memory.slice(at, at + length))),
  } as unknown as Conn;
  connection = new Http2Connection(
    conn,
    {
      onRequest: (stream) => requests.push(stream),
      onGoAway() {},
      onPause: (pauseMs) => {
        isYielding = pauseMs === 0;
        pausedUntil = now + pauseMs;
      },
      onFault: (message) => faults.push(message),
    },
    { isServer: true, now: () => now as Millis, flushSoon() {} },
  );
  receive([...Buffer.from(PREFACE)]);
});

function u32(value: number): number[] {
  return [0, (value >> 16) & 255, (value >> 8) & 255, value & 255];
}

/** Delivers bytes like a socket: unused input is delivered again together with what follows. */
function receive(bytes: readonly number[]): void {
  const whole = [...rest, ...bytes];
  memory.set(whole, READ);
  rest = whole.slice(connection.read(READ, READ + whole.length) - READ);
  if (!isYielding) return;
  isYielding = false;
  connection.resume();
  receive([]);
}

/** The frames that were written. */
function sent(): Buffer[] {
  connection.flush();
  const frames: Buffer[] = [];
  let all = Buffer.concat(written.splice(0));
  for (; all.length > 0; all = all.subarray(frames.at(-1)?.length)) {
    frames.push(all.subarray(0, 9 + all.readUIntBE(0, 3)));
  }
  return frames;
}

/** Their types. */
function answers(): number[] {
  return sent().map((bytes) => bytes[3] ?? -1);
}

/** The last stream of each GOAWAY. */
function lastStreams(): number[] {
  return sent().flatMap((bytes) => (bytes[3] === FRAME.goAway ? bytes.readUInt32BE(9) : []));
}

describe("the server side of an HTTP/2 connection", () => {
  it("accepts requests in pieces and with heads split into several frames", () => {
    receive(frame(FRAME.headers, 5, 1, GET));
    const split = [
      ...frame(FRAME.headers, 1, 3, GET.slice(0, 2)),
      ...frame(FRAME.continuation, 4, 3, GET.slice(2)),
    ];
    for (const byte of split) receive([byte]);
    expect(requests.map(({ id, hasGotEnd }) => [id, hasGotEnd])).toEqual([
      [1, true],
      [3, true],
    ]);
    expect(faults).toEqual([]);
  });

  it.each([
    ["a frame within a header block", [...frame(1, 0, 1, GET), ...frame(FRAME.ping, 0, 0, GET)]],
    ["a stream with an even number", frame(FRAME.headers, 5, 2, GET)],
    ["a frame that is too long", [0, 64, 1, 0, 0, 0, 0, 0, 1]],
    ["an empty window update", frame(FRAME.window, 0, 0, [0, 0, 0, 0])],
    ["an unreadable header block", frame(FRAME.headers, 5, 1, [0xff, 0])],
  ])("sends GOAWAY to a client that sends %s", (_what, bytes) => {
    receive(bytes);
    expect(faults).toHaveLength(1);
    expect(answers().at(-1)).toBe(FRAME.goAway);
    receive(frame(FRAME.headers, 5, 9, GET));
    expect(requests.filter(({ id }) => id === 9)).toEqual([]);
  });

  it("serves what is on its way when it asks for no more, and says what it has not served", () => {
    receive(frame(FRAME.headers, 5, 1, GET));
    connection.drain();
    expect(lastStreams()).toEqual([2 ** 31 - 1]);
    receive(frame(FRAME.headers, 5, 3, GET));
    expect([requests.map(({ id }) => id), connection.hasLeft]).toEqual([[1, 3], false]);
    receive(frame(FRAME.ping, 1, 0, [0, 0, 0, 0, 0, 0, 0, 0]));
    expect([lastStreams(), connection.hasLeft]).toEqual([[3], true]);
    receive(frame(FRAME.headers, 5, 5, GET));
    expect(requests).toHaveLength(2);
    expect(answers()).toEqual([FRAME.reset]);
    expect(faults).toEqual([]);
  });

  it("refuses requests beyond its limit, and continues", () => {
    for (let id = 1; id < 2 * 300; id += 2) {
      receive([0, 0, GET.length, FRAME.headers, 5, 0, 0, id >> 8, id & 255, ...GET]);
    }
    expect(requests).toHaveLength(256);
    expect(answers().filter((type) => type === FRAME.reset)).toHaveLength(44);
    expect(faults).toEqual([]);
  });

  it("does not begin a request that its client has already reset", () => {
    const reset = frame(FRAME.reset, 0, 3, [0, 0, 0, CODE.cancel]);
    const data = frame(FRAME.data, 1, 3, [97]);
    const all = [1, 3, 5].flatMap((id) => frame(FRAME.headers, id === 3 ? 4 : 5, id, GET));
    receive([...all, ...data, ...reset]);
    expect(requests.map(({ id }) => id)).toEqual([1, 5]);
    expect(answers()).not.toContain(FRAME.reset);
    receive(frame(FRAME.headers, 5, 7, GET));
    expect(requests.at(-1)?.id).toBe(7);
    expect(faults).toEqual([]);
    receive(data);
    expect(answers()).toContain(FRAME.reset);
    receive(frame(FRAME.headers, 5, 3, GET));
    expect(faults).toHaveLength(1);
  });

  it("pauses a client that resets more than 500 requests a second", () => {
    const seconds = 5;
    let resets = 0;
    for (; now < seconds * 1_000; now += 1) {
      if (now >= pausedUntil) connection.resume();
      for (let id = 2 * resets + 1; now >= pausedUntil && rest.length === 0; id += 2) {
        receive([0, 0, GET.length, FRAME.headers, 5, ...u32(id), ...GET]);
        receive([0, 0, 4, FRAME.reset, 0, ...u32(id), ...u32(CODE.cancel)]);
        resets += 1;
      }
    }
    expect(faults).toEqual([]);
    expect(resets).toBeGreaterThan(seconds * 400);
    expect(resets).toBeLessThan(seconds * 500 + 300);
    expect(requests).toHaveLength(resets);
  });

  it("serves a client again whose calls have timed out for a while", () => {
    const TIMEOUT_MS = 50;
    const SLOW = { from: 1_000, to: 2_000 };
    const answered = new Set<number>();
    const failedAt: number[] = [];
    for (; now < 5_000; now += 1) {
      if (now >= pausedUntil) connection.resume();
      const call = 2 * now + 1;
      const overdue = call - 2 * TIMEOUT_MS;
      receive([0, 0, GET.length, FRAME.headers, 5, ...u32(call), ...GET]);
      const isSlow = now >= SLOW.from && now < SLOW.to;
      for (const stream of isSlow ? [] : requests.splice(0)) {
        answered.add(stream.id);
        connection.writeHeaders(stream, (to) => to, true);
      }
      if (overdue < 0 || answered.has(overdue)) continue;
      failedAt.push(now);
      receive([0, 0, 4, FRAME.reset, 0, ...u32(overdue), ...u32(CODE.cancel)]);
    }
    expect(failedAt.length).toBeGreaterThan(900);
    expect(Math.max(...failedAt)).toBeLessThan(SLOW.to + 500);
  });

  it("reads a flood in steps, so that other clients get their turns", () => {
    const flood = new Array(4_000).fill(frame(FRAME.window, 0, 0, u32(1))).flat();
    memory.set(flood, READ);
    const used = connection.read(READ, READ + flood.length) - READ;
    expect(used).toBeLessThan(flood.length / 4);
    receive([...flood.slice(used), ...frame(FRAME.headers, 5, 1, GET)]);
    expect([requests.length, faults]).toEqual([1, []]);
  });

  it("pauses a client that sends its body byte by byte", () => {
    receive(frame(FRAME.headers, 4, 1, GET));
    receive(new Array(6_000).fill(frame(FRAME.data, 0, 1, [0])).flat());
    expect([pausedUntil, faults]).toEqual([5, []]);
  });

  it("resets a stream that exceeds its window", () => {
    receive(frame(FRAME.headers, 4, 1, GET));
    const bytes = new Array<number>(16_000).fill(0);
    for (let sent = 0; sent < 5; sent += 1) receive(frame(FRAME.data, 0, 1, bytes));
    expect(answers()).toContain(FRAME.reset);
    expect(connection.size).toBe(0);
  });

  it("never throws, whatever it receives", () => {
    const any = fc.tuple(fc.nat(10), fc.nat(255), fc.nat(5), fc.uint8Array({ maxLength: 30 }));
    fc.assert(
      fc.property(fc.array(any, { maxLength: 12 }), (frames) => {
        const stray = new Http2Connection(
          { queuedBytes: 0, write() {} } as unknown as Conn,
          { onRequest() {}, onGoAway() {}, onFault() {} },
          { isServer: true, now: () => 0 as Millis, flushSoon() {} },
        );
        const bytes = frames.flatMap(([type, flags, id, body]) =>
          frame(type, flags, id, [...body]),
        );
        memory.set([...Buffer.from(PREFACE), ...bytes], READ);
        stray.read(READ, READ + PREFACE.length + bytes.length);
        stray.close(0);
      }),
      { numRuns: 1_000 },
    );
    expect(readText(READ, READ + 3)).toBe("PRI");
  });
});

describe("the client side of an HTTP/2 connection", () => {
  it("retires before the server could take its resets for an attack", () => {
    const conn = { queuedBytes: 0, write() {} } as unknown as Conn;
    const owner = { onRequest() {}, onGoAway() {}, onFault() {} };
    const now = () => 0 as Millis;
    const client = new Http2Connection(conn, owner, { isServer: false, now, flushSoon() {} });
    const handler = { onHeaders() {}, onData() {}, onWindow() {}, onReset() {} };
    let resets = 0;
    for (; client.hasRoom && resets < 2_000; resets += 1) {
      client.reset(client.open(handler), CODE.cancel);
    }
    // Node's server disconnects clients that reset 1,000 streams; up to 256 can still be open.
    expect(resets).toBe(500);
  });
});
