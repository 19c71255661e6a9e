/**
 * Measures a broadcast without involving the nodes: at a steady rate, a running process publishes a
 * message on a topic that only this file uses, and the arrivals are recorded. For the model and the
 * real class, the publishers and times are the same.
 */
import type { Clock } from "../../../core/seams.ts";
import type { NodeId } from "../../../core/types.ts";
import { drawBelow, mix, streamKey } from "../../../sim/engine/draws.ts";
import type { Lane } from "../../../sim/engine/lane.ts";
import type { World } from "../../../sim/engine/world.ts";
import type { Half } from "../../../sim/network/stream.ts";
import type { Broadcast, BroadcastClient } from "../../../sim/node/broadcast.ts";
import { type BroadcastFigures, quantile } from "./statistics.ts";

const TOPIC = "/sim/sample";
const BYTES = 1_024;
/**
 * Duplicates are counted until this long after the last sample, because restarting machines cause
 * others.
 */
const SENT_MS = 4_000;
/** Time to wait for late arrivals after the last sample. */
const AFTER_MS = 8_000;

export interface SampleTimes {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly everyMs: number;
}

interface Sample {
  readonly at: number;
  /** Processes that should receive it: running at the time and until the end of the measurement. */
  readonly expected: Set<Lane>;
  /** Arrival times by lane. */
  readonly received: Map<Lane, number>;
}

interface Counts {
  readonly delivered: number;
  readonly duplicates: number;
}

export class MeasuredBroadcast implements Broadcast {
  readonly #world: World;
  readonly #inner: Broadcast;
  readonly #clients = new Map<BroadcastClient, MeasuredClient>();
  readonly #samples: Sample[] = [];
  /** True once the time for late arrivals is over. */
  isCounted = false;
  #before: Counts = { delivered: 0, duplicates: 0 };
  #after: Counts = { delivered: 0, duplicates: 0 };

  constructor(world: World, inner: Broadcast, { fromMs, untilMs, everyMs }: SampleTimes) {
    this.#world = world;
    this.#inner = inner;
    const plan = (atMs: number, run: () => void) =>
      world.plan(atMs * 1_000, undefined, "workload", run);
    plan(fromMs, () => {
      this.#before = countsOf(inner);
    });
    for (let atMs = fromMs; atMs < untilMs; atMs += everyMs) plan(atMs, () => this.#publish());
    plan(untilMs + SENT_MS, () => {
      this.#after = countsOf(inner);
    });
    plan(untilMs + AFTER_MS, () => {
      this.isCounted = true;
      for (const { expected, received } of this.#samples) {
        for (const lane of expected) {
          if (!lane.isOver) continue;
          expected.delete(lane);
          received.delete(lane);
        }
      }
    });
  }

  get delivered(): number {
    return this.#inner.delivered;
  }

  get duplicates(): number {
    return this.#inner.duplicates;
  }

  join(client: BroadcastClient): void {
    const measured = new MeasuredClient(client, (message) =>
      this.#onReceived(client.lane, message),
    );
    this.#clients.set(client, measured);
    this.#inner.join(measured);
  }

  onOpened(client: BroadcastClient, peer: NodeId, half: Half): void {
    this.#inner.onOpened(this.#client(client), peer, half);
  }

  onClosed(client: BroadcastClient, peer: NodeId, half: Half): void {
    this.#inner.onClosed(this.#client(client), peer, half);
  }

  publish(client: BroadcastClient, topic: string, message: Uint8Array): void {
    this.#inner.publish(this.#client(client), topic, message);
  }

  figures(): BroadcastFigures {
    const delays: number[] = [];
    let expected = 0;
    for (const sample of this.#samples) {
      expected += sample.expected.size;
      for (const at of sample.received.values()) delays.push((at - sample.at) / 1_000);
    }
    const delaysMs = delays.sort((one, other) => one - other);
    const delivered = this.#after.delivered - this.#before.delivered;
    const duplicates = this.#after.duplicates - this.#before.duplicates;
    return {
      samples: this.#samples.length,
      reached: delaysMs.length / Math.max(1, expected),
      p50: quantile(delaysMs, 0.5),
      p90: quantile(delaysMs, 0.9),
      p99: quantile(delaysMs, 0.99),
      duplicatesPerDelivery: duplicates / Math.max(1, delivered),
      delaysMs,
    };
  }

  #client(client: BroadcastClient): MeasuredClient {
    const measured = this.#clients.get(client);
    if (measured === undefined) throw new Error("assertion failed: the process takes part");
    return measured;
  }

  #publish(): void {
    const world = this.#world;
    for (const client of this.#clients.keys()) if (client.lane.isOver) this.#clients.delete(client);
    const running = [...this.#clients.keys()]
      .filter(({ lane }) => !lane.isPaused)
      .sort((one, other) => one.lane.host - other.lane.host);
    const number = this.#samples.length;
    const chosen = running[drawBelow(streamKey(world.seed, 0x9106e), number, running.length)];
    if (chosen === undefined) return;
    const expected = new Set(running.map(({ lane }) => lane));
    expected.delete(chosen.lane);
    this.#samples.push({ at: world.now, expected, received: new Map() });
    world.plan(world.now, chosen.lane, "workload", () =>
      this.#inner.publish(this.#client(chosen), TOPIC, sampleMessage(world.seed, number)),
    );
  }

  #onReceived(lane: Lane, message: Uint8Array): void {
    const sample = this.#samples[numberOf(message)];
    if (sample === undefined || sample.received.has(lane) || !sample.expected.has(lane)) return;
    sample.received.set(lane, this.#world.now);
  }
}

/** A process that also subscribes to the topic of the samples. */
class MeasuredClient implements BroadcastClient {
  readonly id: NodeId;
  readonly lane: Lane;
  readonly clock: Clock;
  readonly topics: readonly string[];
  readonly #inner: BroadcastClient;
  readonly #onReceived: (message: Uint8Array) => void;

  constructor(inner: BroadcastClient, onHeard: (message: Uint8Array) => void) {
    this.#inner = inner;
    this.#onReceived = onHeard;
    this.id = inner.id;
    this.lane = inner.lane;
    this.clock = inner.clock;
    this.topics = [...inner.topics, TOPIC];
  }

  get isSuppressing(): boolean {
    return this.#inner.isSuppressing;
  }

  onGossip(topic: string, from: NodeId, message: Uint8Array): "accept" | "ignore" | "reject" {
    if (topic !== TOPIC) return this.#inner.onGossip(topic, from, message);
    this.#onReceived(message);
    return "accept";
  }
}

function countsOf({ delivered, duplicates }: Broadcast): Counts {
  return { delivered, duplicates };
}

function sampleMessage(seed: number, number: number): Uint8Array {
  const message = new Uint8Array(BYTES);
  const view = new DataView(message.buffer);
  view.setUint32(0, number);
  for (let at = 4; at < BYTES; at += 4) view.setUint32(at, mix(seed ^ number, at));
  return message;
}

function numberOf(message: Uint8Array): number {
  return new DataView(message.buffer, message.byteOffset, message.byteLength).getUint32(0);
}
