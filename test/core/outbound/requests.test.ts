import { createHash } from "node:crypto";
import { afterEach, describe, expect, it, vi } from "vitest";
import { buffer as arena } from "../../../core/bytes/arena.ts";
import type { SeededRandom } from "../../../core/random.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { answerTo, type Message, MessageReader, randomRequest, serve } from "../http-messages.ts";
import { Mesh } from "../proxy-mesh.ts";
import { NO_ROUTES } from "../router/fakes.ts";

/** Fields that belong to one hop, or that the mesh adds. */
const OF_HOP = /^(?:connection|transfer-encoding|content-length|grapevine-request-id):/i;

/** The essential parts of all responses to a client, including 1xx. */
class Client {
  readonly heard: string[] = [];
  readonly reader: MessageReader;
  #answers = 0;

  /** `heads`: which of the requests are a HEAD. */
  constructor(heads: readonly boolean[]) {
    this.reader = new MessageReader(
      (message) => this.#hear(message),
      () => heads[this.#answers] === true,
    );
  }

  #hear({ line, fields, body, trailers }: Message): void {
    const digest = createHash("sha1").update(body).digest("hex");
    const kept = fields.filter((field) => !OF_HOP.test(field));
    this.heard.push([line, ...kept, `${body.length} bytes: ${digest}`, ...trailers].join("\n"));
    if (!line.startsWith("HTTP/1.1 1")) this.#answers += 1;
  }
}

/** Sends some requests at once on one connection, and to the server itself for comparison. */
function converse(socket: SimSocket, random: SeededRandom) {
  const requests = Array.from({ length: 1 + random.below(6) }, () =>
    randomRequest(random, "web.mesh"),
  );
  const heads = requests.map(({ isHead }) => isHead);
  const client = new Client(heads);
  const direct = new Client(heads);
  const server = new MessageReader((request) => direct.reader.feed(answerTo(request).bytes, true));
  for (const { bytes } of requests) server.feed(bytes);
  socket.onData = (piece) => client.reader.feed(piece);
  socket.onEnd = () => client.reader.feed(Buffer.alloc(0), true);
  socket.write(Buffer.concat(requests.map(({ bytes }) => bytes)));
  return { client, direct };
}

describe("random requests through two nodes", () => {
  it.each([1, 2, 3, 4])("get the same responses as without them (seed %i)", (seed) => {
    const mesh = new Mesh(seed, { "default/web": "http" }, serve);
    for (let round = 0; round < 60; round += 1) {
      const sockets = Array.from({ length: 3 }, () => mesh.http());
      const talks = sockets.map((socket) => converse(socket, mesh.random));
      mesh.world.run(100);
      for (const { client, direct } of talks) expect(client.heard).toEqual(direct.heard);
      for (const socket of sockets) socket.end();
    }
    mesh.world.run(10_000);
    expect(mesh.clients.size).toBe(0);
    expect(mesh.requests.inFlight).toBe(0);
    expect(mesh.streams).toBe(0);
    expect(mesh.active).toBe(0);
  });
});

describe("memory that was never written", () => {
  const POISON = "\xde\xad\xbe\xef";
  afterEach(() => vi.restoreAllMocks());

  it("reaches no peer, instance or client", () => {
    const poisoned = (size: number) => Buffer.alloc(size, POISON, "latin1");
    vi.spyOn(Buffer, "allocUnsafe").mockImplementation(poisoned);
    vi.spyOn(Buffer, "allocUnsafeSlow").mockImplementation(poisoned);
    arena.fill(POISON, "latin1");
    const mesh = new Mesh(5, { "default/web": "http" }, serve);
    for (let round = 0; round < 40; round += 1) {
      const { client, direct } = converse(mesh.http(), mesh.random);
      mesh.world.run(100);
      expect(client.heard).toEqual(direct.heard);
    }
    const channels = [...mesh.world.nodes.values()].flatMap((node) => node.channels);
    const sent = Buffer.concat(channels.flatMap((channel) => channel.sent)).toString("latin1");
    expect(sent.length).toBeGreaterThan(50_000);
    // Any three bytes of it, because padding is shorter than the pattern.
    expect(sent.match(/\xde\xad\xbe|\xad\xbe\xef|\xbe\xef\xde|\xef\xde\xad/)).toBeNull();
  });
});

describe("a response", () => {
  const ask = (answer: (socket: SimSocket, mesh: Mesh) => void) => {
    const mesh: Mesh = new Mesh(1, { "default/web": "http" }, (socket) => {
      socket.onData = () => answer(socket, mesh);
    });
    const client = mesh.http();
    let text = "";
    client.onData = (piece) => {
      text += piece.toString("latin1");
    };
    client.write("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
    mesh.world.run(60_000);
    return text;
  };

  it("may follow a progress report every second, but not a flood of them", () => {
    const report = (times: number, pauseMs: number) =>
      ask((socket, { world }) => {
        for (let at = 0; at < times; at += 1) {
          world.after(at * pauseMs, () => socket.write("HTTP/1.1 102 Processing\r\n\r\n"));
        }
        const last = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
        world.after(times * pauseMs, () => socket.write(last));
      });
    expect(report(50, 1_000)).toContain("HTTP/1.1 200 OK");
    expect(report(50, 1)).toContain("HTTP/1.1 502 ");
  });

  it("of 426 says which protocol is required", () => {
    const fields = "Upgrade: websocket\r\nConnection: Upgrade\r\nContent-Length: 0\r\n\r\n";
    const text = ask((socket) => socket.write(`HTTP/1.1 426 Upgrade Required\r\n${fields}`));
    expect(text).toMatch(/^Upgrade: websocket$/im);
    expect(text).toMatch(/^Connection: Upgrade$/im);
  });
});

/** Routes everything to `default/web`. */
function routesTo(rule: object): typeof NO_ROUTES {
  const forwarding = {
    kind: "forward",
    note: { rule: null, nextBest: null, why: null, headers: {} },
    backend: { service: "default/web", port: 80 },
    requestEdits: [],
    responseEdits: [],
    mirrors: [],
    limits: { requestMs: 0, attemptMs: 0, retry: undefined },
    ...rule,
  };
  const table = { kind: "http", decide: () => forwarding };
  return { ...NO_ROUTES, find: () => table } as unknown as typeof NO_ROUTES;
}

describe("fields that a route adds", () => {
  const FIELDS = 60;
  const edits = Array.from({ length: FIELDS }, (_, at) => {
    return { kind: "set", name: `x-${at}`, value: "a".repeat(4_096) };
  });

  it.each([
    ["request", "requestEdits", "431"],
    ["response", "responseEdits", "500"],
  ])("never exceed the memory of a %s", (_what, kind, status) => {
    const routes = routesTo({ [kind]: edits });
    const mesh = new Mesh(1, { "default/web": "http" }, serve, [], undefined, routes);
    const client = mesh.http();
    let text = "";
    client.onData = (piece) => {
      text += piece.toString("latin1");
    };
    client.write("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
    mesh.world.run(200);
    expect(text).toMatch(new RegExp(`^HTTP/1.1 ${status} .*exceeds 81920 bytes`, "s"));
  });
});

it("a route's limit for an attempt covers the whole response", () => {
  const routes = routesTo({ limits: { requestMs: 0, attemptMs: 500, retry: undefined } });
  const answer = (socket: SimSocket) => {
    socket.onData = () => {
      socket.write("HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nhalf");
      mesh.world.after(1_000, () => socket.write("half"));
    };
  };
  const mesh: Mesh = new Mesh(1, { "default/web": "http" }, answer, [], undefined, routes);
  const client = mesh.http();
  let text = "";
  client.onData = (piece) => {
    text += piece.toString("latin1");
  };
  client.write("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
  mesh.world.run(5_000);
  expect(text).toMatch(/\r\n\r\nhalf$/);
  expect(mesh.records.at(-1)?.error).toBe("deadline_exceeded");
});

it.each([
  [120_000, 0],
  [0, 120_000],
])("a route's timeouts (%i, %i ms) replace the limit on silence", (requestMs, attemptMs) => {
  const routes = routesTo({ limits: { requestMs, attemptMs, retry: undefined } });
  const answer = (socket: SimSocket) =>
    mesh.world.after(100_000, () => socket.write("HTTP/1.1 204 \r\n\r\n"));
  const mesh: Mesh = new Mesh(1, { "default/web": "http" }, answer, [], undefined, routes);
  mesh.http().write("POST / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
  mesh.world.run(110_000);
  expect(mesh.records).toMatchObject([{ status: 204 }]);
});

it("a mirror gets the whole request, even if its original is answered early", () => {
  const mirrors = [{ service: "default/copy", port: 80 }];
  const bytes = { web: 0, copy: 0 };
  const answer = (socket: SimSocket, target: string) => {
    const name = target.includes("copy") ? "copy" : "web";
    socket.onData = (piece) => {
      if (bytes[name] === 0) socket.write("HTTP/1.1 202 Fine\r\nContent-Length: 0\r\n\r\n");
      bytes[name] += piece.length;
    };
  };
  const protocols = { "default/web": "http", "default/copy": "http" } as const;
  const mesh = new Mesh(1, protocols, answer, [], undefined, routesTo({ mirrors }));
  const client = mesh.http();
  client.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 50000\r\n\r\n");
  for (let part = 0; part < 50; part += 1) {
    mesh.world.run(20);
    client.write(Buffer.alloc(1_000));
  }
  mesh.world.run(100);
  expect(bytes.web).toBeGreaterThan(50_000);
  expect(bytes.copy).toBeGreaterThan(50_000);
});

it("a mirror gets large bodies whole, and the original does not wait for one that reads nothing", () => {
  const mirrors = ["copy", "stuck"].map((name) => ({ service: `default/${name}`, port: 80 }));
  const bytes = { web: 0, copy: 0, stuck: 0 };
  const answer = (socket: SimSocket, target: string) => {
    const name = /copy|stuck/.exec(target)?.[0] ?? "web";
    if (name === "stuck") socket.pause();
    socket.onData = (piece) => {
      bytes[name as keyof typeof bytes] += piece.length;
    };
  };
  const protocols = {
    "default/web": "http",
    "default/copy": "http",
    "default/stuck": "http",
  } as const;
  const mesh = new Mesh(1, protocols, answer, [], undefined, routesTo({ mirrors }));
  const length = 5_000_000;
  const client = mesh.http();
  client.write(`PUT / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: ${length}\r\n\r\n`);
  client.write(Buffer.alloc(length));
  mesh.world.run(10_000);
  expect(bytes.web).toBeGreaterThan(length);
  expect(bytes.copy).toBeGreaterThan(length);
});

it("the timeouts of a route end with the handshake of a WebSocket", () => {
  const routes = routesTo({ limits: { requestMs: 500, attemptMs: 500, retry: undefined } });
  const answer = (socket: SimSocket) => {
    socket.onData = () => {
      socket.onData = (piece) => socket.write(piece);
      socket.write("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
    };
  };
  const mesh = new Mesh(1, { "default/web": "http" }, answer, [], undefined, routes);
  const client = mesh.http();
  let text = "";
  client.onData = (piece) => {
    text += piece.toString("latin1");
  };
  client.write(
    "GET / HTTP/1.1\r\nHost: web.mesh\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n",
  );
  mesh.world.run(5_000);
  client.write("echo");
  mesh.world.run(100);
  expect(text).toMatch(/^HTTP\/1.1 101 .*\r\n\r\necho$/s);
});

it.each([
  ["an idle connection", "keep-alive", 50_000],
  ["the last response", "close", 50_000],
  ["the last response, with more than the kernel buffers,", "close", 100_000],
])("a slow client receives everything, although %s is closed", (_what, connection, length) => {
  const mesh = new Mesh(1, { "default/web": "http" }, (socket) => {
    socket.onData = () => {
      socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n`);
      socket.write(Buffer.alloc(length));
    };
  });
  const client = mesh.http();
  const heard = { bytes: 0, hasEnd: false, isReset: false };
  client.onData = (piece) => {
    heard.bytes += piece.length;
  };
  client.onEnd = () => {
    heard.hasEnd = true;
  };
  client.onReset = () => {
    heard.isReset = true;
  };
  client.write(`GET / HTTP/1.1\r\nHost: web.mesh\r\nConnection: ${connection}\r\n\r\n`);
  client.pause();
  for (let second = 0; second < 200; second += 1) {
    mesh.world.run(1_000);
    for (const each of mesh.clients) each.onSweep(mesh.world.now());
  }
  client.resume();
  for (let second = 0; second < 200; second += 1) {
    mesh.world.run(1_000);
    for (const each of mesh.clients) each.onSweep(mesh.world.now());
  }
  expect(mesh.clients.size).toBe(0);
  expect(heard.bytes).toBeGreaterThan(length);
  expect([heard.hasEnd, heard.isReset]).toEqual([true, false]);
});
