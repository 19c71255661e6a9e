/** HTTP/2 peers that stop without closing their connections, and peers that are merely quiet. */
import { describe, expect, it } from "vitest";
import { ACK, END_HEADERS, END_STREAM, FRAME } from "../../../core/http2/frames.ts";
import { type Frame, Http2Peer } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { CrowdedMesh } from "../crowded-mesh.ts";
import { grpcHead, requestHead, STATUS_200 } from "../http2-calls.ts";

/** Acknowledges settings, as every HTTP/2 implementation does while it runs. */
class Peer {
  readonly frames: Frame[] = [];
  readonly socket: SimSocket;
  readonly http2: Http2Peer;

  constructor(socket: SimSocket, isServer: boolean) {
    this.socket = socket;
    this.http2 = new Http2Peer(socket, isServer, (frame) => {
      const { type, flags, stream, payload } = frame;
      this.frames.push(frame);
      if (type === FRAME.settings && flags !== ACK) this.http2.send(type, ACK, 0);
      if (type === FRAME.headers && payload.includes("/Answered")) {
        this.http2.send(type, END_HEADERS, stream, STATUS_200);
      }
    });
    this.http2.settings();
  }

  count(type: number): number {
    return this.frames.filter((frame) => frame.type === type).length;
  }
}

function start(head: Buffer, flags = 0) {
  const instances: Peer[] = [];
  const { mesh } = new CrowdedMesh({}, [], (socket) => instances.push(new Peer(socket, true)));
  const client = new Peer(mesh.http(), false);
  client.http2.send(FRAME.headers, END_HEADERS | flags, 1, head);
  mesh.run(2_000);
  return { mesh, client, instance: instances[0] as Peer };
}

const call = (path: string, ...fields: string[]) => grpcHead("watch.mesh", path, fields);

describe("a frozen instance", () => {
  it.each([
    ["a stream that has begun", call("/Answered"), 0],
    ["a watch that has no response yet", call("/Watch"), END_STREAM],
    ["a stream with a distant deadline", call("/Chat", "grpc-timeout", "1H"), 0],
  ])("ends %s as UNAVAILABLE", (_name, head, flags) => {
    const { mesh, client, instance } = start(head, flags);
    instance.socket.pause();
    mesh.run(25_000);
    expect(mesh.records).toEqual([]);
    mesh.run(10_000);
    expect(mesh.records).toMatchObject([{ error: "upstream_reset", grpcStatus: 14 }]);
    expect(mesh.records[0]?.errorMessage).toContain("no sign of life");
    expect(
      client.frames.some(({ type, flags }) => type === FRAME.headers && flags & END_STREAM),
    ).toBe(true);
  });

  it("may be computing a response, for which a whole call waits until its deadline", () => {
    const { mesh, instance } = start(call("/Compute", "grpc-timeout", "5M"), END_STREAM);
    instance.socket.pause();
    mesh.run(120_000);
    instance.socket.resume();
    instance.http2.send(FRAME.headers, END_HEADERS | END_STREAM, 1, STATUS_200);
    mesh.run(100);
    expect(mesh.records).toMatchObject([{ outcome: "answered", status: 200 }]);
  });
});

describe("a frozen client", () => {
  it("loses its gRPC streams, even while the instance sends", () => {
    const { mesh, client, instance } = start(call("/Answered"));
    client.socket.pause();
    for (let second = 0; second < 35; second += 1) {
      if (second === 25) expect(instance.count(FRAME.reset)).toBe(0);
      instance.http2.send(FRAME.data, 0, 1, Buffer.from("news"));
      mesh.run(1_000);
    }
    expect(instance.count(FRAME.reset)).toBe(1);
    expect([mesh.clients.size, mesh.streams]).toEqual([0, 0]);
  });

  it("keeps a download, which it may have paused", () => {
    const { mesh, client } = start(requestHead("watch.mesh", "/Answered"), END_STREAM);
    client.socket.pause();
    mesh.run(120_000);
    expect(mesh.requests.inFlight).toBe(1);
  });
});

it("a quiet stream stays open without a ping, which gRPC servers would punish", () => {
  const { mesh, client, instance } = start(call("/Answered"));
  mesh.run(1_200_000);
  expect(mesh.requests.inFlight).toBe(1);
  expect([client.count(FRAME.ping), instance.count(FRAME.ping)]).toEqual([0, 0]);
});

it("a frozen agent ends the stream for both the client and the instance", () => {
  const { mesh, instance } = start(call("/Answered"));
  mesh.world.frozen = true;
  mesh.run(16_000);
  expect(mesh.records).toMatchObject([{ error: "link_reset", grpcStatus: 14 }]);
  expect(instance.count(FRAME.reset)).toBe(1);
});
