/** Bytes that a node holds for its peers: pending calls, and bodies that wait for their reader. */
import { beforeEach, describe, expect, it } from "vitest";
import type { CallDone } from "../../../core/link/calls.ts";
import type { OnCall } from "../../../core/link/mux-owner.ts";
import type { ExchangeObserver } from "../../../core/memory/exchange.ts";
import type { NodeId } from "../../../core/types.ts";
import { type Accept, Notes, OK, REQUEST, World } from "./world.ts";

const config = { heldBytesPerPeerMax: 20_000, heldBytesMax: 32_000 };
const b = "b" as NodeId;
let world: World;
beforeEach(() => {
  world = new World();
});

type Node = ReturnType<World["node"]>;

describe("calls waiting for a reply", () => {
  const VITAL = 7;
  let waiting: CallDone[];
  beforeEach(() => {
    waiting = [];
    const onCall: OnCall = (_peer, _payload, _leftMs, done) => waiting.push(done);
    world.node("b", { config, onCall, isVital: (payload) => payload[0] === VITAL });
  });

  /** Returns the error, or "held". */
  function call(from: Node, bytes: number, kind = 0): string {
    let end = "held";
    from.links.call(b, "b", new Uint8Array(bytes).fill(kind), 60_000, (error) => {
      end = `${error?.short} ${error?.executed}`;
    });
    world.run(10);
    return end;
  }

  it("are refused as not executed beyond half of the limit per peer and in total", () => {
    const [a, c] = [world.node("a"), world.node("c")];
    expect([call(a, 6_000), call(a, 6_000)]).toEqual(["held", "overloaded no"]);
    expect([call(c, 5_000), call(c, 5_000), call(a, 4_100)]).toEqual([
      "held",
      "held",
      "overloaded no",
    ]);
    for (const done of waiting.splice(0)) done(undefined, new Uint8Array(0));
    expect([call(a, 10_000), call(c, 6_000)]).toEqual(["held", "held"]);
  });

  it("are refused later if they are small, and never if they are vital, too", () => {
    const a = world.node("a");
    const ends = [10_000, 4_000, 3_000, 4_000].map((bytes) => call(a, bytes));
    expect(ends).toEqual(["held", "held", "held", "overloaded no"]);
    expect([call(a, 4_000, VITAL), call(a, 5_000, VITAL)]).toEqual(["held", "overloaded no"]);
  });
});

describe("bodies waiting for their reader", () => {
  /** Reads one chunk of each body, and no more until `resume` is called. */
  function slowReader() {
    const observers: ExchangeObserver[] = [];
    const accept: Accept = (_instance, _context, _request, observer) => {
      observers.push(observer);
      return {
        writeBody: () => false,
        endBody: () => {
          observer.onHead(OK);
          observer.onEnd([]);
        },
        cancel() {},
        pause() {},
        resume() {},
      };
    };
    return { accept, observers };
  }

  function send(from: Node, bytes: number): Notes {
    // Otherwise the body would wait for the link, and be judged together with its head.
    from.links.call(b, "b", new Uint8Array(0), 100, () => {});
    world.run(10);
    const notes = new Notes();
    const request = { ...REQUEST, body: bytes };
    const exchange = from.open("b", request, notes);
    for (let sent = 0; sent < bytes; sent += 1_000) exchange.writeBody(new Uint8Array(1_000));
    exchange.endBody([]);
    world.run(10);
    return notes;
  }

  it("keep out further requests with a body, before any of it is read", () => {
    const { accept, observers } = slowReader();
    world.node("b", { config, accept });
    const a = world.node("a");
    const first = send(a, 12_000);
    expect(send(a, 1_000).words).toEqual(["error overloaded no"]);
    expect(observers).toHaveLength(1);
    expect(send(a, 0).words).toEqual(["head 200", "end"]);

    for (let piece = 0; piece < 12; piece += 1) {
      observers[0]?.onRequestDrain();
      world.run(10);
    }
    expect(first.words).toEqual(["head 200", "end"]);
    expect(send(a, 1_000).words).toEqual(["head 200", "end"]);
  });

  it("are released with their link", () => {
    const { accept } = slowReader();
    const node = world.node("b", { config, accept });
    const a = world.node("a");
    send(a, 12_000);
    expect(send(a, 1_000).words).toEqual(["error overloaded no"]);
    node.links.failPeer(a.id, "test");
    world.run(5_000);
    expect(send(a, 1_000).words).toEqual(["head 200", "end"]);
  });
});

it("a burst of large heads is refused before it costs the link", () => {
  world.node("b");
  const a = world.node("a", { config: { queuedBytesMax: 200_000 } });
  const large = { ...REQUEST, body: 0, headers: ["long", "x".repeat(10_000)] };
  const burst = (length: number) => {
    const all = Array.from({ length }, () => new Notes());
    for (const notes of all) a.open("b", large, notes).endBody([]);
    world.run(1_000);
    return new Set(all.map(({ words }) => words[0]));
  };
  world.channelBytes = 4_096;
  burst(1);
  expect(burst(100)).toEqual(new Set(["head 200", "error overloaded no"]));
});
