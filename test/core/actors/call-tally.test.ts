import { expect, it } from "vitest";
import { CallTarget, PULL_MARK, WAKE_METHOD } from "../../../core/actors/call.ts";
import { CallTally } from "../../../core/actors/call-tally.ts";
import { actorService } from "../../../core/actors/definition.ts";
import { PromiseCall } from "../../../core/actors/promise-call.ts";
import { RemoteError } from "../../../core/actors/remote-error.ts";
import { GrapevineError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/seams.ts";

function setUp() {
  const time = { now: 1_000, reads: 0 };
  const now = () => {
    time.reads += 1;
    return time.now;
  };
  const tally = new CallTally({ now } as Clock);
  const counts: Record<string, number> = {};
  const times: number[] = [];
  tally.meterOf = (_service, method) => ({
    count: (outcome, calls) => {
      counts[`${method} ${outcome}`] = (counts[`${method} ${outcome}`] ?? 0) + calls;
    },
    time: (durationMs, calls) => void times.push(...Array(calls).fill(durationMs)),
  });
  const call = (method: string, durationMs = 0, type = "cart") => {
    const target = new CallTarget(actorService(type), "ada");
    const made = new PromiseCall(target, method, [], false, 0, Object, Object);
    made.startedAt = time.now - durationMs;
    return made;
  };
  return { tally, time, counts, times, call };
}

it("counts the calls without a record by type and method, each of them once", () => {
  const { tally, call } = setUp();
  for (const type of ["cart", "cart", "counter", "cart"]) {
    tally.add(call("add", 0, type), undefined, false);
  }
  tally.add(call("add"), undefined, true);
  expect(tally.take()).toEqual([
    { service: "default/actor--cart", method: "add", calls: 3 },
    { service: "default/actor--counter", method: "add", calls: 1 },
  ]);
  expect(tally.take()).toEqual([]);
});

it("times every call at a low rate, and a sample in a flood", () => {
  const { tally, time, counts, times, call } = setUp();
  for (let at = 0; at < 100; at += 1, time.now += 1) tally.add(call("add", 7), undefined, false);
  expect([time.reads, times]).toEqual([100, Array(100).fill(7)]);
  for (let at = 0; at < 1_600; at += 1) tally.add(call("add", 7), undefined, false);
  tally.flush();
  expect(counts).toEqual({ "add ok": 1_700 });
  expect(time.reads).toBeLessThan(250);
  expect(times.length).toBeGreaterThan(1_700 - 16);
});

it("leaves pulls and wake-ups out of the latency, and makes no series of made-up methods", () => {
  const { tally, counts, times, call } = setUp();
  const pull = Object.assign(call("watch", 9_000), { idempotencyKey: PULL_MARK });
  tally.add(pull, undefined, false);
  tally.add(pull, new GrapevineError("actor_moved", ""), true);
  tally.add(call(WAKE_METHOD, 9_000), undefined, false);
  tally.add(call("typo", 1), new GrapevineError("unknown_method", ""), true);
  tally.add(call("add", 2), new RemoteError("Error", "", 409), true);
  tally.add(call("add", 3), new RemoteError("Error", "", "ENOENT"), true);
  tally.flush();
  expect(times).toEqual([1, 2, 3]);
  expect(counts).toEqual({
    "watch actor_moved": 1,
    "unknown unknown_method": 1,
    "add rejected": 1,
    "add handler_error": 1,
  });
});
