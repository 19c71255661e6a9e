import net from "node:net";
import { afterEach, expect, it, vi } from "vitest";
import { Epoll } from "../../../transport/loop/epoll.ts";
import type { NodeLoop } from "../../../transport/loop/node-loop.ts";
import { EVENT_WORDS, type SystemCalls } from "../../../transport/loop/system-calls.ts";

const NODE_LOOP = 77;

afterEach(() => vi.unstubAllGlobals());

/** Plays the kernel and Node's event loop. Each call of `wait` delivers the next of `arrivals`. */
class Rig {
  readonly log: string[] = [];
  /** Descriptors that are readable at the same time; without any, the time is over. */
  arrivals: number[][] = [];
  /** What Node's loop allows before each of them. */
  timeoutsMs: number[] = [];
  readonly later: (() => void)[] = [];
  readonly #ids = new Map<number, number>();
  #wait = () => {};

  readonly epoll: Epoll;

  constructor() {
    vi.stubGlobal("setImmediate", (callback: () => void) => this.later.push(callback));
    const events = new Int32Array(8 * EVENT_WORDS);
    const watch = (_epoll: number, descriptor: number, id: number) => {
      this.#ids.set(descriptor, id);
      return 0;
    };
    const calls: SystemCalls = {
      read: () => 0,
      write: () => 0,
      errno: () => 0,
      createEpoll: () => 9,
      watch,
      ignore: () => 0,
      restore: () => 0,
      forget: () => 0,
      watchReadable: watch,
      wait: (_epoll, timeoutMs) => {
        this.log.push(`waits ${timeoutMs}`);
        const readable = this.arrivals.shift() ?? [];
        for (const [at, descriptor] of readable.entries()) {
          events[at * EVENT_WORDS + 1] = this.#ids.get(descriptor) as number;
        }
        return readable.length;
      },
      events,
      sockets: undefined as never,
    };
    const loop: NodeLoop = {
      descriptor: NODE_LOOP,
      timeoutMs: () => this.timeoutsMs.shift() ?? -1,
      updateTime: () => {},
      runMicrotasks: () => this.log.push("microtasks"),
      replaceWaiting: (wait) => {
        this.#wait = wait;
      },
      stop: () => {},
    };
    this.epoll = new Epoll(calls, () => loop);
  }

  /** Watches a socket. */
  open(descriptor: number, onReadable = () => {}): void {
    const abort = () => this.log.push(`aborted ${descriptor}`);
    const read = () => {
      this.log.push(`reads ${descriptor}`);
      onReadable();
    };
    const handle = { fd: descriptor, reading: false, readStop: () => {} };
    const socket = Object.assign(new net.Socket(), { _handle: handle });
    this.epoll.takeOver(socket, { onReadable: read, abort });
  }

  /** Node's loop would wait now. */
  run(): string[] {
    this.log.length = 0;
    this.#wait();
    return this.log;
  }
}

it("an error while one socket is read ends that socket, and does not delay the others", () => {
  const rig = new Rig();
  rig.open(1);
  rig.open(2, () => {
    throw new Error("a bug");
  });
  rig.open(3);
  rig.arrivals = [[1, 2, 3]];
  expect(rig.run()).toEqual(expect.arrayContaining(["reads 1", "reads 2", "reads 3"]));
  expect(rig.log.filter((line) => line.startsWith("aborted"))).toEqual(["aborted 2"]);
  expect(rig.later).toHaveLength(1);
  expect(rig.later[0]).toThrow("a bug");
});

it("serves sockets until Node's event loop has something to do, and runs promises in between", () => {
  const rig = new Rig();
  rig.open(1);
  rig.arrivals = [[1], [1], [NODE_LOOP, 1], [1]];
  const turn = ["waits -1", "reads 1", "microtasks"];
  expect(rig.run()).toEqual([...turn, ...turn, ...turn]);
});

it("waits no longer than Node's event loop would", () => {
  const rig = new Rig();
  rig.open(1);
  rig.arrivals = [[1], []];
  rig.timeoutsMs = [20, 7];
  expect(rig.run()).toEqual(["waits 20", "reads 1", "microtasks", "waits 7"]);
});

it("reads sockets once even if Node is busy, and leaves the rest of the time to it", () => {
  const rig = new Rig();
  rig.open(1);
  rig.arrivals = [[1], [1]];
  rig.timeoutsMs = [0];
  expect(rig.run()).toEqual(["waits 0", "reads 1", "microtasks"]);
});
