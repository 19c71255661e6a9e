/** Tens of thousands of idle streams between two agents, which still serve requests. */
import { expect, it } from "vitest";
import { Workplace } from "../../bench/harness/processes.ts";
import { Crowd } from "../../bench/idle/crowd.ts";
import { CrowdedMesh } from "../core/crowded-mesh.ts";
import { AgentPair } from "../integration/agent-pair.ts";
import { request } from "../support/fleet.ts";

it.each(["0", "2"])("15,000 on real sockets, with %s data threads", async (threads) => {
  await using place = new Workplace();
  await using agents = await AgentPair.start({ GRAPEVINE_DATA_THREADS: threads });
  const crowd = await Crowd.start(place);
  const web = await agents.offer("web", crowd.ports.http);
  const db = await agents.offer("db", crowd.ports.tcp, "tcp");
  const watch = await agents.offer("watch", crowd.ports.grpc, "grpc");
  const other = await agents.offer(
    "other",
    await agents.fleet.server((_, response) => response.end("ok")),
  );
  expect(await crowd.open("websocket", web, 6_500)).toBe(6_500);
  expect(await crowd.open("events", web, 2_500)).toBe(2_500);
  expect(await crowd.open("tcp", db, 4_500)).toBe(4_500);
  expect(await crowd.open("grpc", watch, 1_500)).toBe(1_500);
  for (const port of [other, web]) {
    expect(await request({ host: "127.0.0.1", port, path: "/" })).toMatchObject({
      status: 200,
      text: "ok",
    });
  }
  expect(await crowd.echo()).toBe(15_000);
});

it("50,000 in virtual time", () => {
  const crowd = new CrowdedMesh();
  crowd.open("websocket", 25_000);
  crowd.open("events", 5_000);
  crowd.open("tcp", 10_000);
  crowd.open("connect", 10_000);
  expect(crowd.answered).toBe(50_000);
  crowd.mesh.run(90_000);
  expect(crowd.ask("other")).toMatch(/^HTTP\/1.1 200/);
  expect(crowd.ask("web")).toMatch(/^HTTP\/1.1 200/);
  expect(crowd.push()).toBe(50_000);
  crowd.close();
  expect([crowd.mesh.requests.inFlight, crowd.mesh.streams, crowd.mesh.active]).toEqual([0, 0, 0]);
});
