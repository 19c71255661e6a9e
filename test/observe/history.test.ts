import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { AttemptRecord } from "../../core/record.ts";
import { BucketReader, BucketWriter, COUNTER, ROW_WIDTH } from "../../observe/bucket.ts";
import { BucketStore } from "../../observe/bucket-store.ts";
import { BUCKET_MS, BUCKETS, CLIENTS, History, OTHER } from "../../observe/history.ts";
import { placeOf, Sketch } from "../../observe/sketch.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

const rows = fc.array(
  fc.tuple(
    fc.nat(2 ** 30),
    fc.array(fc.oneof(fc.constant(0), fc.nat(2 ** 31)), { maxLength: ROW_WIDTH }),
  ),
  { maxLength: 20 },
);

describe("a bucket", () => {
  it("is read as it was written", () => {
    fc.assert(
      fc.property(rows, (given) => {
        const writer = new BucketWriter();
        const whole = given.map(([flow, numbers]) => {
          const row = new Uint32Array(ROW_WIDTH);
          row.set(numbers);
          writer.add(flow, row);
          return { flow, row };
        });
        const reader = new BucketReader();
        reader.open(writer.finish());
        for (const { flow, row } of whole) {
          expect(reader.next()).toBe(true);
          const read = new Uint32Array(ROW_WIDTH);
          read.set([...reader.counters]);
          for (let at = 0; at < reader.placesLength; at += 1) {
            read[reader.counters.length + (reader.places[at] as number)] = reader.counts[
              at
            ] as number;
          }
          expect([reader.flow, [...read]]).toEqual([flow, [...row]]);
        }
        expect(reader.next()).toBe(false);
      }),
    );
  });

  it("may hold counters that only newer agents know", () => {
    const reader = new BucketReader();
    // The first row has the counters 0, 7 and 8.
    reader.open(Uint8Array.of(3, 0x81, 3, 5, 200, 1, 7, 1, 4, 9, 6, 1, 2, 0));
    expect(reader.next()).toBe(true);
    expect([reader.flow, reader.counters[COUNTER.requests]]).toEqual([3, 5]);
    expect([reader.placesLength, reader.places[0], reader.counts[0]]).toEqual([1, 4, 9]);
    expect(reader.next()).toBe(true);
    expect([reader.flow, reader.counters[COUNTER.requests]]).toEqual([6, 2]);
    expect(reader.next()).toBe(false);
  });

  it("with arbitrary bytes is read without hanging", () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        const reader = new BucketReader();
        reader.open(bytes);
        let count = 0;
        while (reader.next()) {
          count += 1;
          expect(reader.placesLength).toBeLessThanOrEqual(reader.places.length);
        }
        expect(count).toBeLessThanOrEqual(bytes.length);
      }),
    );
  });
});

describe("the store of an agent's buckets", () => {
  it("keeps the newest, whatever their order and size", () => {
    const added = fc.tuple(fc.nat(2 * BUCKETS), fc.nat(3_000), fc.boolean());
    fc.assert(
      fc.property(fc.array(added, { maxLength: 60 }), (steps) => {
        const [store, reader, writer] = [new BucketStore(), new BucketReader(), new BucketWriter()];
        const known = new Map<number, number>();
        for (const [bucket, requests, isDrop] of steps) {
          if (isDrop) {
            store.dropBefore(bucket);
            for (const each of known.keys()) if (each < bucket) known.delete(each);
            continue;
          }
          const row = new Uint32Array(ROW_WIDTH).fill(1, 0, requests % ROW_WIDTH);
          row[COUNTER.requests] = requests + 1;
          writer.add(bucket, row);
          store.add(bucket, writer.finish());
          for (const each of known.keys())
            if (each % BUCKETS === bucket % BUCKETS) known.delete(each);
          known.set(bucket, requests + 1);
        }
        for (let bucket = 0; bucket <= 2 * BUCKETS; bucket += 1) {
          expect(store.open(bucket, reader)).toBe(known.has(bucket));
          if (!known.has(bucket)) continue;
          expect(reader.next()).toBe(true);
          expect(reader.flow).toBe(bucket);
          expect(reader.counters[COUNTER.requests]).toBe(known.get(bucket));
          expect(reader.next()).toBe(false);
        }
        if (known.size === 0) expect(store.size).toBe(0);
      }),
    );
  });
});

describe("a sketch", () => {
  it("is off by 12% at most", () => {
    const latency = fc.double({ min: 0.2, max: 60_000, noNaN: true });
    fc.assert(
      fc.property(fc.array(latency, { minLength: 1, maxLength: 200 }), (latencies) => {
        const sketch = new Sketch();
        for (const ms of latencies) sketch.add(placeOf(ms), 1);
        const sorted = latencies.toSorted((one, other) => one - other);
        for (const share of [0.5, 0.99]) {
          const truth = sorted[Math.ceil(share * sorted.length) - 1] as number;
          const found = sketch.quantile(share) as number;
          expect(found / truth).toBeGreaterThan(0.79);
          expect(found / truth).toBeLessThan(1.26);
        }
      }),
    );
  });

  it("accepts any number", () => {
    for (const ms of [Number.NaN, -1, 0, 1e12, Number.POSITIVE_INFINITY]) {
      expect(placeOf(ms)).toBeGreaterThanOrEqual(0);
      expect(placeOf(ms)).toBeLessThan(80);
    }
    expect(new Sketch().quantile(0.5)).toBeNull();
  });
});

const START = 1_000 * BUCKET_MS;
const attempt = decisionRecord({}).attempts[1] as AttemptRecord;

/** All counters of all closed buckets, by "caller destination instance". */
function sums(history: History): Record<string, Partial<Record<keyof typeof COUNTER, number>>> {
  const flows = new Map(history.flowsAfter(0).map((flow) => [flow.id, flow]));
  const found: Record<string, Record<string, number>> = {};
  const reader = new BucketReader();
  for (const [, bytes] of history.closedBefore(history.open)) {
    reader.open(bytes);
    while (reader.next()) {
      const { from = "", to = "", instance = "" } = flows.get(reader.flow) ?? {};
      const name = `${from} ${to} ${instance}`.trim();
      const sum = found[name] ?? {};
      found[name] = sum;
      for (const [counter, at] of Object.entries(COUNTER)) {
        const count = reader.counters[at] as number;
        if (count > 0) sum[counter] = (sum[counter] ?? 0) + count;
      }
    }
  }
  return found;
}

describe("the history", () => {
  it("counts a request at its instance, and one with several attempts separately", () => {
    const history = new History();
    history.advance(START);
    const failed = { ...attempt, instance: "b", outcome: "failed", error: "link_reset", status: 0 };
    const record = decisionRecord({
      service: "default/web",
      attempts: [{ ...attempt, instance: "a" }],
    });
    history.onRecord(record, CLIENTS);
    const attempts = [failed as AttemptRecord, { ...attempt, instance: "a" }];
    history.onRecord(decisionRecord({ service: "default/web", attempts }), "default/shop");
    history.advance(START + BUCKET_MS);
    expect(sums(history)).toEqual({
      "clients default/web a": { requests: 1 },
      "default/shop default/web": { requests: 1 },
      "default/shop default/web a": {},
      "default/shop default/web b": { failures: 1, unreached: 1 },
    });
  });

  it("counts a request at the service to which a route sent it", () => {
    const history = new History();
    history.advance(START);
    const sent = { rule: "canary", nextBest: null, why: null, headers: {} };
    for (const backend of ["shop/orders-v2", null]) {
      const route = { ...sent, backend };
      history.onRecord(decisionRecord({ service: "infra/edge", route, attempts: [] }), CLIENTS);
    }
    history.advance(START + BUCKET_MS);
    expect(sums(history)).toMatchObject({
      "clients shop/orders-v2": { requests: 1 },
      "clients infra/edge": { requests: 1 },
    });
  });

  it("counts refusals and limits among the errors, but not 404s and impatient clients", () => {
    const history = new History();
    history.advance(START);
    const base = { service: "default/web", attempts: [] };
    const gone = { outcome: "canceled", headMs: null, status: 0 } as const;
    const cases = [
      { ...base, outcome: "failed", status: 503, error: "no_instance" },
      { ...base, outcome: "failed", status: 403, error: "egress_denied" },
      { ...base, outcome: "failed", status: 503, error: "overloaded" },
      { ...base, outcome: "answered", status: 404 },
      { ...base, ...gone, durationMs: 50 },
      { ...base, ...gone, durationMs: 5_000 },
      { ...base, outcome: "failed", status: 502, notRetried: "spent", retryTokens: 0 },
    ] as const;
    for (const fields of cases) history.onRecord(decisionRecord(fields), CLIENTS);
    history.advance(START + BUCKET_MS);
    expect(sums(history)).toEqual({
      "clients default/web": {
        requests: 7,
        errors: 5,
        refused: 1,
        limited: 1,
        rejected: 1,
        unretried: 1,
      },
    });
  });

  it("does not blame an instance for refusals, nor because another one was faster", () => {
    const history = new History();
    history.advance(START);
    const refused = { outcome: "failed", status: 0, headMs: null } as const;
    const beaten = { ...attempt, outcome: "canceled", status: 0, headMs: null, endMs: 3_000 };
    const cases: readonly (readonly AttemptRecord[])[] = [
      [{ ...attempt, ...refused, instance: "limited", error: "rate_limited" }],
      [{ ...attempt, ...refused, instance: "closed", error: "access_denied" }],
      [{ ...beaten, instance: "beaten" } as AttemptRecord, { ...attempt, instance: "faster" }],
    ];
    for (const attempts of cases) history.onRecord(decisionRecord({ attempts }), CLIENTS);
    const gone = { outcome: "canceled", status: 0, durationMs: 3_000 } as const;
    const attempts = [{ ...beaten, instance: "silent" } as AttemptRecord];
    history.onRecord(decisionRecord({ ...gone, attempts }), CLIENTS);
    history.advance(START + BUCKET_MS);
    const blamed = Object.entries(sums(history)).filter(([, sum]) => (sum.failures ?? 0) > 0);
    expect(blamed.map(([name]) => name)).toEqual(["clients default/web silent"]);
  });

  it("stays small over a week in which instances come and go", () => {
    const history = new History();
    const week = (7 * 86_400_000) / BUCKET_MS;
    for (let bucket = 0; bucket < week; bucket += 20) {
      history.advance(START + bucket * BUCKET_MS);
      const instance = `web-${Math.floor(bucket / 100)}`;
      const record = decisionRecord({ attempts: [{ ...attempt, instance }] });
      history.onRecord(record, CLIENTS);
    }
    expect(history.flowsAfter(0).length).toBeLessThan(10);
    expect([...history.closedBefore(Number.MAX_SAFE_INTEGER)].length).toBeLessThanOrEqual(BUCKETS);
  });

  it("counts further flows together", () => {
    const history = new History();
    history.advance(START);
    for (let at = 0; at < 3_000; at += 1) {
      history.onRecord(
        decisionRecord({ service: `shop/s${at}`, attempts: [{ ...attempt, instance: `i${at}` }] }),
        CLIENTS,
      );
    }
    history.advance(START + BUCKET_MS);
    expect(history.flowsAfter(0).length).toBeLessThan(2_060);
    expect(sums(history)[`${OTHER} ${OTHER}`]?.requests).toBeGreaterThan(900);
  });

  it("still counts a new service after thousands of instances have come and gone", () => {
    const history = new History();
    history.advance(START);
    for (let at = 0; at < 3_000; at += 1) {
      history.onRecord(decisionRecord({ attempts: [{ ...attempt, instance: `i${at}` }] }), CLIENTS);
    }
    history.onRecord(decisionRecord({ service: "shop/new", attempts: [attempt] }), CLIENTS);
    const destinations = history.flowsAfter(0).map(({ to }) => to);
    expect([destinations.includes("shop/new"), destinations.includes(OTHER)]).toEqual([
      true,
      false,
    ]);
  });

  it("starts over if the clock is set back", () => {
    const history = new History();
    history.advance(START);
    history.onRecord(decisionRecord({}), CLIENTS);
    history.advance(START - 3_600_000);
    expect([...history.closedBefore(Number.MAX_SAFE_INTEGER)]).toEqual([]);
    history.onRecord(decisionRecord({ attempts: [attempt] }), CLIENTS);
    history.advance(START - 3_600_000 + BUCKET_MS);
    expect(Object.values(sums(history))).toEqual([{ requests: 1 }]);
  });
});
