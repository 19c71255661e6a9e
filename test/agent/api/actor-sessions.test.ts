/**
 * Programs at /v1/actors over a real socket: limits, malformed frames, and the ownership of keys.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { pino } from "pino";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import WebSocket from "ws";
import { ActorSessions } from "../../../agent/api/actor-sessions.ts";
import { connect } from "../../../agent/client/connect.ts";
import { Actors } from "../../../core/actors/actors.ts";
import { defineActor, tell, withOptions } from "../../../core/actors/definition.ts";
import { ActorGate } from "../../../core/actors/gate.ts";
import { encode } from "../../../core/codec.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { InboundPolicies, type InboundPolicy } from "../../../core/inbound/inbound-policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import { Services } from "../../../core/router/services.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { SystemClock } from "../../../transport/clock.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";

const Echo = defineActor("echo", (ctx) => {
  let told = 0;
  return {
    say: async (word: unknown) => word,
    note: async () => {
      told += 1;
    },
    told: async () => told,
    other: async (key: string): Promise<unknown> => await ctx.actor(Echo, key).say(key),
  };
});

/** The part of an agent that serves actors, with a view of its own hostings. */
class Served {
  readonly directory = mkdtempSync(join(tmpdir(), "grapevine-sessions-"));
  readonly path = join(this.directory, "agent.sock");
  readonly actors: Actors;
  readonly sessions: ActorSessions;
  readonly warnings: string[] = [];
  /** Judge calls that arrive at its actors. */
  readonly policies: InboundPolicy[] = [];
  readonly joined = Promise.withResolvers<void>();
  #view = meshView({});
  readonly #server = createServer();

  constructor() {
    const clock = new SystemClock({ unref: true });
    const random = new SeededRandom(1);
    const policies = createRoutingPolicies(random);
    this.actors = new Actors({
      self: nodeId("a"),
      clock,
      random,
      soon: queueMicrotask,
      later: setImmediate,
      view: () => this.#view,
      services: new Services(policies),
      newsMs: 250,
      classifyError: policies.classifyError,
      send: () => undefined,
      onRecord: () => undefined,
      onChange: () => this.#onChange(),
      onTimerFailed: () => undefined,
      reference: () => undefined,
      gate: new ActorGate({
        self: nodeId("a"),
        clock,
        inboundPolicies: new InboundPolicies(this.policies),
        callerOf: (_peer, workload) => workload,
      }),
    });
    const log = pino({ level: "warn" }, { write: (line: string) => this.warnings.push(line) });
    this.sessions = new ActorSessions({
      actors: this.actors,
      clock,
      agentName: "a",
      log,
      joined: this.joined.promise,
      pingIntervalMs: 50,
    });
    this.#server.on("upgrade", (request, socket, head) =>
      this.sessions.accept(request, socket, head),
    );
  }

  listen(): Promise<void> {
    return new Promise((resolve) => this.#server.listen(this.path, resolve));
  }

  async close(): Promise<void> {
    await this.sessions.close();
    this.actors.stop();
    await new Promise((resolve) => this.#server.close(resolve));
    rmSync(this.directory, { recursive: true, force: true });
  }

  #onChange(): void {
    const instances = this.actors.hostings
      .entries()
      .map(({ name, id, tags }) =>
        instanceView(name, id, "a", { protocol: "actor", ports: [], tags }),
      );
    const members = [memberView("a", { self: true })];
    this.#view = meshView({ members, instances, version: this.#view.version + 1 });
    this.actors.onView(this.#view);
  }

  /** A bare WebSocket, and the code with which it was closed. */
  async raw(options: object = {}): Promise<{ socket: WebSocket; closed: Promise<number> }> {
    const socket = new WebSocket(`ws+unix:${this.path}:/v1/actors`, options);
    const closed = new Promise<number>((resolve) => socket.once("close", resolve));
    await new Promise((resolve) => socket.once("open", resolve));
    socket.on("error", () => undefined);
    return { socket, closed };
  }
}

describe("programs at /v1/actors", () => {
  let agent: Served;
  beforeEach(async () => {
    agent = new Served();
    agent.joined.resolve();
    await agent.listen();
  });
  afterEach(() => agent.close());

  it("call actors hosted by other programs", async () => {
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    await using caller = await connect({ socket: agent.path });
    expect([host.instance, caller.instance]).toEqual(["a-1", ""]);
    const value = { text: "é", list: [1, null, true], bytes: new Uint8Array([1, 2]) };
    expect(await caller.actor(Echo, "k").say(value)).toMatchObject({
      text: "é",
      list: [1, null, true],
    });
    expect(await caller.actor(Echo, "k").say(undefined)).toBeUndefined();
    expect(await host.actor(Echo, "k").other("far")).toBe("far");
    caller.actor(Echo, "k")[tell].note();
    expect(await caller.actor(Echo, "k").told()).toBe(1);
    expect(agent.actors.activations()).toMatchObject([{ instance: "a-1", activations: 2 }]);
  });

  it("get their own answers to a burst of short and long calls", async () => {
    await using _host = await connect({ socket: agent.path, actors: [Echo] });
    await using caller = await connect({ socket: agent.path });
    const lengths = [...new Array<number>(100).fill(1), 40_000, 40_000, 1, 200_000, 1, 65_500];
    const words = lengths.map((length, at) => `${at}`.padEnd(length, "x"));
    const echo = caller.actor(Echo, "one");
    expect(await Promise.all(words.map((word) => echo.say(word)))).toEqual(words);
  });

  it("call as the workload that they were started for", async () => {
    agent.policies.push({
      selects: () => true,
      check: ({ caller, head }) =>
        caller === "shop/web" && head.method === "say"
          ? undefined
          : new GrapevineError("access_denied", `not for ${caller || "anybody"}`),
    });
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    vi.stubEnv("GRAPEVINE_WORKLOAD", "shop/web");
    await using web = await connect({ socket: agent.path });
    vi.unstubAllEnvs();
    expect(await web.actor(Echo, "k").say(1)).toBe(1);
    await expect(web.actor(Echo, "k").told()).rejects.toThrow("not for shop/web");
    await expect(host.actor(Echo, "k").say(1)).rejects.toThrow("not for anybody");
  });

  it("share the keys of a type, each with its own instance id", async () => {
    await using first = await connect({ socket: agent.path, actors: [Echo] });
    await using second = await connect({ socket: agent.path, actors: [Echo] });
    expect([first.instance, second.instance]).toEqual(["a-1", "a-2"]);
    for (let at = 0; at < 40; at += 1) await first.actor(Echo, `${at}`).say(at);
    const counts = agent.actors.activations().map(({ activations }) => activations);
    expect(counts[0]).toBeGreaterThan(5);
    expect(counts[1]).toBeGreaterThan(5);
    await second.close();
    for (let at = 0; at < 40; at += 1) expect(await first.actor(Echo, `${at}`).say(at)).toBe(at);
  });

  it("leave no hosted types and no pending calls behind when they disconnect", async () => {
    const { socket: host } = await agent.raw();
    host.send(frame(4, 1, encode({ types: ["echo"] })));
    await new Promise((resolve) => host.once("message", resolve));
    await using caller = await connect({ socket: agent.path });
    const waiting = caller.actor(Echo, "k").say(1);
    await new Promise((resolve) => host.once("message", resolve));
    host.terminate();
    await expect(waiting).rejects.toMatchObject({ short: "link_reset", executed: "unknown" });
    expect([...agent.actors.hostings.all()]).toEqual([]);
    await expect(caller.actor(Echo, "k").say(1)).rejects.toMatchObject({ short: "not_hosted" });
  });

  it("lose their actors to other hosts when they freeze", async () => {
    const { socket: frozen, closed } = await agent.raw({ autoPong: false });
    frozen.send(frame(4, 1, encode({ types: ["echo"] })));
    await new Promise((resolve) => frozen.once("message", resolve));
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    const calls = await Promise.allSettled(keys.map((key) => host.actor(Echo, key).say(key)));
    const failed = calls.filter(({ status }) => status === "rejected");
    expect(failed.length).toBeGreaterThan(3);
    expect(failed[0]).toMatchObject({ reason: { short: "link_reset", executed: "unknown" } });
    await closed;
    for (const key of keys) expect(await host.actor(Echo, key).say(key)).toBe(key);
  });

  it("stay connected while they are busy, if they host nothing", async () => {
    const { socket: busy } = await agent.raw({ autoPong: false });
    const pings = await new Promise((resolve) => {
      let count = 0;
      busy.on("ping", () => ++count === 10 && resolve(count));
      busy.once("close", () => resolve(count));
    });
    busy.terminate();
    expect(pings).toBe(10);
  });

  it("host nothing before their agent knows the mesh", async () => {
    const late = new Served();
    await late.listen();
    const host = connect({ socket: late.path, actors: [Echo] });
    await using caller = await connect({ socket: late.path });
    await expect(caller.actor(Echo, "k").say(1)).rejects.toMatchObject({ short: "not_hosted" });
    late.joined.resolve();
    await (await host).close();
    await late.close();
  });

  it("are disconnected if they send invalid frames, without affecting others", async () => {
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    const text = await agent.raw();
    text.socket.send("hello");
    await text.closed;
    const short = await agent.raw();
    short.socket.send(Buffer.from([0, 0, 0, 9, 1]));
    await short.closed;
    expect(agent.warnings.length).toBe(2);
    expect(await host.actor(Echo, "k").say("still here")).toBe("still here");
  });

  it("are refused with a reason if they offer invalid types", async () => {
    const bodies = [
      { types: "echo" },
      { types: ["No"] },
      { types: ["echo"], instance: "Not A Label" },
      null,
    ];
    for (const body of bodies) {
      const { socket } = await agent.raw();
      const answer = new Promise<Buffer>((resolve) => socket.once("message", resolve));
      socket.send(frame(4, 1, encode(body)));
      expect((await answer)[4]).toBe(3);
      socket.terminate();
    }
    expect([...agent.actors.hostings.all()]).toEqual([]);
  });

  it("cannot harm the agent with arbitrary bytes", async () => {
    const bytes = fc.uint8Array({ maxLength: 64 });
    const type = fc.integer({ min: 0, max: 9 });
    await fc.assert(
      fc.asyncProperty(fc.array(fc.tuple(type, bytes), { maxLength: 8 }), async (frames) => {
        const { socket } = await agent.raw();
        socket.send(Buffer.concat(frames.map(([kind, body]) => frame(kind, 1, body))));
        await new Promise<void>((resolve) => {
          socket.once("close", () => resolve());
          socket.once("pong", () => resolve());
          socket.ping();
        });
        socket.terminate();
      }),
      { numRuns: 40 },
    );
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    expect(await host.actor(Echo, "k").say(1)).toBe(1);
  });
});

describe("what a program is told", () => {
  const Sink = defineActor("sink", (ctx) => {
    let count = 0;
    return {
      note: async () => ++count,
      count: async () => count,
      letters: async () =>
        ctx.stream(async function* () {
          yield* "ab";
          await new Promise(() => undefined);
        }),
      hang: () => new Promise<void>(() => undefined),
      fail: async () => Promise.reject(new RangeError("too much")),
    };
  });
  const problems: string[] = [];
  const onProblem = ({ message }: Error) => void problems.push(message);
  const patiently = { timeoutMs: 60_000 };
  let agent: Served;
  beforeEach(async () => {
    problems.length = 0;
    agent = new Served();
    agent.joined.resolve();
    await agent.listen();
  });
  afterEach(() => agent.close());

  it("includes each one-way call of a burst that does not run", async () => {
    await using host = await connect({ socket: agent.path, actors: [Sink] });
    const caller = await connect({ socket: agent.path, onProblem });
    const sink = caller.actor(Sink, "k")[withOptions](patiently);
    for (let at = 0; at < 3_000; at += 1) sink[tell].note();
    await caller.close();
    const count = () =>
      host
        .actor(Sink, "k")
        .count()
        .catch(() => Number.NaN);
    await expect.poll(async () => (await count()) + problems.length).toBe(3_000);
    expect(problems[0]).toMatch(/one-way call of note on sink\/k is lost: 1000 messages wait/);
  });

  it("includes one-way calls that fail after they have arrived", async () => {
    await using host = await connect({ socket: agent.path, actors: [Sink], onProblem });
    host.actor(Sink, "k")[withOptions](patiently)[tell].fail();
    await expect
      .poll(() => problems)
      .toEqual(["the one-way call of fail on sink/k threw RangeError: too much"]);
  });

  it("includes the host's explanation of a timeout", async () => {
    await using host = await connect({ socket: agent.path, actors: [Sink] });
    // On a busy machine, the explanation may come later than the caller waits for it.
    let key = 0;
    const explanation = () =>
      host.actor(Sink, `${++key}`)[withOptions]({ timeoutMs: 50 }).hang().catch(String);
    await expect.poll(explanation).toMatch(/hang has been running for \d+ ms/);
    // Closing would wait for the turns that hang.
    await agent.sessions.close();
  });

  it("includes the items of a stream, and that its host has closed", async () => {
    const host = await connect({ socket: agent.path, actors: [Sink] });
    await using caller = await connect({ socket: agent.path });
    const letters = (await caller.actor(Sink, "k")[withOptions](patiently).letters())[
      Symbol.asyncIterator
    ]();
    expect([await letters.next(), await letters.next()]).toMatchObject([
      { value: "a" },
      { value: "b" },
    ]);
    const next = letters.next().catch((error: unknown) => error);
    await expect.poll(() => caller.actor(Sink, "k").count()).toBe(0);
    await host.close();
    expect(await next).toMatchObject({ short: "actor_moved" });
  });

  it("includes values of all kinds, as they were sent", async () => {
    await using host = await connect({ socket: agent.path, actors: [Echo] });
    const value = {
      map: new Map([[1n, new Set([new URL("http://a/")])]]),
      floats: Float32Array.of(1.5),
    };
    expect(await host.actor(Echo, "k").say(value)).toStrictEqual(value);
  });
});

describe("a call that an actor makes", () => {
  const SLOW_MS = 600;
  const ends: string[] = [];
  const Nested = defineActor("nested", (ctx) => {
    const call = async (timeoutMs?: number) => {
      const slow = ctx
        .actor(Nested, "slow")
        [withOptions](timeoutMs ? { timeoutMs } : {})
        .slowly();
      ends.push(
        await slow.then(
          () => "answered",
          (error: { short: string }) => error.short,
        ),
      );
    };
    return {
      slowly: (): Promise<void> => new Promise((resolve) => setTimeout(resolve, SLOW_MS)),
      call,
      callLater: async () => void ctx.after(300, call),
    };
  });
  let agent: Served;
  beforeEach(async () => {
    ends.length = 0;
    agent = new Served();
    agent.joined.resolve();
    await agent.listen();
  });
  afterEach(() => agent.close());

  it("ends with the call that the actor serves", async () => {
    await using host = await connect({ socket: agent.path, actors: [Nested] });
    const outer = host.actor(Nested, "outer")[withOptions]({ timeoutMs: 200 });
    await expect(outer.call()).rejects.toMatchObject({ short: "deadline_exceeded" });
    await expect.poll(() => ends).toEqual(["deadline_exceeded"]);
  });

  it("keeps a longer timeout of its own", async () => {
    await using host = await connect({ socket: agent.path, actors: [Nested] });
    const outer = host.actor(Nested, "outer")[withOptions]({ timeoutMs: 200 });
    await expect(outer.call(5_000)).rejects.toMatchObject({ short: "deadline_exceeded" });
    await expect.poll(() => ends).toEqual(["answered"]);
  });

  it("has its own deadline if no caller waits for it: in timers and one-way calls", async () => {
    await using host = await connect({ socket: agent.path, actors: [Nested] });
    const outer = host.actor(Nested, "outer")[withOptions]({ timeoutMs: 200 });
    await outer.callLater();
    host.actor(Nested, "other")[withOptions]({ timeoutMs: 200 })[tell].call();
    await expect.poll(() => ends).toEqual(["answered", "answered"]);
  });
});

function frame(type: number, id: number, body: Uint8Array): Buffer {
  const head = Buffer.alloc(9);
  head.writeUInt32BE(5 + body.length, 0);
  head[4] = type;
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, body]);
}
