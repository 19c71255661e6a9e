import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../core/random.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import { OwnAddress } from "../../node/own-address.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

interface Peer {
  /** The local end of the connection to it. */
  local: string;
  /** What the addresses that it reaches begin with; undefined for a release that does not answer. */
  reaches: readonly string[] | undefined;
}

function host(hosts: string[], peers: Record<string, Peer>, given?: string) {
  const clock = new VirtualClock();
  const state = { hosts, peers, moves: [] as string[], dials: 0 };
  const own = new OwnAddress(
    {
      clock,
      random: new SeededRandom(1),
      hosts: () => state.hosts,
      advertisedAt: (at) => ({ bind: given ?? `${at}:1`, link: `${at}:2` }),
      testers: () =>
        Object.entries(state.peers).map(([peer, { local }]) => ({ peer: peer as NodeId, local })),
      ask: (peer, dials, done) => {
        const { reaches } = state.peers[peer] ?? {};
        const failureAt = (address: string) =>
          reaches?.some((start) => address.startsWith(start)) ? "" : "no answer";
        state.dials += dials.length;
        const failures = reaches && dials.map(({ address }) => failureAt(address));
        const tookMs = failures?.every((failure) => failure === "") ? 10 : 5_000;
        clock.at((clock.now() + tookMs) as Millis, () => done(failures));
      },
      onMove: ({ bind, link }) => state.moves.push(`${bind} ${link}`),
    },
    hosts[0] ?? "loopback",
  );
  own.start();
  return { clock, state, own };
}

describe("the advertised address", () => {
  it("stays where peers reach it, at two dials a minute", async () => {
    const peer = { local: "lan", reaches: ["lan"] };
    const { clock, state, own } = host(["lan", "bridge"], { a: peer, b: peer, c: peer, d: peer });
    await clock.pass(600_000);
    expect([state.moves, own.unreached]).toEqual([[], []]);
    expect(state.dials).toBeLessThanOrEqual(6 + 2 * 10);
  });

  it("follows the host's interfaces, and outlasts a time without any", async () => {
    const { clock, state } = host([], {});
    for (const hosts of [["first"], [], ["first"], ["second"]]) {
      state.hosts = hosts;
      await clock.pass(1_500);
    }
    expect(state.moves).toEqual(["first:1 first:2", "second:1 second:2"]);
  });

  it("is the one that connections use, even if the peers are of an earlier release", async () => {
    const { clock, state, own } = host(["bridge", "lan"], {
      a: { local: "lan", reaches: undefined },
    });
    await clock.pass(120_000);
    expect([state.moves, own.unreached]).toEqual([["lan:1 lan:2"], []]);
  });

  it("is the one that most peers reach, although a container has joined first", async () => {
    const container = { local: "bridge", reaches: ["bridge", "lan"] };
    const { clock, state } = host(["lan", "bridge"], { container });
    await clock.pass(10_000);
    state.peers["a"] = { local: "lan", reaches: ["lan"] };
    await clock.pass(7_000);
    expect(state.moves.at(-1)).toBe("lan:1 lan:2");
    await clock.pass(600_000);
    expect(state.moves).toHaveLength(2);
  });

  it("is one that no connection uses, if peers reach only that", async () => {
    const { clock, state, own } = host(["out", "in"], { a: { local: "out", reaches: ["in"] } });
    await clock.pass(14_000);
    expect(state.moves).toEqual(["in:1 in:2"]);
    await clock.pass(600_000);
    expect([state.moves.length, own.unreached]).toEqual([1, []]);
  });
});

describe("an address that peers do not reach", () => {
  it("is reported until they do, and stays if it is configured", async () => {
    const a = { local: "lan", reaches: ["lan"] };
    const { clock, state, own } = host(["lan"], { a }, "public:1");
    await clock.pass(14_000);
    expect(own.unreached).toEqual([
      { plane: "bind", address: "public:1", peers: ["a"], why: "no answer" },
    ]);
    a.reaches = ["lan", "public"];
    await clock.pass(15_000);
    expect([state.moves, own.unreached]).toEqual([[], []]);
  });

  it("is not reported if the fault is one peer's", async () => {
    const peers = { a: { local: "lan", reaches: [] }, b: { local: "lan", reaches: ["lan"] } };
    const { clock, own } = host(["lan"], peers);
    for (let second = 0; second < 600; second += 1) {
      await clock.pass(1_000);
      expect(own.unreached).toEqual([]);
    }
  });
});
