import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { NodeId } from "../../core/types.ts";
import { BUCKET_MS, BUCKETS, CLIENTS, History } from "../../observe/history.ts";
import { Merged } from "../../observe/merged.ts";
import {
  type Condition,
  composeReport,
  decodeQuestion,
  decodeReport,
  encodeQuestion,
  encodeReport,
  isQuestion,
  type ReportSource,
  readReportQuestion,
} from "../../observe/report.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";

const START = 1_000_000 * BUCKET_MS;
const PEER = "id-b" as NodeId;

const CONDITION: Condition = {
  wallMs: START,
  startedMs: START - 3_600_000,
  links: 1,
  delayMs: 0,
  descriptors: 10,
  descriptorsMax: 100,
  egress: "deny",
  unready: "",
  doubts: [{ name: "c", state: "dead" }],
  detours: [{ agent: "d", ms: 9_000 }],
  trust: {
    problem: "no issuer answers",
    olderAgents: ["d"],
    issuers: 1,
    forgers: [{ agent: "c", count: 21 }],
  },
  unreached: [{ address: "10.0.0.1:7947", from: "b", why: "no answer", remedy: "open the port" }],
  breakers: [{ service: "default/web", instance: "web-c", state: "open" }],
  waiting: [{ agent: "c", count: 2 }],
  concerns: [],
  failedChecks: [],
  actorHosts: [
    {
      service: "default/actor--cart",
      instance: "a",
      commitMs: 1.5,
      conflicts: 1,
      failedMessages: 0,
      failingSince: 0,
      stuck: 0,
      stuckSince: 0,
      dueMs: 0,
      storeError: "",
      storeFailingMs: 0,
    },
  ],
  activations: [{ service: "actors/counter", instance: "a", count: 3 }],
};

function sourceOf(history: History): ReportSource {
  return {
    open: history.open,
    oldest: history.open - BUCKETS,
    flowsAfter: (id) => history.flowsAfter(id),
    closedBefore: (bucket) => history.closedBefore(bucket),
    eventsAfter: (seq) =>
      seq > 0
        ? []
        : [
            {
              seq: 1,
              at: START,
              type: "member.dead",
              subject: "c",
              service: "",
              agent: "",
              detail: "",
            },
          ],
  };
}

/** A history in which each bucket has one more request than the one before. */
function fill(history: History, buckets: number, instances = 1): void {
  for (let bucket = 0; bucket < buckets; bucket += 1) {
    history.advance(START + bucket * BUCKET_MS);
    for (let count = 0; count < bucket + 1; count += 1) {
      const [, attempt] = decisionRecord({}).attempts;
      const instance = `web-${count % instances}`;
      const attempts = attempt === undefined ? [] : [{ ...attempt, instance }];
      history.onRecord(decisionRecord({ service: "default/web", attempts }), CLIENTS);
    }
  }
  history.advance(START + buckets * BUCKET_MS);
}

describe("a report", () => {
  it("contains only what is new", () => {
    const history = new History();
    fill(history, 20);
    const merged = new Merged();
    const part = merged.partOf(PEER, "b");
    const ask = (wallMs: number) => {
      const payload = encodeQuestion(part.question());
      expect(isQuestion(payload)).toBe(true);
      const question = readReportQuestion(decodeQuestion(payload) ?? {});
      if (question === undefined) throw new Error("the question is not understood");
      const report = composeReport(question, { ...CONDITION, wallMs }, sourceOf(history));
      const decoded = decodeReport(encodeReport(report));
      if (decoded === undefined) throw new Error("the report is not understood");
      merged.add(part, decoded, wallMs, 1);
      return decoded;
    };
    const first = ask(START + 20 * BUCKET_MS);
    expect([first.buckets.length, first.flows.length, first.events.length]).toEqual([20, 1, 1]);
    // Nothing else of the answer, which would stay in memory.
    expect(part.condition).toEqual({ ...CONDITION, wallMs: START + 20 * BUCKET_MS });
    history.onRecord(decisionRecord({ service: "default/web" }), CLIENTS);
    history.advance(START + 21 * BUCKET_MS);
    const second = ask(START + 21 * BUCKET_MS);
    expect([second.buckets.length, second.events.length]).toEqual([1, 0]);
    expect(part.hasMore).toBe(false);
    merged.advance(START + 22 * BUCKET_MS);
    const requests = merged.trend(CLIENTS, 1).rate.reduce((sum, rate) => sum + rate, 0) * 2;
    expect(requests).toBe((20 * 21) / 2 + 1);
  });

  it("sends a long history in several parts, newest first, without gaps", () => {
    const history = new History();
    fill(history, BUCKETS, 40);
    const merged = new Merged();
    const part = merged.partOf(PEER, "b");
    const wallMs = START + BUCKETS * BUCKET_MS;
    let answers = 0;
    do {
      const report = composeReport(
        part.question(),
        { ...CONDITION, wallMs },
        sourceOf(history),
        4_000,
      );
      if (answers === 0) expect(report.buckets[0]?.[0]).toBe(history.open - 1);
      merged.add(part, report, wallMs, 1);
      answers += 1;
    } while (part.hasMore && answers < 100);
    expect(answers).toBeGreaterThan(3);
    const requests = merged.trend("default/web", 1).rate.reduce((sum, rate) => sum + rate, 0) * 2;
    // Rates have three digits.
    expect(requests / ((BUCKETS * (BUCKETS + 1)) / 2)).toBeCloseTo(1, 1);
  });

  it("with arbitrary bytes is valid or ignored", () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(decodeReport(bytes)).toBeUndefined();
        readReportQuestion(decodeQuestion(Uint8Array.of(0xd0, 1, ...bytes)) ?? {});
      }),
    );
  });

  it("is understood by older and newer agents", () => {
    const question = { kind: "report", flow: 0, event: 0, oldest: 0, next: 0 } as const;
    const history = new History();
    fill(history, 2);
    const report = composeReport(question, CONDITION, sourceOf(history));
    const send = (changes: object) =>
      decodeReport(encodeReport({ ...report, ...changes }) as Uint8Array);
    const doubts = [...report.doubts, { name: "d", state: "asleep" }];
    const newer = send({ doubts, weather: "fine" });
    const buckets = newer?.buckets.map(([bucket, rows]) => [bucket, new Uint8Array(rows)]);
    expect({ ...newer, buckets }).toEqual(report);
    const needed = ["wallMs", "startedMs", "flows", "buckets", "from", "until"];
    for (const field of Object.keys(report)) {
      for (const value of [undefined, null, -1, "\u0000"]) {
        const read = send({ [field]: value });
        expect([field, value, read === undefined]).toEqual([field, value, needed.includes(field)]);
      }
    }
  });
});

describe("the merged history", () => {
  it("puts agents whose clocks differ on one time line", () => {
    const merged = new Merged();
    for (const [name, aheadMs] of [
      ["a", 0],
      ["b", 7_000],
    ] as const) {
      const history = new History();
      history.advance(START + aheadMs);
      history.onRecord(decisionRecord({ service: "default/web" }), CLIENTS);
      history.advance(START + aheadMs + BUCKET_MS);
      const part = merged.partOf(`id-${name}` as NodeId, name);
      const wallMs = START + BUCKET_MS;
      const condition = { ...CONDITION, wallMs: wallMs + aheadMs };
      merged.add(part, composeReport(part.question(), condition, sourceOf(history)), wallMs, 1);
      expect(part.aheadMs).toBe(aheadMs);
    }
    const { rate } = merged.trend("default/web", 1);
    const busy = rate.flatMap((value, at) => (value > 0 ? [at] : []));
    expect(Math.max(...busy) - Math.min(...busy)).toBeLessThanOrEqual(1);
  });

  it("drops the oldest buckets once it is full", () => {
    const history = new History();
    fill(history, BUCKETS, 30);
    const merged = new Merged(10_000);
    const part = merged.partOf(PEER, "b");
    const wallMs = START + BUCKETS * BUCKET_MS;
    const condition = { ...CONDITION, wallMs };
    const report = composeReport(part.question(), condition, sourceOf(history), 1e9);
    merged.add(part, report, wallMs, 1);
    expect(part.bytes).toBeLessThanOrEqual(10_000);
    expect(merged.tally(merged.until).services.get("default/web")?.requests).toBeGreaterThan(4_000);
  });
});
