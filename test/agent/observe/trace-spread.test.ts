import { describe, expect, it } from "vitest";
import type { Asker } from "../../../agent/observe/ask.ts";
import { TraceSpread } from "../../../agent/observe/trace-spread.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { Records } from "../../../core/records.ts";
import { decodeQuestion } from "../../../observe/report.ts";
import { failedRequest } from "../../observe/sightings.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { memberView, meshView, nodeId } from "../views.ts";

const NAMES = ["fra-1", "fra-2", "ams-1"];

/** Agents that reach each other at once, each with its records of one failed request. */
function setUp() {
  const clock = new VirtualClock();
  const exported: string[] = [];
  const spreads = new Map<string, TraceSpread>();
  const members = NAMES.map((name) => memberView(name));
  for (const [at, name] of NAMES.entries()) {
    const records = new Records();
    for (const { agent, from, record } of failedRequest()) {
      const attempts = record.attempts.map((each) => ({ ...each, agent: nodeId(each.agentName) }));
      if (agent !== name) continue;
      records.add({ record: { ...record, attempts }, from, isNotable: false });
    }
    const view = meshView({
      members: members.map((member, index) => ({ ...member, self: index === at })),
      instances: [],
    });
    const call: Asker["call"] = (peer, _address, payload, _deadlineMs, done) => {
      const answer = spreads.get(peer)?.answer(decodeQuestion(payload) ?? {});
      if (answer === undefined) done(new GrapevineError("unsupported", "unknown"), undefined);
      else done(undefined, answer);
    };
    const asker: Asker = { clock, view: () => view, call };
    const spread = new TraceSpread(asker, records, ({ record }) => {
      exported.push(`${name} ${record.service}`);
    });
    spreads.set(nodeId(name), spread);
    if (at === 0) spread.begin({ record: records.last(1)[0] as never, from: "", isNotable: true });
  }
  return { clock, exported, spreads };
}

describe("a failed request that is not sampled", () => {
  it("is exported once by every agent on its path", () => {
    const { clock, exported } = setUp();
    clock.advance(5_000);
    expect(exported).toEqual(["fra-2 shop/cart", "ams-1 shop/inventory"]);
  });

  it("is not exported in response to malformed queries", () => {
    const { exported, spreads } = setUp();
    const spread = spreads.get(nodeId("fra-2"));
    expect(spread?.answer({ kind: "export", traces: "all" })).toBeUndefined();
    expect(spread?.answer({ kind: "report" })).toBeUndefined();
    spread?.answer({ kind: "export", traces: [7, "", "*"] });
    expect(exported).toEqual([]);
  });
});
