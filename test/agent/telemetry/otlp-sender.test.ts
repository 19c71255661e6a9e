import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, it } from "vitest";
import type { Answer, Collector } from "../../../agent/telemetry/otlp/collector.ts";
import { GrpcCollector } from "../../../agent/telemetry/otlp/grpc.ts";
import { HttpCollector } from "../../../agent/telemetry/otlp/http.ts";
import { Sender } from "../../../agent/telemetry/otlp/sender.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const AWAY: Answer = { outcome: "away", why: "it is busy" };

const TAKEN: Answer = { outcome: "taken", why: "" };

/** Answers only when the test says so, or when it is closed. */
class SlowCollector implements Collector {
  readonly batches: object[] = [];
  readonly #waiting: ((answer: Answer) => void)[] = [];

  send(_signal: string, batch: object): Promise<Answer> {
    this.batches.push(batch);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  answer(answer: Answer): void {
    for (const resolve of this.#waiting.splice(0)) resolve(answer);
  }

  close(): void {
    this.answer(AWAY);
  }
}

function setUp() {
  const clock = new VirtualClock();
  const collector = new SlowCollector();
  const counts = { delivered: 0, lost: 0 };
  const sender = new Sender<number>({
    collector,
    clock,
    signal: "logs",
    delayMs: 1_000,
    queueMax: 32_768,
    batchMax: 512,
    callsMax: 16,
    encode: (items) => items,
    listener: {
      onAnswer: () => {},
      onDelivered: (count) => {
        counts.delivered += count;
      },
      onLost: (items) => {
        counts.lost += items.length;
      },
    },
  });
  return { clock, collector, sender, counts };
}

it("loses nothing of 30,000 items a second if the collector answers every 200 ms", async () => {
  const { clock, collector, sender, counts } = setUp();
  for (let step = 0; step < 60; step += 1) {
    for (let item = 0; item < (step < 50 ? 6_000 : 0); item += 1) sender.add(item);
    await clock.pass(200);
    collector.answer(TAKEN);
  }
  expect(counts).toEqual({ delivered: 300_000, lost: 0 });
});

it("waits as long as the collector asks, even with a full batch", async () => {
  const { clock, collector, sender } = setUp();
  for (let item = 0; item < 512; item += 1) sender.add(item);
  collector.answer({ ...AWAY, retryAfterMs: 45_000 });
  await clock.pass(0);
  for (let item = 0; item < 512; item += 1) sender.add(-item);
  await clock.pass(44_999);
  expect(collector.batches).toHaveLength(1);
  await clock.pass(200);
  expect(collector.batches).toEqual([collector.batches[0], collector.batches[0]]);
});

it("retries ever more rarely", async () => {
  const { clock, collector, sender } = setUp();
  sender.add(1);
  for (let second = 0; second < 120; second += 1) {
    await clock.pass(1_000);
    collector.answer(AWAY);
  }
  expect(collector.batches.length).toBeGreaterThan(8);
  expect(collector.batches.length).toBeLessThan(17);
});

it("sends what arrived during the last call before it closes", async () => {
  const { clock, collector, sender } = setUp();
  sender.add(1);
  await clock.pass(1_000);
  sender.add(2);
  const closed = sender.close();
  collector.answer({ outcome: "taken", why: "" });
  await clock.pass(0);
  collector.answer({ outcome: "taken", why: "" });
  await closed;
  expect(collector.batches).toEqual([[1], [2]]);
  expect(clock.pending).toBe(0);
});

it("closes within 2 s if the collector does not answer, and counts what is lost", async () => {
  const { clock, collector, sender, counts } = setUp();
  sender.add(1);
  await clock.pass(1_000);
  const closed = sender.close();
  await clock.pass(2_000);
  await closed;
  sender.add(2);
  await clock.pass(60_000);
  expect(collector.batches).toEqual([[1]]);
  expect(counts).toEqual({ delivered: 0, lost: 2 });
  expect(clock.pending).toBe(0);
});

it.each([
  { protocol: "http/json", Protocol: HttpCollector },
  { protocol: "grpc", Protocol: GrpcCollector },
] as const)("ends the call of a silent collector by $protocol", async ({ protocol, Protocol }) => {
  const server = createServer((socket) => socket.on("error", () => {}).resume());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const collector = new Protocol({
    url,
    protocol,
    headers: {},
    isCompressed: false,
    timeoutMs: 10_000,
    tls: {},
  });
  const answer = collector.send("logs", { resourceLogs: [] });
  await once(server, "connection");
  collector.close();
  const why = expect.stringContaining("it had not answered when the agent stopped");
  expect(await answer).toEqual({ outcome: "away", why });
  const impatient = new Protocol({
    url,
    protocol,
    headers: {},
    isCompressed: false,
    timeoutMs: 20,
    tls: {},
  });
  expect(await impatient.send("logs", {})).toEqual({
    outcome: "away",
    why: "no answer within 0.02 s",
  });
  server.close();
});
