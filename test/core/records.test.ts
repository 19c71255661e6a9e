import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { DecisionRecord } from "../../core/record.ts";
import { type Recorded, Records } from "../../core/records.ts";
import type { WallMillis } from "../../core/types.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

const recorded = (id: string, isNotable = false): Recorded => ({
  record: decisionRecord({ id }),
  from: "shop/web",
  isNotable,
});
const idOf = ({ id }: DecisionRecord) => id;

describe("Records", () => {
  it("returns the last records newest first, and replaces the oldest", () => {
    const records = new Records(3);
    expect(records.last(5)).toEqual([]);
    for (const id of ["a", "b"]) records.add(recorded(id));
    expect(records.last(5).map(idOf)).toEqual(["b", "a"]);
    for (const id of ["c", "d", "e", "f", "g"]) records.add(recorded(id));
    expect(records.last(2).map(idOf)).toEqual(["g", "f"]);
    expect(records.last(9).map(idOf)).toEqual(["g", "f", "e"]);
    expect(records.get("f")).toEqual(decisionRecord({ id: "f" }));
    expect(records.get("a")).toBeUndefined();
  });

  it("orders records that data threads have sent late by their end, but ignores steps of the clock", () => {
    const records = new Records();
    const ends = { before: 9_000, a: 1_000, d: 1_090, b: 1_010, e: 1_100, c: 1_050 };
    for (const [id, endMs] of Object.entries(ends)) {
      const record = decisionRecord({
        id,
        startedWallMs: 900 as WallMillis,
        durationMs: endMs - 900,
      });
      records.add({ record, from: "", isNotable: false });
    }
    expect(records.last(1).map(idOf)).toEqual(["e"]);
    expect(records.last(9).map(idOf)).toEqual(["e", "d", "c", "b", "a", "before"]);
  });

  it("keeps notable records during a burst of others", () => {
    const records = new Records(3, 2);
    const isMeant = ({ id }: DecisionRecord) => id !== "other";
    records.add(recorded("failed", true));
    for (const id of ["a", "b", "c", "d"]) records.add(recorded(id));
    expect(records.get("failed")).toEqual(decisionRecord({ id: "failed" }));
    expect(records.find(5, true, isMeant)).toEqual([recorded("failed", true)]);
    for (const id of ["later", "other"]) records.add(recorded(id, true));
    expect(records.get("failed")).toBeUndefined();
    expect(records.find(5, true, isMeant).map(({ record }) => record.id)).toEqual(["later"]);
  });

  it("returns every record as it was, whatever is rare about it", () => {
    const text = fc.string({ maxLength: 5 });
    const number = fc.double({ min: 0, noNaN: true });
    const perhaps = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { freq: 9 });
    const rare = <Value>(usual: Value, value: Value) =>
      fc.oneof({ weight: 9, arbitrary: fc.constant(usual) }, fc.constant(value));
    const usual = decisionRecord({});
    /** Another value for each text and number. */
    const varied = (row: object) => {
      const fields: Record<string, fc.Arbitrary<unknown>> = {};
      for (const [field, value] of Object.entries(row)) {
        if (typeof value === "number") fields[field] = number;
        else if (typeof value === "string") fields[field] = text;
      }
      return fc.record(fields);
    };
    const rareFields = fc.record({
      kind: rare("http", "tcp"),
      destination: rare("mesh", "outside"),
      caller: perhaps(text),
      traceparent: perhaps(text),
      key: perhaps(text),
      settings: perhaps(text),
      claimedCaller: rare(null, "shop/web"),
      route: rare<object | null>(null, { rule: "HTTPRoute shop/web" }),
      named: rare(null, "one"),
      notRetried: rare(null, "no budget"),
      outcome: rare("answered", "canceled"),
      error: rare(null, "overloaded"),
      grpcStatus: fc.constantFrom(null, 0),
      headMs: perhaps(number),
    });
    const [retried, answered] = usual.attempts as [object, object];
    const rareInAttempt = fc.record({
      number: rare(1, 2),
      outcome: rare("answered", "canceled"),
      endMs: perhaps(number),
      headMs: perhaps(number),
      fault: rare(null, "a delay"),
      grpcStatus: fc.constantFrom(null, 0),
    });
    const attempt = fc
      .tuple(varied(answered), rareInAttempt)
      .map(([first, second]) => ({ ...answered, ...first, ...second }));
    const some = fc.record({
      record: fc
        .tuple(varied(usual), rareFields, attempt, rare(0, 1))
        .map(([first, second, only, retries]) => {
          const attempts = retries === 0 ? [only] : [retried, only];
          return { ...usual, ...first, ...second, attempts } as DecisionRecord;
        }),
      from: rare("shop/web", ""),
      isNotable: rare(false, true),
    });
    fc.assert(
      fc.property(fc.array(some, { maxLength: 12 }), (all) => {
        // A record that arrives shortly after a newer one is sorted behind it.
        const ends = all.map(({ record }) => record.startedWallMs + record.durationMs);
        const isLate = (end: number, at: number) =>
          ends.slice(0, at).some((earlier) => earlier - end > 1 && earlier - end <= 250);
        fc.pre(!ends.some(isLate));
        const records = new Records(5);
        for (const each of all) records.add(each);
        const kept = all.slice(-5).reverse();
        expect(records.find(9, false, () => true)).toEqual(kept);
        // The API returns them as JSON, whose fields keep their order.
        const asJson = (rows: readonly DecisionRecord[]) => rows.map((row) => Object.keys(row));
        expect(asJson(records.last(9))).toEqual(asJson(kept.map(({ record }) => record)));
      }),
    );
  });

  it("shows who sent a request, even if that becomes known later", () => {
    const records = new Records();
    const unknown = { ...recorded("a"), from: "" };
    records.add(unknown);
    unknown.from = "shop/cart";
    expect(records.find(1, false, () => true)).toEqual([unknown]);
  });
});
