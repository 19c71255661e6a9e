import { describe, expect, it } from "vitest";
import { explainRecord } from "../../cli/explanation.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { FakeAgent, grapevine } from "./terminal.ts";

describe("explain", () => {
  const record = {
    id: "00f067aa0ba902b7",
    startedWallMs: 1_800_000_000_000,
    durationMs: 12.34,
    listener: "proxy",
    remote: "127.0.0.1:5",
    caller: null,
    kind: "http",
    method: "GET",
    authority: "web.mesh",
    path: "/x",
    traceparent: null,
    destination: "mesh",
    service: "default/web",
    port: 80,
    named: null,
    key: "k",
    viewVersion: 3,
    ringVersion: 1,
    preference: ["a-1", "b-1"],
    candidates: [
      {
        attempt: 1,
        instance: "a-1",
        agent: "12D3A",
        agentName: "a",
        rank: 0,
        verdict: "breaker_open",
      },
      { attempt: 1, instance: "b-1", agent: "12D3B", agentName: "b", rank: 1, verdict: "chosen" },
    ],
    attempts: [
      {
        number: 1,
        instance: "b-1",
        agent: "12D3B",
        agentName: "b",
        rank: 1,
        reason: "fallback",
        breaker: "closed",
        startMs: 0,
        headMs: 5,
        endMs: 12,
        outcome: "answered",
        status: 200,
        grpcStatus: null,
        error: null,
        errorMessage: null,
        executed: null,
      },
    ],
    notRetried: null,
    retryTokens: 9.5,
    requestBytes: 0,
    responseBytes: 5,
    headMs: 5,
    outcome: "answered",
    status: 200,
    grpcStatus: null,
    error: null,
    errorMessage: null,
    executed: null,
  };
  const typed = record as unknown as DecisionRecord;

  it("shows the status of a gRPC call instead of the 200 that carries it", () => {
    const attempts = typed.attempts.map((attempt) => ({ ...attempt, grpcStatus: 13 }));
    const text = explainRecord({ ...typed, grpcStatus: 13, attempts }, (_style, plain) => plain);
    expect(text).toContain("answered gRPC INTERNAL in ");
    expect(text).toMatch(/answered +gRPC INTERNAL\n/);
  });

  it("shows how a request was routed", async () => {
    await using agent = await FakeAgent.start({
      "GET /v1/requests/00f067aa0ba902b7": { body: typed },
    });
    const { out } = await agent.run(["explain", typed.id]);
    for (const text of [
      "GET web.mesh/x",
      "answered 200",
      "breaker open",
      "chosen",
      'key "k" prefers a-1, b-1',
    ]) {
      expect(out).toContain(text);
    }
    const json = await agent.run(["explain", typed.id, "--json"]);
    expect(JSON.parse(json.out)).toEqual(record);
  });

  it("shows the last requests, newest last", async () => {
    await using agent = await FakeAgent.start({
      "GET /v1/requests?last=2": {
        body: [
          { ...typed, id: "new" },
          { ...typed, id: "old" },
        ],
      },
    });
    const { out } = await agent.run(["explain", "--last", "2"]);
    expect(out.indexOf("old GET")).toBeLessThan(out.indexOf("new GET"));
    expect(JSON.parse((await agent.run(["explain", "--last", "2", "--json"])).out)).toHaveLength(2);
  });

  it.each([[["explain"]], [["explain", "x", "--last", "1"]], [["explain", "--last", "0"]]])(
    "%j is wrong usage",
    async (args) => {
      expect((await grapevine(args)).code).toBe(2);
    },
  );
});
