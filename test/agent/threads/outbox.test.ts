import fc from "fast-check";
import { expect, it } from "vitest";
import type { ToMain } from "../../../agent/threads/messages.ts";
import { deliver, Outbox } from "../../../agent/threads/outbox.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import { isOrdinary } from "../../../core/record-rows.ts";
import type { TraceId } from "../../../core/trace.ts";
import type { Millis, NodeId, ServiceKey } from "../../../core/types.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { decisionRecord } from "../telemetry/record.ts";

it("a single request is reported soon, and many are in batches", () => {
  const clock = new VirtualClock();
  const batches: number[] = [];
  const outbox = new Outbox((message: ToMain) => {
    if (message.kind === "requests") batches.push(message.records.count);
  }, clock);
  const add = (count: number) => {
    for (let at = 0; at < count; at += 1) outbox.addRecord(decisionRecord({}));
  };
  add(1);
  clock.advance(2);
  expect(batches).toEqual([1]);
  for (let ms = 0; ms < 100; ms += 1) {
    add(1);
    clock.advance(1);
  }
  expect(batches).toEqual([1, 100]);
  add(1_100);
  expect(batches).toEqual([1, 100, 500, 500]);
  outbox.flush();
  clock.advance(1_000);
  expect(batches).toEqual([1, 100, 500, 500, 100]);
});

it("everything arrives as it was reported, and in the same order", () => {
  const retried = decisionRecord({});
  const plain = decisionRecord({
    attempts: retried.attempts.slice(1).map((attempt) => ({ ...attempt, number: 1, headMs: 1 })),
    headMs: 2,
  });
  expect([plain, retried].map(isOrdinary)).toEqual([true, false]);
  const name = fc.constantFrom("a", "b", "");
  const step = fc.record({
    one: name,
    other: name,
    ms: fc.integer(),
    isPlain: fc.boolean(),
    isLast: fc.boolean(),
  });
  const lists = () => ({
    records: [] as DecisionRecord[],
    served: [] as object[],
    access: [] as object[],
  });
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const [sent, received] = [lists(), lists()];
      const outbox = new Outbox((message) => {
        if (message.kind !== "requests") return;
        deliver(structuredClone(message), {
          onRecord: (record) => received.records.push(record),
          onServed: (served) => received.served.push(served),
          onAccess: (report) => received.access.push({ ...report, what: report.what() }),
        });
      }, new VirtualClock());
      for (const { one, other, ms, isPlain, isLast } of steps) {
        const record = { ...(isPlain ? plain : retried), id: one, path: other, durationMs: ms };
        outbox.addRecord(record);
        sent.records.push(record);
        const service = one as ServiceKey;
        const trace: TraceId = [1, ms, -3, 4];
        const served = {
          peer: "peer" as NodeId,
          startedAt: (ms / 2) as Millis,
          trace,
          status: 503,
        };
        const registered = { service, id: other, protocol: "http", ports: [] } as const;
        outbox.addServed({ ...served, registered }, ms);
        sent.served.push({ ...served, service, instance: other, ms });
        const report = {
          service,
          caller: other,
          verdict: { isAdmitted: isPlain, rule: one },
          isDryRun: isLast,
        };
        outbox.addAccess({ ...report, what: () => "GET /" });
        sent.access.push({ ...report, what: isPlain ? "" : "GET /" });
        if (isLast) outbox.flush();
      }
      outbox.flush();
      expect(received).toEqual(sent);
    }),
  );
});
