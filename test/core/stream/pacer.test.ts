import { expect, it } from "vitest";
import { type PacedStream, Pacer } from "../../../core/stream/pacer.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const KIB = 1_024;

/** Streams that send as much as allowed, and the number of bytes sent by each. */
function senders(count: number, bytesPerMs: () => number) {
  const clock = new VirtualClock();
  let waits = 0;
  let passed = 0;
  const pacer = new Pacer({
    clock,
    rate: bytesPerMs,
    onWait: () => (waits += 1),
    onPass: (bytes) => (passed += bytes),
  });
  const sent = Array.from({ length: count }, () => 0);
  const streams = sent.map((_, at): PacedStream => {
    const stream: PacedStream = {
      resume() {
        const bytes = Math.min(pacer.room, 4 * KIB);
        if (bytes > 0) {
          pacer.spend(bytes);
          (sent[at] as number) += bytes;
        }
        pacer.wait(stream);
      },
    };
    return stream;
  });
  return { clock, pacer, streams, sent, waits: () => waits, passed: () => passed };
}

it("holds many streams to one rate, and treats them alike", () => {
  const { clock, streams, sent, waits, passed } = senders(10, () => 100);
  for (const stream of streams) stream.resume();
  clock.advance(10_000);
  expect(passed()).toBeGreaterThan(0.98 * 1_000_000);
  expect(passed()).toBeLessThanOrEqual(1_000_000 + 16 * KIB);
  expect(Math.min(...sent)).toBeGreaterThan(80_000);
  expect(waits()).toBeGreaterThan(0);
});

it("follows a rate that changes, and forgets streams that are over", () => {
  let rate = 0;
  const { clock, pacer, streams, passed } = senders(1, () => rate);
  pacer.spend(16 * KIB);
  streams[0]?.resume();
  clock.advance(5_000);
  expect(passed()).toBe(16 * KIB);
  rate = 50;
  clock.advance(5_000);
  expect(passed()).toBeGreaterThan(200_000);
  for (const stream of streams) pacer.forget(stream);
  const before = passed();
  clock.advance(5_000);
  expect([passed(), pacer.isHoldingBack, clock.pending]).toEqual([before, false, 0]);
});

it("lets nothing pass rather than tiny pieces", () => {
  const { clock, pacer } = senders(0, () => 1_000);
  clock.advance(1_000);
  pacer.spend(pacer.room - 10);
  expect(pacer.room).toBe(0);
  clock.advance(1);
  expect(pacer.room).toBe(1_010);
});
