import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { SocketOwners } from "../../../agent/observe/socket-owners.ts";

/** Looks again as soon as that is allowed. Returns when the looks began. */
async function looksOf(lookMs: number, count: number): Promise<number[]> {
  let now = 0;
  const listeners = () => {
    now += lookMs;
    return new Map<number, string>();
  };
  const owners = new SocketOwners(listeners, () => now);
  const starts: number[] = [];
  for (let look = 0; look < count; look += 1) {
    starts.push(now);
    await owners.look(new Set([50_000 + look]));
    now = Math.max(now, owners.restUntil);
  }
  return starts;
}

it("finds the callers of connections that are opened one after the other", async () => {
  const starts = await looksOf(1, 5);
  expect(starts.at(-1)).toBeLessThan(100);
});

it("spends 1% of the time on looks, but is never late for the history", async () => {
  const short = await looksOf(1, 100);
  expect(short.at(-1)).toBeGreaterThan(8_000);
  const long = await looksOf(200, 3);
  expect(long).toEqual([0, 3_200, 6_400]);
});

it.runIf(process.platform === "linux")(
  "finds a caller among 2,000 sockets in time, although a turn of the event loop takes 100 ms",
  async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => socket.on("error", () => {})).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    let now = 0;
    let turn: NodeJS.Immediate | undefined;
    onTestFinished(() => {
      clearImmediate(turn);
      for (const socket of sockets) socket.resetAndDestroy();
      server.close();
    });
    while (sockets.length < 1_000) {
      const socket = connect(port, "127.0.0.1");
      sockets.push(socket);
      await Promise.all([once(socket, "connect"), once(server, "connection")]);
    }
    const starve = () => {
      // Long enough for a read in the thread pool to end within one turn.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25);
      now += 100;
      turn = setImmediate(starve);
    };
    turn = setImmediate(starve);
    const owners = new SocketOwners(
      () => new Map([[port, "default/orders"]]),
      () => now,
    );
    const caller = sockets[0]?.localPort as number;
    await owners.look(new Set([caller]));
    expect(owners.ownerOf(caller)?.service).toBe("default/orders");
    // Requests wait 6 s for their caller, and the rest before a look takes up to 3 s of that.
    expect(now).toBeLessThan(3_000);
  },
);
