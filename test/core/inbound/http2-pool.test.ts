/** Requests to instances that speak HTTP/2, and share connections to them. */
import { describe, expect, it } from "vitest";
import { ACK, CODE, END_HEADERS, END_STREAM, FRAME, SETTING } from "../../../core/http2/frames.ts";
import { serviceKey } from "../../../core/names.ts";
import { type Frame, Http2Peer, u32 } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const STREAMS_MAX = 3;
/** Indexed in the static table. */
const STATUS_200 = Buffer.of(0x88);
const LARGE_BYTES = 200_000;

type OnHead = (instance: Instance, stream: number, head: Buffer, isLast: boolean) => void;

/** An HTTP/2 server that answers complete requests, unless `onHead` deals with them. */
class Instance {
  /** Requests that were not answered yet, and the most at any time. */
  open = 0;
  mostOpen = 0;
  /** What was added to the windows of its streams. */
  grantedBytes = 0;
  readonly heads: Buffer[] = [];
  readonly resets: number[] = [];
  readonly peer: Http2Peer;
  readonly #onHead: OnHead;
  /** Streams whose bodies nobody reads, so that their bytes are not returned to the connection's window. */
  readonly stalled = new Set<number>();

  constructor(socket: SimSocket, streamsMax: number, onHead: OnHead) {
    this.#onHead = onHead;
    this.peer = new Http2Peer(socket, true, (frame) => this.#onFrame(frame));
    this.peer.settings(SETTING.streamsMax, streamsMax);
  }

  answer(stream: number): void {
    this.open -= 1;
    this.peer.send(FRAME.headers, END_HEADERS, stream, STATUS_200);
    this.peer.send(FRAME.data, END_STREAM, stream, Buffer.from("fine"));
  }

  #onFrame({ type, flags, stream, payload }: Frame): void {
    const isLast = (flags & END_STREAM) !== 0;
    if (type === FRAME.settings && flags !== ACK) this.peer.send(type, ACK, 0);
    if (type === FRAME.reset) this.resets.push(stream);
    if (type === FRAME.window && stream > 0) this.grantedBytes += payload.readUInt32BE(0);
    if (type === FRAME.headers) {
      this.open += 1;
      this.mostOpen = Math.max(this.mostOpen, this.open);
      this.heads.push(payload);
      this.#onHead(this, stream, payload, isLast);
    }
    if (type !== FRAME.data || this.stalled.has(stream)) return;
    if (payload.length > 0) this.peer.send(FRAME.window, 0, 0, u32(payload.length));
    if (isLast) this.answer(stream);
  }
}

/** A mesh with a service whose instances behave like this. */
function meshOf(streamsMax: number, onHead: OnHead) {
  const instances: Instance[] = [];
  const mesh = new Mesh(8, { "default/web": "h2c" }, (socket) => {
    instances.push(new Instance(socket, streamsMax, onHead));
  });
  const ask = (line: string, body = "", fields = "") => {
    const socket = mesh.http();
    const answer = { text: "" };
    socket.onData = (piece) => {
      answer.text += piece.toString("latin1");
    };
    socket.write(`${line} HTTP/1.1\r\nHost: web.mesh\r\n${fields}`);
    socket.write(`Content-Length: ${body.length}\r\n\r\n${body}`);
    return answer;
  };
  return { mesh, instances, ask };
}

const answerWhole = (instance: Instance, stream: number, _head: Buffer, isLast: boolean) => {
  if (isLast) instance.answer(stream);
};

it("no connection gets more requests than its instance accepts, not even at first", () => {
  const waiting: (() => void)[] = [];
  const { mesh, instances, ask } = meshOf(STREAMS_MAX, (instance, stream) => {
    waiting.push(() => instance.answer(stream));
  });
  const answers = Array.from({ length: 100 }, () => ask("GET /"));
  for (let round = 0; round < 100; round += 1) {
    mesh.world.run(20);
    for (const answer of waiting.splice(0)) answer();
  }
  for (const { text } of answers) expect(text).toMatch(/^HTTP\/1\.1 200 .*fine/s);
  for (const { mostOpen } of instances) expect(mostOpen).toBeLessThanOrEqual(STREAMS_MAX);
  expect(mesh.records.filter(({ attempts }) => attempts.length > 1)).toEqual([]);
});

it("a body that nobody reads does not hold up other requests", () => {
  const { mesh, instances, ask } = meshOf(100, (instance, stream, head, isLast) => {
    if (head.includes("/stalled")) instance.stalled.add(stream);
    else if (isLast) instance.answer(stream);
  });
  for (let upload = 0; upload < 4; upload += 1) ask("POST /stalled", "x".repeat(LARGE_BYTES));
  mesh.world.run(500);
  const others = Array.from({ length: 10 }, () => ask("POST /", "body"));
  mesh.world.run(500);
  for (const { text } of others) expect(text).toContain("fine");
  expect(instances.length).toBeLessThan(10);
});

it("a request whose response came early is reset, so that its stream does not stay open", () => {
  const { mesh, instances } = meshOf(100, (instance, stream) => instance.answer(stream));
  const socket = mesh.http();
  socket.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 9\r\n\r\nhalf");
  mesh.world.run(100);
  socket.reset();
  mesh.world.run(100);
  expect(instances.flatMap(({ resets }) => resets)).toHaveLength(1);
});

it("short requests share a connection, even if their bodies follow later", () => {
  const { mesh, instances } = meshOf(100, () => {});
  const sockets = Array.from({ length: 30 }, () => mesh.http());
  for (const socket of sockets) {
    socket.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 4\r\n\r\n");
    mesh.world.run(1);
  }
  for (const socket of sockets) socket.write("body");
  mesh.world.run(100);
  // One from each agent.
  expect(instances).toHaveLength(2);
});

it("an upload that nobody reads does not hold up one that began before", () => {
  const { mesh } = meshOf(100, (instance, stream, head) => {
    if (head.includes("/stalled")) instance.stalled.add(stream);
  });
  const upload = (path: string, length: number) => {
    const socket = mesh.http();
    socket.write(`POST ${path} HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: ${length}\r\n\r\n`);
    return socket;
  };
  const slow = upload("/", 4);
  let text = "";
  slow.onData = (piece) => {
    text += piece.toString("latin1");
  };
  for (let count = 0; count < 4; count += 1) {
    mesh.world.run(100);
    slow.write("x");
    upload("/stalled", LARGE_BYTES).write(Buffer.alloc(LARGE_BYTES));
  }
  mesh.world.run(500);
  expect(text).toContain("fine");
});

it("a response that ends before its request arrives whole, however slow its client is", () => {
  let sent = 0;
  const { mesh } = meshOf(100, (instance, stream) => {
    instance.peer.send(FRAME.headers, END_HEADERS, stream, STATUS_200);
    // Until the window stays closed, so that the end has to wait.
    const sendMore = () => {
      if (sent + 10_000 <= 65_535 + instance.grantedBytes) {
        sent += 10_000;
        instance.peer.send(FRAME.data, 0, stream, Buffer.alloc(10_000));
        mesh.world.after(5, sendMore);
        return;
      }
      instance.peer.send(FRAME.data, END_STREAM, stream);
      instance.peer.send(FRAME.reset, 0, stream, u32(CODE.none));
    };
    sendMore();
  });
  const client = mesh.http();
  let bytes = 0;
  client.onData = (piece) => {
    bytes += piece.length;
  };
  client.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 9\r\n\r\nhalf");
  client.pause();
  mesh.world.run(1_000);
  client.resume();
  mesh.world.run(1_000);
  expect(sent).toBeGreaterThan(2 * 65_535);
  expect(bytes).toBeGreaterThan(sent);
});

it("an upload that was answered but is never read ends after a minute", () => {
  const { mesh, instances } = meshOf(100, (instance, stream) => {
    instance.stalled.add(stream);
    instance.answer(stream);
  });
  const sockets = Array.from({ length: 5 }, () => {
    const socket = mesh.http();
    socket.write(`POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: ${LARGE_BYTES}\r\n\r\n`);
    socket.write(Buffer.alloc(LARGE_BYTES));
    return socket;
  });
  mesh.world.run(100);
  for (const socket of sockets) socket.end();
  mesh.world.run(90_000);
  expect(mesh.streams).toBe(0);
  expect(instances.flatMap(({ resets }) => resets)).toHaveLength(5);
});

it("a request that asks for an upgrade gets its response without one", () => {
  const { mesh, instances, ask } = meshOf(100, answerWhole);
  const answer = ask("GET /", "", "Connection: Upgrade\r\nUpgrade: TLS/1.2\r\n");
  mesh.world.run(100);
  expect(answer.text).toContain("fine");
  expect(instances.flatMap(({ heads }) => heads).join()).not.toContain("upgrade");
});

it("the first header block says that the header table is not used", () => {
  const { mesh, instances, ask } = meshOf(100, answerWhole);
  ask("GET /");
  ask("GET /");
  mesh.world.run(100);
  const heads = instances.flatMap(({ heads }) => heads);
  expect(heads.filter((head) => head[0] === 0x20)).toHaveLength(instances.length);
});

it("a connection that turns a request away is not used again", () => {
  const { mesh, instances, ask } = meshOf(100, (instance, stream, _head, isLast) => {
    if (instance.heads.length > 2) {
      instance.peer.send(FRAME.reset, 0, stream, u32(CODE.calmDown));
    } else if (isLast) instance.answer(stream);
  });
  for (let round = 0; round < 10; round += 1) {
    const answer = ask("PUT /", "body");
    mesh.world.run(50);
    expect(answer.text).toContain("fine");
  }
  expect(instances.every(({ heads }) => heads.length <= 3)).toBe(true);
});

it("an upload may last longer than an instance may be silent", () => {
  const { mesh } = meshOf(100, () => {});
  const client = mesh.http();
  let text = "";
  client.onData = (piece) => {
    text += piece.toString("latin1");
  };
  client.write("POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 100\r\n\r\n");
  for (let second = 0; second < 100; second += 1) {
    mesh.world.run(1_000);
    client.write("x");
  }
  mesh.world.run(100);
  expect(text).toContain("fine");
});

it("a POST that is reset with ENHANCE_YOUR_CALM may have run, and is not retried", () => {
  const { mesh, instances, ask } = meshOf(100, ({ peer }, stream) =>
    peer.send(FRAME.reset, 0, stream, u32(CODE.calmDown)),
  );
  ask("POST /");
  mesh.world.run(1_000);
  expect(instances.flatMap(({ heads }) => heads)).toHaveLength(1);
  expect(mesh.records).toMatchObject([{ executed: "unknown" }]);
});

it.each([
  [undefined, 10_000],
  [2_000, 3_000],
])(
  "a head for which the instance closes its connection costs no others theirs (limit %s)",
  (limit, bytes) => {
    const { mesh, instances, ask } = meshOf(100, (instance, stream, head) => {
      if (head.length > bytes) instance.peer.send(FRAME.window, 0, 0, u32(0));
      else mesh.world.after(500, () => instance.answer(stream));
    });
    const others = Array.from({ length: 10 }, () => ask("POST /"));
    mesh.world.run(100);
    if (limit !== undefined)
      for (const { peer } of instances) peer.settings(SETTING.headerListBytesMax, limit);
    mesh.world.run(100);
    ask("POST /", "", `cookie: ${"x".repeat(bytes)}\r\n`);
    mesh.world.run(1_000);
    for (const { text } of others) expect(text).toContain("fine");
  },
);

it("a flood of 1xx responses fails its request", () => {
  const { mesh, ask } = meshOf(100, ({ peer }, stream) => {
    for (let at = 0; at < 1_000; at += 1)
      peer.send(FRAME.headers, END_HEADERS, stream, Buffer.from("\x08\x03103"));
  });
  ask("POST /");
  mesh.world.run(1_000);
  expect(mesh.records).toMatchObject([{ error: "upstream_invalid" }]);
});

it.each([0, 10, LARGE_BYTES])(
  "a request of %i bytes that crosses a GOAWAY moves to another connection",
  (bytes) => {
    let connections = 0;
    let received = "";
    const mesh = new Mesh(8, { "default/web": "h2c" }, (socket) => {
      connections += 1;
      const isGoing = connections <= 3;
      const peer: Http2Peer = new Http2Peer(socket, true, ({ type, flags, stream, payload }) => {
        if (isGoing && type === FRAME.headers)
          mesh.world.after(50, () => peer.send(FRAME.goAway, 0, 0, Buffer.alloc(8)));
        if (isGoing || stream === 0) return;
        if (type === FRAME.data) received += payload;
        for (const id of [0, stream]) peer.send(FRAME.window, 0, id, u32(payload.length + 1));
        if ((flags & END_STREAM) !== 0)
          peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, STATUS_200);
      });
      peer.settings();
    });
    const body = String(Buffer.alloc(bytes, "a body "));
    mesh
      .http()
      .write(`POST / HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: ${bytes}\r\n\r\n${body}`);
    mesh.world.run(900);
    expect(mesh.records).toMatchObject([{ status: 200, attempts: [{ number: 1 }] }]);
    expect(received === body).toBe(true);
  },
);

it.each([
  ["application/grpc", 200],
  ["text/plain", 504],
])("two minutes of silence before the response to %s end with %i", (type, status) => {
  const { mesh, ask } = meshOf(100, (instance, stream) =>
    mesh.world.after(120_000, () => instance.answer(stream)),
  );
  ask("POST /", "", `content-type: ${type}\r\n`);
  mesh.world.run(130_000);
  expect(mesh.records).toMatchObject([{ status }]);
});

it("a gRPC call in HTTP/1 ends by its grpc-timeout", () => {
  const { mesh, ask, instances } = meshOf(100, () => {});
  const answer = ask("POST /", "", "content-type: application/grpc\r\ngrpc-timeout: 2S\r\n");
  mesh.world.run(2_100);
  expect(answer.text).toContain("grapevine-error: deadline_exceeded");
  expect(instances[0]?.resets).toEqual([1]);
});

it("a connection on which the instance never sends its settings is replaced", () => {
  let connections = 0;
  const mesh = new Mesh(8, { "default/web": "h2c" }, (socket) => {
    connections += 1;
    if (connections > 1) new Instance(socket, 100, answerWhole);
  });
  mesh.http().write("POST / HTTP/1.1\r\nHost: at-b.web.default.mesh\r\n\r\n");
  mesh.world.run(30_000);
  expect(mesh.records).toMatchObject([{ status: 200 }]);
  expect(mesh.active).toBe(0);
});

it("a 1xx response that ends its stream is invalid", () => {
  const { mesh, ask } = meshOf(100, ({ peer }, stream) =>
    peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, Buffer.from("\x08\x03103")),
  );
  ask("POST /");
  mesh.world.run(1_000);
  expect(mesh.records).toMatchObject([{ error: "upstream_invalid" }]);
});

it("a request that announces trailers shares no connection with ordinary ones", () => {
  const { mesh, instances, ask } = meshOf(100, answerWhole);
  for (let request = 0; request < 20; request += 1) {
    ask("POST /", "body", request % 2 === 0 ? "" : "Trailer: x-sum\r\n");
    mesh.world.run(100);
  }
  expect(instances.flatMap(({ heads }) => heads)).toHaveLength(20);
  for (const { heads } of instances)
    expect(new Set(heads.map((head) => head.includes("x-sum"))).size).toBe(1);
});

it.each(["101", "200 OK"])("the status %s is invalid in HTTP/2", (status) => {
  const block = Buffer.from(`\x08${String.fromCharCode(status.length)}${status}`);
  const { mesh, ask } = meshOf(100, ({ peer }, stream) =>
    peer.send(FRAME.headers, END_HEADERS, stream, block),
  );
  ask("POST /");
  mesh.world.run(1_000);
  expect(mesh.records).toMatchObject([{ error: "upstream_invalid" }]);
});

it("a request without a host gets the name of its service as :authority", () => {
  const { mesh, instances } = meshOf(100, answerWhole);
  mesh.http(serviceKey("default", "web")).write("OPTIONS / HTTP/1.0\r\n\r\n");
  mesh.world.run(1_000);
  expect(String(instances[0]?.heads[0])).toContain("\x01\x08web.mesh");
});

describe("a response with a Content-Length that announces trailers", () => {
  const field = (name: string, value: string) =>
    Buffer.from([0, name.length, ...Buffer.from(name), value.length, ...Buffer.from(value)]);
  const answerWith = (body: string) => {
    const { mesh, ask } = meshOf(100, ({ peer }, stream) => {
      const head = [STATUS_200, field("trailer", "x-sum"), field("content-length", "4")];
      peer.send(FRAME.headers, END_HEADERS, stream, Buffer.concat(head));
      peer.send(FRAME.data, 0, stream, Buffer.from(body));
      peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, field("x-sum", "7"));
    });
    const answer = ask("POST /");
    mesh.world.run(1_000);
    return answer.text;
  };

  it("reaches an HTTP/1.1 client in chunks, with its trailers", () => {
    const text = answerWith("fine");
    expect(text).toMatch(/Transfer-Encoding: chunked\r\n.*\r\n0\r\nx-sum: 7\r\n\r\n$/s);
    expect(text).not.toMatch(/content-length/i);
  });

  it.each(["fin", "finer"])("does not look complete with the body %s", (body) => {
    expect(answerWith(body)).not.toContain("\r\n0\r\n");
  });
});
