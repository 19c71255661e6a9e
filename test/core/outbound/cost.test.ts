/**
 * The cost of a small request, in units that do not depend on the machine. A change that adds a
 * write, a frame, a timer or many objects to every request fails here, long before a benchmark
 * shows it.
 */

import { Session } from "node:inspector/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it, vi } from "vitest";
import { tuneV8 } from "../../../agent/v8-flags.ts";
import { isOrdinary } from "../../../core/record-rows.ts";
import { releaseRecord } from "../../../core/router/draft-record.ts";
import { Carrier } from "../../../core/stream/carrier.ts";
import { SimConn } from "../../../sim/wire/conn.ts";
import { World } from "../link/world.ts";
import { Mesh } from "../proxy-mesh.ts";

const CLIENTS = 64;
const ROUNDS = 20;
const REQUEST = Buffer.from("GET /orders/7 HTTP/1.1\r\nHost: web.mesh\r\nAccept: */*\r\n\r\n");
const ANSWER = Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
/** The data path of both nodes, without the clients, sockets and links of this test. */
const DATA_PATH = /^(?!.*\/test\/).*\/(core|policies)\//;

interface Allocations {
  readonly callFrame: { readonly url: string };
  readonly selfSize: number;
  readonly children: readonly Allocations[];
}

/** Bytes allocated by the data path. What the runtime allocates belongs to the function that asked. */
function bytesOf({ callFrame, selfSize, children }: Allocations, isOurs = false): number {
  const { url } = callFrame;
  const isRuntime = url === "" || url.startsWith("node:");
  const counts = isRuntime ? isOurs : DATA_PATH.test(url);
  const below = children.reduce((sum, child) => sum + bytesOf(child, counts), 0);
  return below + (counts ? selfSize : 0);
}

/** `all`: also those that the collector of young objects has freed. */
async function allocatedBytes(run: () => void, all: boolean): Promise<number> {
  const session = new Session();
  session.connect();
  await session.post("HeapProfiler.startSampling", {
    samplingInterval: 2_048,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: all,
  });
  run();
  const { profile } = await session.post("HeapProfiler.stopSampling");
  session.disconnect();
  return bytesOf(profile.head);
}

/** 64 clients that send requests at the same time. */
class Load {
  readonly mesh = new Mesh(1, { "default/web": "http" }, (socket) => {
    socket.onData = () => socket.write(ANSWER);
  });
  answered = 0;
  readonly #sockets = Array.from({ length: CLIENTS }, () => this.mesh.http());

  constructor() {
    // As an agent does once it has copied them.
    this.mesh.onRecord = (record) => {
      if (isOrdinary(record)) releaseRecord(record);
    };
    for (const socket of this.#sockets) {
      socket.onData = (piece) => {
        if (piece.includes("ok")) this.answered += 1;
      };
    }
    // Functions are compiled and connections opened.
    this.ask(2 * ROUNDS);
  }

  get channels() {
    return [...this.mesh.world.nodes.values()].flatMap(({ channels }) => channels);
  }

  ask(rounds: number): void {
    for (let round = 0; round < rounds; round += 1) {
      for (const socket of this.#sockets) socket.write(REQUEST);
      this.mesh.world.run(20);
    }
  }
}

it("stays within its budget of writes, batches, frames, timers and memory", async () => {
  const load = new Load();
  const batches = () => load.channels.reduce((sum, { sent }) => sum + sent.length, 0);
  const writes = vi.spyOn(SimConn.prototype, "write");
  const frames = vi.spyOn(Carrier.prototype, "close");
  const timers = vi.spyOn(World.prototype, "at");
  // Deliveries and the ends of turns, which are no timers outside of this test.
  const turns = vi.spyOn(World.prototype, "after");
  const before = { answered: load.answered, batches: batches() };
  load.ask(ROUNDS);
  const requests = load.answered - before.answered;
  const perRequest = (count: number) => count / requests;
  const cost = {
    writes: perRequest(writes.mock.calls.length),
    frames: perRequest(frames.mock.calls.length),
    batches: perRequest(batches() - before.batches),
    timers: perRequest(timers.mock.calls.length - turns.mock.calls.length),
  };
  vi.restoreAllMocks();
  expect(requests).toBeGreaterThan(CLIENTS * ROUNDS * 0.9);
  // One to the instance and one to the client; some responses arrive in pieces.
  expect(cost.writes).toBeLessThan(2.2);
  expect(cost.frames).toBeLessThan(2.2);
  // The requests of one turn share a batch, and all timeouts share a few timers.
  expect(cost.batches).toBeLessThan(0.12);
  expect(cost.timers).toBeLessThan(0.01);
  // Code that is not optimized yet allocates every fraction and every iterator.
  load.ask(15 * ROUNDS);
  const former = load.answered;
  const bytes = await allocatedBytes(() => load.ask(ROUNDS), true);
  // 1,100 in a process of its own, of which a third are the two streams.
  expect(bytes / (load.answered - former)).toBeLessThan(2_000);
});

it("leaves nothing behind that only a full garbage collection would free", async () => {
  tuneV8();
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options: { type: "minor" }) => void;
  const load = new Load();
  // What a node has at rest becomes old.
  for (let times = 0; times < 3; times += 1) collect({ type: "minor" });
  const run = () => {
    for (let times = 0; times < 10; times += 1) {
      load.ask(2 * ROUNDS);
      for (const { sent } of load.channels) sent.length = 0;
      collect({ type: "minor" });
    }
  };
  const former = load.answered;
  const bytes = await allocatedBytes(run, false);
  // 140 in a process of its own. Tests that ran before can lead V8 to allocate more objects as old ones.
  // If the streams were in a Map, it would be 2,300.
  expect(bytes / (load.answered - former)).toBeLessThan(1_500);
});
