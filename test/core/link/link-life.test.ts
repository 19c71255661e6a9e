import { beforeEach, describe, expect, it } from "vitest";
import type { NodeId } from "../../../core/types.ts";
import { Notes, OK, REQUEST, request, silent, World } from "./world.ts";

let world: World;
beforeEach(() => {
  world = new World();
});

describe("two simultaneous links", () => {
  it("are reduced to the one dialled by the smaller id, and lose no exchange", () => {
    const a = world.node("a");
    const b = world.node("b");
    const notes = [request(a, "b"), request(b, "a"), request(a, "b")];
    world.run(200);
    for (const { words } of notes) expect(words).toEqual(["head 200", "end x-trailer:1"]);
    expect(a.links.snapshot()).toMatchObject([{ state: "up", dialer: true }]);
    expect(b.links.snapshot()).toMatchObject([{ state: "up", dialer: false }]);
    expect(a.events.filter((event) => event.kind === "link_up")).toHaveLength(2);
  });

  it("let the streams of the losing link finish", () => {
    const a = world.node("a");
    const held: Notes[] = [];
    const answers: (() => void)[] = [];
    const b = world.node("b");
    const slow = world.node("c", {
      accept: (_instance, _context, _request, observer) => {
        answers.push(() => {
          observer.onHead(OK);
          observer.onEnd([]);
        });
        return { writeBody: () => true, endBody() {}, cancel() {}, pause() {}, resume() {} };
      },
    });
    held.push(request(a, "c"), request(b, "c"));
    world.run(10);
    // c dials a as well, as if there were no link. The one dialled by a stays, because "a" is
    // smaller.
    slow.dial(999, "a" as NodeId, "a");
    world.run(10);
    expect(a.links.snapshot().filter((link) => link.state === "up")).toHaveLength(1);
    for (const answer of answers) answer();
    world.run(50);
    expect(held.map((notes) => notes.words)).toEqual([
      ["head 200", "end"],
      ["head 200", "end"],
    ]);
    expect(a.links.snapshot()).toMatchObject([{ state: "up", dialer: true }]);
  });
});

describe("a peer that disappears", () => {
  it("fails what it may have received as unknown, as soon as its sockets break", () => {
    const a = world.node("a");
    const b = world.node("b", { accept: silent([]) });
    const notes = request(a, "b");
    const errors: string[] = [];
    world.run(50);
    a.links.call("b" as NodeId, "b", Buffer.alloc(1), 5000, (error) =>
      errors.push(`${error?.short} ${error?.executed}`),
    );
    world.run(0);
    b.kill();
    world.run(2);
    expect(notes.words).toEqual(["error link_reset unknown"]);
    expect(errors).toEqual(["link_reset unknown"]);
    expect(a.links.snapshot()).toEqual([]);
  });

  it("fails what never left this node as not executed", () => {
    const a = world.node("a");
    world.node("b", { accept: silent([]) });
    const first = request(a, "b");
    world.run(50);
    const second = request(a, "b");
    a.links.failPeer("b" as NodeId, "declared dead");
    expect(first.words).toEqual(["error link_reset unknown"]);
    expect(second.words).toEqual(["error link_reset no"]);
  });

  it("fails what waits for the link, and is dialled again only after a delay", () => {
    world.refused.add("b");
    const a = world.node("a", { config: { backoffMs: 100, backoffMsMax: 1000 } });
    const first = request(a, "b");
    world.run(10);
    expect(first.words).toEqual(["error unreachable no"]);
    const second = request(a, "b");
    world.run(10);
    expect(second.words).toEqual(["error unreachable no"]);
    expect(a.events).toHaveLength(1);
    world.run(100);
    world.refused.clear();
    world.node("b");
    const third = request(a, "b");
    world.run(10);
    expect(third.words).toContain("head 200");
  });

  it("is dialled immediately at a new address", () => {
    world.refused.add("b");
    const a = world.node("a");
    request(a, "b");
    world.run(5);
    world.nodes.set("b2", world.node("b"));
    const notes = new Notes();
    a.open("b", REQUEST, notes, "b2").endBody([]);
    world.run(20);
    expect(notes.words).toContain("end");
  });

  it("confirms that it has received everything, and nothing that was sent since", () => {
    const a = world.node("a");
    const b = world.node("b");
    const first = request(a, "b");
    world.run(200);
    expect([first.words.at(-1), b.links.confirmDelivery()]).toEqual(["end x-trailer:1", false]);
    world.run(200);
    expect(b.links.confirmDelivery()).toBe(true);
    request(a, "b");
    world.run(200);
    expect(b.links.confirmDelivery()).toBe(false);
    // Requests of its own do not count.
    for (let step = 0; step < 20; step += 1) {
      request(b, "a");
      world.run(10);
    }
    request(b, "a");
    expect(b.links.confirmDelivery()).toBe(true);
  });

  it("is detected by a ping if it merely falls silent", () => {
    const a = world.node("a", { config: { pingIntervalMs: 1000, pingTimeoutMs: 500 } });
    world.node("b", { accept: silent([]) });
    const notes = request(a, "b");
    world.run(50);
    world.frozen = true;
    world.run(1000);
    expect(notes.words).toEqual([]);
    world.run(600);
    expect(notes.words).toEqual(["error link_reset unknown"]);
  });

  it("is detected if nothing reaches the peer, even though its messages arrive", () => {
    const config = { pingIntervalMs: 1_000, pingTimeoutMs: 500, writeTimeoutMs: 3_000 };
    const a = world.node("a", { config });
    const b = world.node("b", { accept: silent([]) });
    const notes = request(a, "b");
    world.run(50);
    world.unheard.add("a");
    for (let sent = 0; sent < 50; sent += 1) {
      b.links.call("a" as NodeId, "a", Buffer.alloc(1), 5_000, () => {});
      world.run(100);
    }
    expect(notes.words).toEqual(["error link_reset unknown"]);
  });

  it("stays linked while it answers pings, and its round-trip time is known", () => {
    const a = world.node("a", { config: { pingIntervalMs: 1000, pingTimeoutMs: 500 } });
    world.node("b", { accept: silent([]) });
    request(a, "b");
    world.run(10_000);
    expect(a.links.snapshot()).toMatchObject([{ state: "up", rttMs: 2 }]);
  });

  it("fails a call that waits for its link at the call's deadline", () => {
    const a = world.node("a", { config: { helloTimeoutMs: 5000 } });
    world.frozen = true;
    world.node("b");
    const errors: string[] = [];
    a.links.call("b" as NodeId, "b", Buffer.alloc(1), 300, (error) =>
      errors.push(`${error?.short} ${error?.executed}`),
    );
    world.run(400);
    expect(errors).toEqual(["deadline_exceeded no"]);
    world.run(5000);
    expect(a.links.snapshot()).toEqual([]);
  });
});

describe("the graceful end of a link", () => {
  it("follows a long idle time", () => {
    const config = { idleTimeoutMs: 20_000, pingIntervalMs: 1000 };
    const a = world.node("a", { config });
    const b = world.node("b");
    request(a, "b");
    world.run(19_000);
    expect(a.up).toBe(true);
    world.run(5_000);
    expect([a.links.snapshot(), b.links.snapshot()]).toEqual([[], []]);
    const notes = request(a, "b");
    world.run(50);
    expect(notes.words).toContain("head 200");
  });

  it("follows the expiry of the peer's certificate, even with open streams", () => {
    const a = world.node("a");
    const b = world.node("b", { accept: silent([]) });
    b.expiresWallMs = world.wall() + 7_000;
    const notes = request(a, "b");
    world.run(6_900);
    expect(a.up).toBe(true);
    world.run(200);
    expect(notes.words).toEqual(["error link_reset unknown"]);
    expect(a.events.at(-1)).toMatchObject({
      kind: "link_down",
      reason: { detail: "the peer's certificate has expired" },
    });
  });

  it("leaves an old link to its last stream, while new streams use a new handshake", () => {
    const a = world.node("a", { config: { ageMaxMs: 60_000, pingIntervalMs: 1000 } });
    const answers: (() => void)[] = [];
    world.node("b", {
      accept: (_instance, _context, _request, observer) => {
        answers.push(() => {
          observer.onHead(OK);
          observer.onEnd([]);
        });
        return { writeBody: () => true, endBody() {}, cancel() {}, pause() {}, resume() {} };
      },
    });
    const old = request(a, "b");
    world.run(62_000);
    const fresh = request(a, "b");
    world.run(50);
    expect(a.links.snapshot().map((link) => link.state)).toEqual(["retiring", "up"]);
    for (const answer of answers) answer();
    world.run(2_000);
    expect(old.words).toEqual(["head 200", "end"]);
    expect(fresh.words).toEqual(["head 200", "end"]);
    expect(a.links.snapshot().map((link) => link.state)).toEqual(["up"]);
  });

  it("does not pile up old links until streams that never end are cut off", () => {
    const a = world.node("a", { config: { ageMaxMs: 60_000, linksPerPeerMax: 8 } });
    world.node("b", {
      accept: (_instance, _context, _request, observer) => {
        observer.onHead(OK);
        return { writeBody: () => true, endBody() {}, cancel() {}, pause() {}, resume() {} };
      },
    });
    const streams = Array.from({ length: 100 }, () => {
      const notes = request(a, "b");
      world.run(70_000);
      return notes;
    });
    expect(new Set(streams.flatMap(({ words }) => words))).toEqual(new Set(["head 200"]));
  });
});

describe("draining", () => {
  it("refuses new work as not executed, finishes old work, and reports when all peers know", () => {
    const a = world.node("a");
    const answers: (() => void)[] = [];
    const b = world.node("b", {
      accept: (_instance, _context, _request, observer) => {
        answers.push(() => {
          observer.onHead(OK);
          observer.onEnd([]);
        });
        return { writeBody: () => true, endBody() {}, cancel() {}, pause() {}, resume() {} };
      },
    });
    const old = request(a, "b");
    world.run(50);
    let drained = false;
    b.links.drain(world.now(), () => {
      drained = true;
    });
    const crossing = request(a, "b");
    world.run(50);
    expect(drained).toBe(true);
    expect(crossing.words).toEqual(["error draining no"]);
    const late = request(a, "b");
    world.run(50);
    expect(late.words).toEqual(["error draining no"]);
    for (const answer of answers) answer();
    world.run(50);
    expect(old.words).toEqual(["head 200", "end"]);
    b.links.stop();
    world.run(50);
    expect(a.links.snapshot()).toEqual([]);
  });

  it("does not wait forever for a peer that does not acknowledge", () => {
    const a = world.node("a");
    const b = world.node("b");
    request(a, "b");
    world.run(50);
    world.frozen = true;
    let drainedAt = 0;
    b.links.drain(world.now(), () => {
      drainedAt = world.now();
    });
    world.run(3000);
    expect(drainedAt).toBe(2050);
  });

  it("ends immediately without links", () => {
    const a = world.node("a");
    let drained = false;
    a.links.drain(world.now(), () => {
      drained = true;
    });
    expect(drained).toBe(false);
    world.run(1);
    expect(drained).toBe(true);
  });
});
