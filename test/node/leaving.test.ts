import { beforeEach, describe, expect, it } from "vitest";
import type { Millis } from "../../core/types.ts";
import { leaveGracefully } from "../../node/leaving.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

const DRAIN_MS = 15_000;

describe("a leaving agent", () => {
  let clock: VirtualClock;
  /** Requests of this host's clients: true for those sent before it began to leave. */
  let running: boolean[];
  let servedMs: number | undefined;
  let leftMs: number | undefined;
  let cutOff: number | undefined;
  /** How long listeners take to accept the last clients. */
  let stoppingMs: number;

  beforeEach(() => {
    clock = new VirtualClock();
    running = [];
    stoppingMs = 0;
    servedMs = leftMs = cutOff = undefined;
  });

  function leave(): void {
    const start = clock.time;
    leaveGracefully(
      {
        clock,
        control: { withMembership: () => {} },
        gate: { inFlight: 0, drain: () => {} },
        actors: { inbound: 0, drain: (done) => done() },
        links: { drain: (_now, done) => done() },
        isInboundIdle: () => true,
        requests: {
          get inFlight() {
            return running.length;
          },
          remaining: () => () => running.filter((isEarlier) => isEarlier).length,
        },
      },
      DRAIN_MS,
      (stopped) => {
        servedMs = clock.time - start;
        clock.at((clock.time + stoppingMs) as Millis, stopped);
      },
      (count) => {
        leftMs = clock.time - start;
        cutOff = count;
      },
    );
  }

  it("leaves at once if nothing runs", () => {
    leave();
    clock.advance(500);
    expect(servedMs).toBe(0);
    expect(cutOff).toBe(0);
  });

  it("serves this host's clients while a connection stays open, almost until the end", () => {
    running = [true];
    leave();
    clock.advance(DRAIN_MS + 500);
    expect(servedMs).toBeGreaterThan(DRAIN_MS - 2_000);
    expect(leftMs).toBeLessThan(DRAIN_MS + 500);
    expect(cutOff).toBe(1);
  });

  it("serves the last clients that have connected", () => {
    stoppingMs = 300;
    leave();
    clock.advance(310);
    running = [false];
    clock.advance(500);
    expect(leftMs).toBeUndefined();
    running = [];
    clock.advance(500);
    expect(cutOff).toBe(0);
  });

  it("does not wait for a moment without requests", () => {
    running = [true, false];
    leave();
    clock.advance(1_000);
    expect(servedMs).toBeUndefined();
    running = [false];
    clock.advance(100);
    expect(servedMs).toBeLessThanOrEqual(1_100);
    running = [];
    clock.advance(500);
    expect(cutOff).toBe(0);
  });
});
