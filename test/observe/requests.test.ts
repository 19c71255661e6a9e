import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encode } from "../../core/codec.ts";
import type { AttemptRecord, DecisionRecord } from "../../core/record.ts";
import { Records } from "../../core/records.ts";
import { CLIENTS } from "../../observe/history.ts";
import { NotableRequests } from "../../observe/notable.ts";
import {
  decodeRequests,
  encodeRequests,
  findRequests,
  readRequestQuestion,
} from "../../observe/request-report.ts";
import { detailOf, rowsOf, type Sighting } from "../../observe/trace.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";
import { failedRequest, TRACE } from "./sightings.ts";

describe("a trace over three agents", () => {
  it("nests the hops, and names where the error began", () => {
    const detail = detailOf(failedRequest());
    expect(detail?.hops).toMatchObject([
      { service: "shop/web", agent: "fra-1", depth: 0, parent: null, offsetMs: 0 },
      { service: "shop/cart", agent: "fra-2", depth: 1, parent: "000000000000000a", offsetMs: 5 },
      { service: "shop/inventory", depth: 2, parent: "000000000000000b", offsetMs: 14 },
    ]);
    expect(detail?.culprit).toBe("000000000000000c");
    expect(detail?.explanation).toBe(
      "The error began at inventory-fra-1, which answered 500. shop/web and shop/cart passed it on.",
    );
    expect(rowsOf(failedRequest(), 10)).toMatchObject([
      { id: "000000000000000a", from: CLIENTS, trace: TRACE, cause: "inventory-fra-1 500" },
    ]);
  });

  it("nests the calls of a service that a route chose", () => {
    const routed = failedRequest().map((hop) => {
      if (hop.record.service !== "shop/cart") return hop;
      const route = { rule: "all", backend: "shop/cart", nextBest: null, why: null, headers: {} };
      return { ...hop, record: { ...hop.record, service: "shop/basket", route } };
    });
    expect(detailOf(routed)?.hops.map(({ depth }) => depth)).toEqual([0, 1, 2]);
  });

  it("nests the calls of a version that a route chose, which calls as its service", () => {
    const routed = failedRequest([0, 0, 300], [0, 0, 0]).map((hop) => {
      const route = {
        rule: "all",
        backend: "shop/cart-v2",
        nextBest: null,
        why: null,
        headers: {},
      };
      return hop.record.service === "shop/cart"
        ? { ...hop, record: { ...hop.record, route } }
        : hop;
    });
    expect(detailOf(routed)?.hops.map(({ depth }) => depth)).toEqual([0, 1, 2]);
  });

  it("nests the calls of workloads that are not named like their services", () => {
    const depths = (rename: (from: string) => string) =>
      detailOf(
        failedRequest().map((hop) =>
          hop.from === CLIENTS ? hop : { ...hop, from: rename(hop.from) },
        ),
      )?.hops.map(({ depth }) => depth);
    expect(depths((from) => `${from}-account`)).toEqual([0, 1, 2]);
    expect(depths((from) => `other-${from}`)).toEqual([0, 0, 0]);
  });

  it("is the same with clocks that are wrong by seconds, even if that is not known exactly", () => {
    const right = detailOf(failedRequest());
    const known = detailOf(failedRequest([0, 5_000, -5_000]));
    expect(known?.hops.map(({ offsetMs }) => offsetMs)).toEqual([0, 5, 14]);
    const doubtful = detailOf(failedRequest([0, 5_000, -5_000], [0, 4_700, -5_200]));
    expect(doubtful?.hops.map(({ id }) => id)).toEqual(right?.hops.map(({ id }) => id));
    for (const hop of doubtful?.hops ?? []) {
      const parent = doubtful?.hops.find(({ id }) => id === hop.parent);
      if (parent === undefined) continue;
      expect(hop.offsetMs).toBeGreaterThanOrEqual(parent.offsetMs);
      expect(hop.offsetMs + hop.durationMs).toBeLessThanOrEqual(
        parent.offsetMs + parent.durationMs,
      );
    }
  });

  it("distinguishes the time of a service from that of the network", () => {
    const start = 1_700_000_000_000;
    const servings = [
      { caller: "fra-2", instance: "cart-ams-1", at: start + 13, ms: 20 },
      // Of another caller, and longer than the whole attempt.
      { caller: "ams-1", instance: "cart-ams-1", at: start + 11, ms: 20 },
      { caller: "fra-1", instance: "web-fra-2", at: start, ms: 400 },
    ];
    const bytes = encodeRequests([], 9_000, servings);
    const sent = decodeRequests(bytes, "ams-1", 4_000)?.servings ?? [];
    expect(sent[0]).toEqual({ ...servings[0], at: start - 4_987 });
    const served = detailOf(failedRequest(), servings)?.hops.map(({ servedMs }) => servedMs);
    expect(served).toEqual([[null], [null, 20], [null]]);
  });

  it("shows that a retry saved a request, and what it cost", () => {
    const record = decisionRecord({});
    const detail = detailOf([{ agent: "a", aheadMs: 0, from: CLIENTS, record }]);
    expect(detail?.explanation).toBe(
      "one failed (upstream_refused), and two answered instead. Its caller noticed nothing.",
    );
    expect(detailOf([])).toBeUndefined();
  });
});

describe("a request for which a second instance was asked", () => {
  it("is blamed on the silent instance, not on the services that waited for it", () => {
    const [template] = decisionRecord({}).attempts as readonly [AttemptRecord];
    const hedged = (service: string, agents: readonly [string, string], durationMs: number) => {
      const common = { ...template, error: null, errorMessage: null };
      const [slow, fast] = agents.map((agentName) => `${service}-${agentName}`);
      const lost = { instance: slow ?? "", agentName: agents[0], outcome: "canceled" } as const;
      const won = { instance: fast ?? "", agentName: agents[1], outcome: "answered" } as const;
      return decisionRecord({
        id: service,
        service: `default/${service}`,
        traceparent: `00-${TRACE}-00f067aa0ba902b7-01`,
        durationMs,
        attempts: [
          { ...common, ...lost, number: 1, endMs: durationMs },
          { ...common, ...won, number: 2, startMs: 300, status: 200, reason: "hedge", endMs: 340 },
        ],
      });
    };
    const sightings = [
      { agent: "a", aheadMs: 0, from: CLIENTS, record: hedged("cart", ["b", "c"], 340) },
      { agent: "b", aheadMs: 0, from: "default/cart", record: hedged("stock", ["d", "c"], 360) },
    ];
    expect(rowsOf(sightings, 10)).toMatchObject([{ cause: "stock-d slow, hedged" }]);
    expect(detailOf(sightings)).toMatchObject({
      culprit: "stock",
      explanation:
        "stock-d did not answer within 300 ms, so stock-c was asked as well. stock-c answered first.",
    });
  });
});

describe("reports about requests between agents", () => {
  const records = new Records();
  for (const { record, from } of failedRequest()) records.add({ record, from, isNotable: true });

  it("contain the trace of a request id, without queries, keys and addresses", () => {
    const found = findRequests(records, { kind: "trace", id: "000000000000000b" });
    expect(found.map(({ record }) => record.path).sort()).toEqual([
      "/checkout",
      "/pay",
      "/reserve",
    ]);
    expect(JSON.stringify(found)).not.toMatch(/4111|10\.1\.2\.3|anna/);
    const sent = decodeRequests(encodeRequests(found, 7_000), "fra-1", 2_000);
    const sightings = found.map((each) => ({ ...each, agent: "fra-1", aheadMs: 5_000 }));
    expect(sent).toEqual({ sightings, servings: [] });
  });

  it("omit requests to services that the querying agent's certificate does not name", () => {
    const shown = (observed: readonly string[]) => {
      const question = { kind: "trace", id: TRACE } as const;
      return findRequests(records, question, observed).map(({ record }) => record.service);
    };
    expect(shown([])).toEqual([]);
    expect(shown(["shop/c*", "other/web"])).toEqual(["shop/cart"]);
    expect(shown(["*/*"])).toHaveLength(3);
    const outside = new Records();
    const record = decisionRecord({ destination: "outside", service: "example.com" });
    outside.add({ record, from: "", isNotable: false });
    const newest = { kind: "requests", service: "", isNotable: false, count: 9 } as const;
    const question = { ...newest, before: 1_800_000_000_000 };
    expect(findRequests(outside, question, ["example.com/*", "*/x"])).toEqual([]);
    expect(findRequests(outside, question, ["*/*"])).toHaveLength(1);
  });

  it("contain the newest requests to a service before a given time", () => {
    const question = { kind: "requests", isNotable: true, count: 9 } as const;
    const find = (service: string, before: number) =>
      findRequests(records, { ...question, service, before }).length;
    expect(find("", 1_800_000_000_000)).toBe(3);
    expect(find("shop/cart", 1_800_000_000_000)).toBe(1);
    expect(find("", 1_700_000_000_005)).toBe(1);
    const route = { rule: "all", backend: "shop/v2", nextBest: null, why: null, headers: {} };
    const routed = new Records(9);
    const record = decisionRecord({ service: "shop/cart", route });
    routed.add({ record, from: "shop/web", isNotable: false });
    for (const service of ["shop/cart", "shop/v2"]) {
      const before = 1_800_000_000_000;
      const found = findRequests(routed, { ...question, isNotable: false, service, before });
      expect(found).toHaveLength(1);
    }
  });

  it("stay within the size limit of a call, however many requests there are", () => {
    const path = `/${"x".repeat(4_000)}`;
    const many = Array.from({ length: 200 }, () => ({
      record: decisionRecord({ path }),
      from: "",
    }));
    const bytes = encodeRequests(many, 0);
    expect(bytes.length).toBeLessThan(256 * 1024);
    expect(decodeRequests(bytes, "a", 0)?.sightings.length).toBeGreaterThan(20);
  });

  it("are understood by older and newer agents", () => {
    const { record } = failedRequest()[2] as Sighting;
    const send = (written: object) => {
      const rows = [encode({ from: "shop/web", record: written, hop: 1 })];
      return decodeRequests(encode({ wallMs: 0, rows, more: {} }), "a", 0)?.sightings;
    };
    const [attempt, ...others] = record.attempts;
    const newer = { ...record, faults: ["delay"], attempts: [{ ...attempt, tls: 1 }, ...others] };
    expect(send(newer)).toEqual([{ agent: "a", aheadMs: 0, from: "shop/web", record }]);
    const identifying = ["id", "startedWallMs", "durationMs", "service"];
    for (const field of Object.keys(record) as (keyof DecisionRecord)[]) {
      for (const older of [
        { ...record, [field]: undefined },
        { ...record, [field]: { a: 1 } },
      ]) {
        const [read] = send(older) ?? [];
        expect([field, read === undefined]).toEqual([field, identifying.includes(field)]);
        if (read === undefined) continue;
        expect(read.record).toEqual({ ...record, [field]: read.record[field] });
        // It can be shown.
        expect(detailOf([read])?.hops).toHaveLength(1);
      }
    }
  });

  it("are read without their malformed parts", () => {
    fc.assert(
      fc.property(fc.uint8Array(), fc.string(), (bytes, id) => {
        expect(decodeRequests(bytes, "a", 0)).toBeUndefined();
        const rows = [encode({ from: "", record: { id } }), bytes];
        expect(decodeRequests(encode({ wallMs: 0, rows }), "a", 0)?.sightings).toEqual([]);
      }),
    );
    expect(readRequestQuestion({ kind: "trace", id: 7 })).toBeUndefined();
    expect(readRequestQuestion({ kind: "requests", service: "", before: 1, count: 1e9 })).toBe(
      undefined,
    );
  });
});

describe("NotableRequests", () => {
  it("include failures, retries and requests that take far longer than usual", () => {
    const notable = new NotableRequests();
    const plain = { attempts: [], service: "shop/cart" };
    const noted = Array.from({ length: 2_000 }, (_, at) =>
      notable.isNotable(decisionRecord({ ...plain, durationMs: 10 + (at % 20) })),
    );
    expect(noted.filter(Boolean)).toEqual([]);
    expect(notable.isNotable(decisionRecord({ ...plain, durationMs: 90 }))).toBe(true);
    expect(notable.isNotable(decisionRecord({ ...plain, status: 503 }))).toBe(true);
    expect(notable.isNotable(decisionRecord({}))).toBe(true);
    expect(notable.isNotable(decisionRecord({ ...plain, status: 404 }))).toBe(false);
  });
});
