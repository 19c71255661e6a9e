import { describe, expect, it } from "vitest";
import { memory, writeText } from "../../../core/bytes/arena.ts";
import { GrapevineError } from "../../../core/errors.ts";
import type { InboundPolicy, ServedAttempt } from "../../../core/inbound/inbound-policy.ts";
import {
  DATA,
  FLAG_END,
  FLAG_TUNNEL,
  FLAG_UNSIZED,
  KIND_MASK,
  OPEN,
  RESET,
} from "../../../core/stream/frames.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import { writeOpening } from "../../../core/stream/opening.ts";
import type { Stream } from "../../../core/stream/stream.ts";
import { decodeError } from "../../../core/stream/wire-error.ts";
import type { NodeId } from "../../../core/types.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { serve } from "../http-messages.ts";
import { Mesh } from "../proxy-mesh.ts";

/** Records what it judges, and refuses what `refuses` selects. */
class NotingPolicy implements InboundPolicy {
  readonly notes: string[] = [];
  readonly #refuses: (path: string) => boolean;

  constructor(refuses: (path: string) => boolean = () => false) {
    this.#refuses = refuses;
  }

  selects(service: string): boolean {
    return service !== "default/free";
  }

  check({ service, port, peer, head }: Parameters<InboundPolicy["check"]>[0]) {
    const { kind, method, path } = head;
    const what = `${kind} ${method} ${path} ${head.field("x-tenant")}`;
    this.notes.push(`${service}:${port} from ${peer}: ${what}`);
    return this.#refuses(path) ? new GrapevineError("egress_denied", "not today") : undefined;
  }

  onAnswered({ service, status }: ServedAttempt): void {
    this.notes.push(`${service} answered ${status}`);
  }

  onEnd({ service, error }: ServedAttempt): void {
    this.notes.push(`${service} ended ${error?.short}`);
  }
}

function ask(mesh: Mesh, host: string, path: string): string {
  const socket = mesh.http();
  let answer = "";
  socket.onData = (piece) => {
    answer += piece.toString("latin1");
  };
  socket.write(Buffer.from(`GET ${path} HTTP/1.1\r\nHost: ${host}\r\nX-Tenant: a\r\n\r\n`));
  mesh.world.run(100);
  return answer.slice(0, answer.indexOf("\r\n"));
}

/** An agent that sends what it wants, to an instance that records what it receives. */
function compromised(protocols: ConstructorParameters<typeof Mesh>[1], response = "") {
  const seen = { bytes: "", hasEnd: false };
  const answer = (socket: SimSocket) => {
    socket.onData = (piece) => {
      if (seen.bytes === "") socket.write(response);
      seen.bytes += piece.toString("latin1");
    };
    socket.onEnd = () => {
      seen.hasEnd = true;
    };
  };
  const { world, servings } = new Mesh(5, protocols, answer);
  const carrier = new Loopback(
    "a" as NodeId,
    (callback) => world.after(0, callback),
    (...frame) => servings[0]?.accept(...frame),
  );
  const open = (service: string, word: number, head: string) => {
    const errors: string[] = [];
    const onFrame = (_stream: Stream, kind: number, at: number, end: number) => {
      if ((kind & KIND_MASK) !== RESET) return;
      const { short, message } = decodeError(Buffer.from(memory.slice(at, end))) ?? {};
      errors.push(`${short} ${message}`);
    };
    const stream = carrier.open({ onFrame, onRoom() {}, onLost() {} });
    const name = `${service}/at-a`;
    const opening = {
      extension: "",
      idHigh: 1,
      idLow: 1,
      deadlineLeftMs: undefined,
      port: 80,
      name,
    };
    stream.send(word, writeText(head, writeOpening(opening, stream.frame())), 0);
    return { stream, errors };
  };
  return { world, open, seen };
}

function send(stream: Stream, text: string): void {
  stream.send(DATA, writeText(text, stream.frame()), text.length);
}

describe("an attempt that arrives at an instance", () => {
  const protocols = { "default/web": "http", "default/free": "http", "default/db": "tcp" } as const;

  it("is judged by its head before anything reaches the instance, and followed to its end", () => {
    const policy = new NotingPolicy((path) => path.startsWith("/admin"));
    let asked = 0;
    const answer = (socket: SimSocket) => {
      asked += 1;
      serve(socket);
    };
    const mesh = new Mesh(1, protocols, answer, [policy]);
    expect(ask(mesh, "web.mesh", "/admin?x=1")).toContain("403");
    expect(asked).toBe(0);
    expect(ask(mesh, "web.mesh", "/")).toContain("HTTP/1.1 ");
    expect(ask(mesh, "free.mesh", "/admin")).toContain("HTTP/1.1 ");
    expect(policy.notes.map((note) => note.replace(/from [ab]:/, "from:"))).toEqual([
      "default/web:80 from: http GET /admin?x=1 a",
      "default/web:80 from: http GET / a",
      expect.stringMatching(/^default\/web answered \d{3}$/),
      "default/web ended undefined",
    ]);
  });

  it("is judged in the order of the policies, up to the first refusal", () => {
    const access = new NotingPolicy((path) => path === "/secret");
    const limits = new NotingPolicy();
    const mesh = new Mesh(2, protocols, serve, [access, limits]);
    ask(mesh, "web.mesh", "/secret");
    expect([access.notes.length, limits.notes.length]).toEqual([1, 0]);
  });

  it.each([
    ["another request", "X: a\r\n\r\nGET /admin HTTP/1.1\r\nHost: web\r\n"],
    ["an identity", "X: a\r\nGrapevine-Caller: spiffe://x/ns/shop/sa/admin\r\n"],
  ])("cannot contain %s in the trailers of a compromised agent", (_what, trailers) => {
    const { world, open, seen } = compromised(protocols);
    const { stream } = open(
      "default/web",
      OPEN | FLAG_UNSIZED,
      "POST / HTTP/1.1\r\nHost: web\r\n\r\n",
    );
    world.run(20);
    stream.sendTrailers(Buffer.from(trailers));
    world.run(20);
    expect(seen.bytes).toContain("POST / HTTP/1.1");
    expect(seen.bytes).not.toMatch(/admin/);
  });

  it.each([
    ["without its length", "GET / HTTP/1.1\r\nHost: web\r\n\r\n"],
    ["longer than announced", "GET / HTTP/1.1\r\nHost: web\r\nContent-Length: 3\r\n\r\n"],
  ])("is refused if its body arrives %s", (_what, head) => {
    const { world, open, seen } = compromised(protocols);
    const { stream, errors } = open("default/web", OPEN, head);
    send(stream, "body");
    world.run(20);
    expect(errors).toEqual([expect.stringMatching(/^bad_request .*Content-Length/)]);
    expect(seen.bytes).not.toContain("body");
  });

  it("must use TLS if it is a TCP connection to a service that speaks HTTP", () => {
    const request =
      "GET / HTTP/1.1\r\nHost: web\r\nGrapevine-Caller: spiffe://x/ns/shop/sa/admin\r\n\r\n";
    const hello = "\x16\x03\x01";
    for (const [service, bytes, passes] of [
      ["default/web", request, false],
      ["default/web", hello, true],
      ["default/db", request, true],
    ] as const) {
      const { world, open, seen } = compromised(protocols);
      const { stream, errors } = open(service, OPEN | FLAG_TUNNEL, "");
      world.run(20);
      send(stream, bytes);
      world.run(20);
      expect(seen.bytes).toBe(passes ? bytes : "");
      expect(errors).toEqual(passes ? [] : [expect.stringMatching(/^unsupported .*register/)]);
    }
  });

  it("ends its direction of a WebSocket that it has ended before", () => {
    const { world, open, seen } = compromised(protocols, "HTTP/1.1 101 Fine\r\nUpgrade: x\r\n\r\n");
    open("default/web", OPEN | FLAG_END, "GET / HTTP/1.1\r\nHost: web\r\nUpgrade: x\r\n\r\n");
    world.run(20);
    expect(seen.bytes).toContain("Upgrade: x");
    expect(seen.hasEnd).toBe(true);
  });

  it("is refused if it is a TCP connection with bytes that nobody would read", () => {
    const { world, open } = compromised(protocols);
    const { errors } = open("default/db", OPEN | FLAG_TUNNEL, "hello");
    world.run(20);
    expect(errors).toEqual(["bad_request a malformed opening"]);
  });

  it("is a connection if the service uses TCP", () => {
    const policy = new NotingPolicy();
    const mesh = new Mesh(3, protocols, () => {}, [policy]);
    const socket = mesh.tcp("default/db");
    mesh.world.run(100);
    socket.end();
    mesh.world.run(100);
    expect(policy.notes[0]).toMatch(/^default\/db:5432 from [ab]: tcp {3}undefined$/);
    expect(policy.notes[1]).toBe("default/db answered 200");
  });

  it("is ended if changed policies no longer admit the connection", () => {
    const refusal = new GrapevineError("access_denied", "not any more");
    let refused = "";
    const policy: InboundPolicy = {
      selects: () => false,
      check: () => undefined,
      reconsider: ({ service }) => (service === refused ? refusal : undefined),
    };
    const ended: string[] = [];
    const follow = (socket: SimSocket, end: string) => {
      socket.onEnd = socket.onReset = () => void ended.push(end);
    };
    const mesh = new Mesh(4, protocols, (socket) => follow(socket, "instance"), [policy]);
    follow(mesh.tcp("default/db"), "client");
    mesh.world.run(100);
    refused = "default/web";
    mesh.reconsider();
    mesh.world.run(100);
    expect(ended).toEqual([]);
    refused = "default/db";
    mesh.reconsider();
    mesh.world.run(100);
    expect(ended.sort()).toEqual(["client", "instance"]);
    expect(mesh.records.at(-1)?.error).toBe("access_denied");
  });

  it("is ended if changed policies no longer admit its WebSocket", () => {
    const refusal = new GrapevineError("access_denied", "not any more");
    let refused = "";
    const policy: InboundPolicy = {
      selects: () => false,
      check: () => undefined,
      reconsider: ({ head }) => (`${head.method} ${head.path}` === refused ? refusal : undefined),
    };
    const ended: string[] = [];
    const switchProtocols = (socket: SimSocket) => {
      socket.onData = () => {
        socket.write(Buffer.from("HTTP/1.1 101 Fine\r\nUpgrade: websocket\r\n\r\nhello"));
        socket.onData = () => {};
      };
      socket.onEnd = socket.onReset = () => void ended.push("instance");
    };
    const mesh = new Mesh(6, protocols, switchProtocols, [policy]);
    const client = mesh.http();
    let got = "";
    client.onData = (piece) => {
      got += piece.toString("latin1");
    };
    client.onEnd = client.onReset = () => void ended.push("client");
    const upgrade = "Connection: Upgrade\r\nUpgrade: websocket";
    client.write(Buffer.from(`GET /chat HTTP/1.1\r\nHost: web.mesh\r\n${upgrade}\r\n\r\n`));
    mesh.world.run(100);
    expect(got).toContain("hello");
    mesh.reconsider();
    mesh.world.run(100);
    expect(ended).toEqual([]);
    refused = "GET /chat";
    mesh.reconsider();
    mesh.world.run(100);
    expect(ended.sort()).toEqual(["client", "instance"]);
  });
});
