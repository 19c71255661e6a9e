import { describe, expect, it } from "vitest";
import { TraceSpread } from "../../../agent/observe/trace-spread.ts";
import { Queries } from "../../../agent/queries/queries.ts";
import { Records } from "../../../core/records.ts";
import { encodeQuestion } from "../../../observe/report.ts";
import { failedRequest } from "../../observe/sightings.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { memberView, meshView, nodeId } from "../views.ts";

const NAMES = ["fra-1", "fra-2", "ams-1"];

/** Agents that reach each other at once, each with its records of one failed request. */
function setUp() {
  const clock = new VirtualClock();
  const exported: string[] = [];
  const agents = new Map<string, Queries>();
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
    const queries = new Queries({
      clock,
      view: () => view,
      call: (peer, _address, payload, _deadlineMs, done) =>
        agents.get(peer)?.onQuestion(view.self, payload, done),
    });
    const spread = new TraceSpread(queries, records, ({ record }) => {
      exported.push(`${name} ${record.service}`);
    });
    agents.set(nodeId(name), queries);
    if (at === 0) spread.begin({ record: records.last(1)[0] as never, from: "", isNotable: true });
  }
  return { clock, exported, agents };
}

describe("a failed request that is not sampled", () => {
  it("is exported once by every agent on its path", () => {
    const { clock, exported } = setUp();
    clock.advance(5_000);
    expect(exported).toEqual(["fra-2 shop/cart", "ams-1 shop/inventory"]);
  });

  it("is not exported in response to malformed queries", () => {
    const { exported, agents } = setUp();
    const errors: unknown[] = [];
    for (const traces of ["all", [7, "", "*"]]) {
      const question = encodeQuestion({ kind: "export", traces });
      agents.get(nodeId("fra-2"))?.onQuestion(nodeId("fra-1"), question, (error) => {
        errors.push(error?.short);
      });
    }
    expect(errors).toEqual(["unsupported", undefined]);
    expect(exported).toEqual([]);
  });
});
