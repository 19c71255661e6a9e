/** Streams that stay open without traffic leave the budgets of active requests to others. */
import { describe, expect, it } from "vitest";
import { ACK, END_HEADERS, END_STREAM, FRAME, SETTING } from "../../../core/http2/frames.ts";
import type { InboundPolicy } from "../../../core/inbound/inbound-policy.ts";
import { SERVICE_DEFAULTS } from "../../../core/router/service-settings.ts";
import { Admission } from "../../../policies/admission.ts";
import { Http2Peer } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { CrowdedMesh } from "../crowded-mesh.ts";
import { grpcHead, STATUS_200 } from "../http2-calls.ts";

describe("more idle streams than a link has for requests", () => {
  it.each(["websocket", "tcp", "connect", "events"] as const)("%s", (kind) => {
    const crowd = new CrowdedMesh();
    crowd.open(kind, 2_200);
    expect(crowd.answered).toBe(2_200);
    expect(crowd.ask("other")).toMatch(/^HTTP\/1.1 200/);
    expect(crowd.ask("web")).toMatch(/^HTTP\/1.1 200/);
    expect(crowd.mesh.requests.inFlight).toBe(2_200);
    expect(crowd.push()).toBe(2_200);
    crowd.close();
    expect([crowd.mesh.requests.inFlight, crowd.mesh.streams, crowd.mesh.active]).toEqual([
      0, 0, 0,
    ]);
  });

  it("leave the limit on active requests as it was once they have ended", () => {
    const crowd = new CrowdedMesh();
    crowd.open("websocket", 500);
    crowd.close();
    crowd.open("unanswered", 1_600);
    expect(crowd.mesh.requests.inFlight).toBe(1_536);
  });

  it.each([
    [0, 1_536],
    [100, 1_636],
  ])("count as active beyond the %i that the peer accepts", (idleStreamsMax, most) => {
    const crowd = new CrowdedMesh({ idleStreamsMax });
    crowd.open("websocket", 2_000);
    expect(crowd.mesh.requests.inFlight).toBe(most);
    expect(crowd.ask("other")).toMatch(/^HTTP\/1.1 200/);
  });
});

describe("gRPC calls without a response head", () => {
  function start(policies: readonly InboundPolicy[] = []) {
    const crowd = new CrowdedMesh({}, policies, (socket: SimSocket) => {
      const peer = new Http2Peer(socket, true, ({ type, flags, stream, payload }) => {
        if (type === FRAME.settings && flags !== ACK) peer.send(type, ACK, 0);
        if (type !== FRAME.headers || !payload.includes("/Quick")) return;
        peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, STATUS_200);
      });
      peer.settings();
    });
    let streamsMax = 0;
    let opened = 0;
    const client = new Http2Peer(crowd.mesh.http(), false, ({ type, flags, payload }) => {
      if (type !== FRAME.settings || flags === ACK) return;
      if (payload[1] === SETTING.streamsMax) streamsMax = payload.readUInt32BE(2);
      client.send(type, ACK, 0);
    });
    client.settings();
    crowd.mesh.run(10);
    /** Opens as many of the calls as the agent allows on one connection. */
    const call = (count: number, path: string, flags = 0, fields: readonly string[] = []) => {
      for (let left = count; left > 0 && opened < streamsMax; left -= 1) {
        const head = grpcHead("watch.mesh", path, fields);
        client.send(FRAME.headers, END_HEADERS | flags, 2 * opened + 1, head);
        opened += 1;
      }
      crowd.mesh.run(2_500);
    };
    return { mesh: crowd.mesh, call };
  }

  it("fill neither the link nor the client's connection", () => {
    const { mesh, call } = start();
    for (let round = 0; round < 10; round += 1) call(220, "/Watch", END_STREAM);
    call(1, "/Quick", END_STREAM);
    expect(mesh.requests.inFlight).toBe(2_200);
    expect(mesh.records.map(({ status }) => status)).toEqual([200]);
  });

  it("stay active if a deadline is about to end them", () => {
    const { mesh, call } = start();
    for (let round = 0; round < 2; round += 1) call(220, "/Slow", 0, ["grpc-timeout", "30S"]);
    expect(mesh.requests.inFlight).toBe(256);
  });

  it.each([
    ["leave admission if they stream their requests", 0, 200],
    ["count for admission if they may be unary", END_STREAM, 503],
  ])("%s", (_name, flags, status) => {
    const settings = { ...SERVICE_DEFAULTS.admission, concurrentMax: 5 };
    const { mesh, call } = start([new Admission(() => settings)]);
    call(5, "/Watch", flags);
    call(1, "/Quick", END_STREAM);
    expect(mesh.records.map((record) => record.status)).toEqual([status]);
  });
});
