import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import { LocalApi } from "../../../agent/api/server.ts";
import { bareApi, callRaw } from "./client.ts";

const folder = mkdtempSync(join(tmpdir(), "gv-ws-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

let sources: ReturnType<typeof bareApi>;
let api: LocalApi;
let round = 0;
let socketPath = "";

beforeEach(async () => {
  sources = bareApi();
  round += 1;
  socketPath = join(folder, `${round}.sock`);
  const bufferedBytesMax = 64 * 1024;
  api = new LocalApi({ ...sources, socketPath, bufferedBytesMax });
  await api.start();
});
afterEach(async () => {
  await api.close();
});

/** A consumer that has connected, with what it has received so far. */
async function follow(path: string) {
  const socket = new WebSocket(`ws+unix://${socketPath}:${path}`);
  const received: Record<string, unknown>[] = [];
  socket.on("message", (data) => received.push(JSON.parse(String(data))));
  const closed = new Promise<number>((resolve) => socket.on("close", (code) => resolve(code)));
  await new Promise<void>((resolve, reject) => {
    socket.on("open", resolve);
    socket.on("error", reject);
  });
  return { socket, received, closed };
}

describe("the WebSockets", () => {
  it("send events as they happen, and earlier ones on request", async () => {
    sources.events.publish("agent.ready", {});
    const late = await follow("/v1/events");
    const replay = await follow("/v1/events?replay=10");
    sources.events.publish("member.dead", { member: "b" });
    await expect
      .poll(() => replay.received.map((event) => event["type"]))
      .toEqual(["agent.ready", "member.dead"]);
    expect(late.received).toEqual([
      { seq: 2, time: expect.any(String), type: "member.dead", member: "b" },
    ]);
  });

  it("send log lines of the requested level, including earlier ones", async () => {
    const before = await follow("/v1/logs?level=debug");
    sources.log.component("x").debug("first");
    sources.log.component("x").warn("second");
    const after = await follow("/v1/logs?level=warn&replay=10");
    sources.log.component("x").error("third");
    await expect.poll(() => after.received.map((line) => line["msg"])).toEqual(["second", "third"]);
    expect(before.received.map((line) => line["msg"])).toEqual(["first", "second", "third"]);
  });

  it("report to a slow consumer how many messages it missed, and limit its buffer", async () => {
    const { socket, received } = await follow("/v1/events");
    socket.pause();
    const detail = "x".repeat(1_000);
    const before = process.memoryUsage().heapUsed;
    for (let at = 0; at < 50_000; at += 1) {
      sources.events.publish("link.opened", { detail });
      if (at % 1_000 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(40e6);
    socket.resume();
    await expect.poll(() => received.some((event) => event["type"] === "lagged")).toBe(true);
    sources.events.publish("agent.draining", {});
    await expect.poll(() => received.at(-1)?.["type"]).toBe("agent.draining");
    const missed = received.reduce((sum, event) => sum + Number(event["missed"] ?? 0), 0);
    const events = received.filter((event) => event["type"] !== "lagged").length;
    expect(missed).toBeGreaterThan(10_000);
    expect(missed + events).toBe(50_001);
  });

  it("stop sending to a consumer that has disconnected", async () => {
    const { socket, closed } = await follow("/v1/logs?level=trace");
    const logger = sources.log.component("y");
    expect(logger.isLevelEnabled("trace")).toBe(true);
    socket.terminate();
    await closed;
    await expect.poll(() => logger.isLevelEnabled("trace")).toBe(false);
  });

  it("close gracefully when the agent stops, even if a consumer does not respond", async () => {
    const polite = await follow("/v1/events");
    const stuck = connect(socketPath);
    stuck.write(
      "GET /v1/events HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
    );
    await new Promise((resolve) => stuck.once("data", resolve));
    const gone = new Promise((resolve) => stuck.once("close", resolve));
    await api.close();
    expect(await polite.closed).toBe(1001);
    await gone;
  });

  it("refuse other paths, invalid parameters and malformed handshakes", async () => {
    await expect(follow("/v1/status")).rejects.toThrow("404");
    await expect(follow("/v1/logs?level=loud")).rejects.toThrow("400");
    await expect(follow("/v1/events?replay=x")).rejects.toThrow("400");
    const broken = "GET /v1/events HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
    expect(await callRaw(socketPath, broken)).toMatch(/^HTTP\/1\.1 400 /);
    await follow("/v1/events");
  });

  it("disconnect a consumer that sends too much", async () => {
    const { socket, closed } = await follow("/v1/events");
    socket.send("x".repeat(100_000));
    expect(await closed).toBe(1009);
    await follow("/v1/events");
  });

  it("limit the number of consumers", async () => {
    for (let at = 0; at < 64; at += 1) await follow("/v1/events");
    await expect(follow("/v1/events")).rejects.toThrow("503");
  });
});
