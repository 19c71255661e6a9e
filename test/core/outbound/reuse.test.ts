/** Requests use the objects of earlier ones. Nobody may be able to tell. */
import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { ObjectPool } from "../../../core/collections/object-pool.ts";
import type { InboundPolicy } from "../../../core/inbound/inbound-policy.ts";
import { isOrdinary } from "../../../core/record-rows.ts";
import { releaseRecord } from "../../../core/router/draft-record.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const TRACEPARENT = "traceparent: 00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01";
const OK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
/** By path. "": the instance closes the connection. */
const RESPONSES: Readonly<Record<string, string>> = {
  "/ok": OK,
  "/empty": "HTTP/1.1 204 No Content\r\n\r\n",
  "/chunks": "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nA: b\r\n\r\n",
  "/hints": `HTTP/1.1 100 Continue\r\n\r\n${OK}`,
  "/busy": "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n",
  "/switch": "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n",
  "/invalid": "HTTP/9\r\n\r\n",
  "/close": "",
};

const requests = fc
  .record({
    method: fc.constantFrom("GET", "GET", "HEAD", "POST"),
    path: fc.constantFrom("/ok", "/ok", ...Object.keys(RESPONSES)),
    version: fc.constantFrom("1.1", "1.1", "1.1", "1.0"),
    host: fc.constantFrom(
      "web.mesh",
      "shop.mesh",
      "at-b.web.default.mesh",
      "none.mesh",
      "in_valid.mesh",
    ),
    field: fc.constantFrom(
      "Connection: keep-alive",
      "Connection: close",
      "Connection: Upgrade\r\nUpgrade: echo",
      "Expect: 100-continue",
      "grapevine-key: user-7",
      TRACEPARENT,
    ),
    body: fc.constantFrom(
      "\r\n",
      "\r\n",
      "Content-Length: 2\r\n\r\nhi",
      "Content-Length: 9\r\n\r\nshort",
      "Transfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nA: b\r\n\r\n",
    ),
  })
  .map(({ method, path, version, host, field, body }) => {
    return `${method} ${path} HTTP/${version}\r\nHost: ${host}\r\n${field}\r\n${body}`;
  });

/** Sends each round of requests at once. Returns all that clients, instances, policies and records show of it. */
function observe(rounds: readonly (readonly string[])[]): unknown[] {
  const seen: unknown[] = [];
  const answer = (socket: SimSocket) => {
    let input = "";
    socket.onData = (piece) => {
      seen.push(piece.toString("latin1"));
      input += piece.toString("latin1");
      const path = / (\/\w+) HTTP.*?\r\n\r\n/s.exec(input)?.[1];
      if (path === undefined) return;
      const response = RESPONSES[path] ?? "";
      const isHead = input.includes("HEAD /");
      input = "";
      if (response === "") socket.end();
      else socket.write(isHead ? response.slice(0, response.indexOf("\r\n\r\n") + 4) : response);
    };
  };
  const policy: InboundPolicy = {
    selects: (service) => service === "default/shop",
    check: ({ instance, peer, head }) => void seen.push([instance, peer, head.path]),
    onEnd: ({ startedAt, status, error }) => seen.push([startedAt, status, error?.message]),
  };
  const mesh = new Mesh(1, { "default/web": "http", "default/shop": "http" }, answer, [policy]);
  mesh.onRecord = (record) => {
    seen.push(structuredClone(record));
    if (isOrdinary(record)) releaseRecord(record);
  };
  for (const round of rounds) {
    const sockets = round.map((request) => {
      const socket = mesh.http();
      socket.onData = (piece) => seen.push(piece.toString("latin1"));
      socket.onEnd = () => seen.push("end");
      socket.write(request);
      return socket;
    });
    mesh.world.run(200);
    for (const socket of sockets) socket.reset();
    mesh.world.run(20);
  }
  return seen;
}

afterEach(() => vi.restoreAllMocks());

it("sends and records the same as with new objects for each request", () => {
  const rounds = fc.array(fc.array(requests, { minLength: 1, maxLength: 4 }), { minLength: 6 });
  const take = vi.spyOn(ObjectPool.prototype, "take");
  fc.assert(
    fc.property(rounds, (sent) => {
      take.mockReset();
      const reused = observe(sent);
      take.mockReturnValue(undefined);
      expect(reused).toEqual(observe(sent));
    }),
    { numRuns: 150 },
  );
});

it("does not take a later request for one that a leaving agent waits for", () => {
  const instances: SimSocket[] = [];
  const mesh = new Mesh(1, { "default/web": "http" }, (socket) => instances.push(socket));
  const client = mesh.http();
  const ask = () => {
    client.write("GET / HTTP/1.1\r\nHost: at-b.web.default.mesh\r\n\r\n");
    mesh.world.run(50);
  };
  ask();
  const remaining = mesh.requests.remaining();
  expect(remaining()).toBe(1);
  instances[0]?.write(OK);
  mesh.world.run(50);
  ask();
  expect([mesh.requests.inFlight, remaining()]).toEqual([1, 0]);
});
