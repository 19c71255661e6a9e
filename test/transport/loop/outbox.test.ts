/** Output that is written while a turn handles input. The oracle is what Node's own sockets receive. */
import { once } from "node:events";
import net from "node:net";
import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { buffer, SCRATCH } from "../../../core/bytes/arena.ts";
import type { Conn, ConnHandler, SocketError } from "../../../core/sockets.ts";
import { Acceptor, SERVER_OPTIONS } from "../../../transport/loop/acceptor.ts";
import type { AcceptedSocket } from "../../../transport/loop/bare-socket.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { Epoll } from "../../../transport/loop/epoll.ts";
import { acceptConn } from "../../../transport/loop/net-conn.ts";
import { until } from "../../support/polling.ts";
import { portOf } from "../http/rig.ts";

const PEERS = 4;
const isLinux = process.platform === "linux";

afterEach(async () => {
  vi.restoreAllMocks();
  await openDataLoop("net");
});

/** Connections to clients, and a way to use them during a turn. */
async function connect(loop: "net" | "epoll") {
  await openDataLoop(loop);
  const conns: Conn[] = [];
  const errors: (SocketError | undefined)[] = [];
  let action = () => {};
  const accept = (socket: AcceptedSocket) => {
    const index = conns.length;
    const handler: ConnHandler = {
      onConnect() {},
      onData(_at, end) {
        action();
        return end;
      },
      onEnd() {},
      onDrain() {},
      onClose(error) {
        errors[index] = error;
      },
    };
    conns.push(acceptConn(socket, handler));
  };
  const server = net.createServer(SERVER_OPTIONS, accept);
  const acceptor = new Acceptor(server, false, accept);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const clients: net.Socket[] = [];
  // The first has one of Node's sockets from the start; the last only causes turns.
  while (clients.length <= PEERS) {
    clients.push(net.connect(portOf(server), "127.0.0.1").on("error", () => {}));
    await until(() => conns.length === clients.length, 5_000, 1);
  }
  return {
    conns,
    clients,
    errors,
    inTurn: (work: () => void) =>
      new Promise<void>((resolve) => {
        action = () => {
          work();
          resolve();
        };
        clients[PEERS]?.write("x");
      }),
    [Symbol.dispose]() {
      for (const client of clients) client.destroy();
      for (const conn of conns) conn.reset();
      acceptor.stop();
      server.close();
    },
  };
}

function send(conn: Conn | undefined, bytes: Buffer): void {
  conn?.write(SCRATCH, bytes.copy(buffer, SCRATCH));
  buffer.fill(0, SCRATCH, SCRATCH + bytes.length);
}

const sizes = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: 1, max: 2_000 }) },
  fc.integer({ min: 16_000, max: 16_400 }),
  fc.constant(70_000),
);
const writes = fc.array(fc.record({ peer: fc.nat(PEERS - 1), size: sizes }), {
  maxLength: 120,
  size: "max",
});
const plans = fc.record({
  turns: fc.array(writes, { minLength: 1, maxLength: 3 }),
  endings: fc.array(fc.constantFrom("end", "expected end", "close"), {
    minLength: PEERS,
    maxLength: PEERS,
  }),
  /** How much the kernel accepts of each write, in turn. */
  shares: fc.array(fc.constantFrom(1, 1, 1, 1, 1, 1, 0.5, 0), { minLength: 1, maxLength: 40 }),
});

it.runIf(isLinux).each(["net", "epoll"] as const)(
  "each client receives its bytes in order, and then the end (%s)",
  async (loop) => {
    const { write } = Epoll.prototype;
    const check = fc.asyncProperty(plans, async ({ turns, endings, shares }) => {
      using rig = await connect(loop);
      let count = 0;
      vi.spyOn(Epoll.prototype, "write").mockImplementation(function (this: Epoll, ...args) {
        const [descriptor, at, length, isMoreDue] = args;
        const accepted = Math.floor(length * (shares[count++ % shares.length] as number));
        return accepted === 0 ? 0 : write.call(this, descriptor, at, accepted, isMoreDue);
      });
      const received = rig.clients.slice(0, PEERS).map((client) => client.toArray());
      const sent = endings.map((): Buffer[] => []);
      const sendTo = (peer: number, size: number) => {
        const bytes = Buffer.alloc(size, `${peer}.${sent[peer]?.length} `);
        sent[peer]?.push(bytes);
        send(rig.conns[peer], bytes);
      };
      for (const turn of turns) {
        await rig.inTurn(() => {
          for (const { peer, size } of turn) sendTo(peer, size);
          if (turn !== turns.at(-1)) return;
          for (const [peer, ending] of endings.entries()) {
            if (ending === "expected end") {
              rig.conns[peer]?.expectEnd?.();
              sendTo(peer, 100);
            }
            rig.conns[peer]?.[ending === "close" ? "close" : "end"]();
          }
        });
      }
      const join = (chunks: Buffer[]) => Buffer.concat(chunks).toString();
      expect((await Promise.all(received)).map(join)).toEqual(sent.map(join));
    });
    await fc.assert(check, { seed: 43, numRuns: 40 });
  },
);

it.runIf(isLinux)(
  "the first write of a turn leaves at once, and the others after its input",
  async () => {
    using rig = await connect("epoll");
    const write = vi.spyOn(Epoll.prototype, "write");
    const lengths = () => write.mock.calls.map(([, , length]) => length);
    let during: number[] = [];
    await rig.inTurn(() => {
      send(rig.conns[0], Buffer.alloc(1));
      for (const length of [10, 20]) send(rig.conns[1], Buffer.alloc(length));
      send(rig.conns[2], Buffer.alloc(300));
      during = lengths();
    });
    expect(during).toEqual([1]);
    expect(lengths()).toEqual([1, 30, 300]);
  },
);

it.runIf(isLinux)("a deferred write that fails ends its own connection only", async () => {
  using rig = await connect("epoll");
  const arrived = once(rig.clients[2] as net.Socket, "data");
  await rig.inTurn(() => {
    rig.clients[1]?.resetAndDestroy();
    for (const peer of [0, 1, 2]) send(rig.conns[peer], Buffer.from("word"));
  });
  await until(() => rig.conns[1]?.isClosed === true);
  expect(rig.errors[1]).toMatchObject({ code: "ECONNRESET", syscall: "write" });
  expect(String(await arrived)).toBe("word");
});
