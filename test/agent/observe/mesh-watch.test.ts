import { describe, expect, it } from "vitest";
import { MeshWatch, type WatchSources } from "../../../agent/observe/mesh-watch.ts";
import { Queries, type QueriesOptions } from "../../../agent/queries/queries.ts";
import { GrapevineError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/seams.ts";
import type { InstanceView, MemberView } from "../../../core/view.ts";
import { FOUND_DETAIL } from "../../../observe/changes.ts";
import { History } from "../../../observe/history.ts";
import type { Condition, Doubt, ReportedEvent } from "../../../observe/report.ts";
import { Roster } from "../../../observe/roster.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";

const NOW_MS = 1_800_000_000_000;
const clock = { now: () => 60_000, wall: () => NOW_MS, at: () => ({ cancel() {} }) };
const a = memberView("a", { self: true });
const successor = memberView("b", { epoch: 2 });

interface Mesh {
  readonly members: readonly MemberView[];
  readonly instances?: readonly InstanceView[];
  readonly revoked?: string;
  readonly unreachable?: string;
  readonly events?: readonly ReportedEvent[];
}

/** What agent a answers. Every other agent that it asks has the same doubts and events. */
function answersOf({ members, instances = [], revoked, unreachable, events = [] }: Mesh) {
  const doubts = members.flatMap(({ name, state }): Doubt[] =>
    state === "alive" ? [] : [{ name, state }],
  );
  const condition: Condition = {
    wallMs: NOW_MS,
    startedMs: NOW_MS - 60_000,
    links: 0,
    delayMs: 0,
    descriptors: 0,
    descriptorsMax: 0,
    unready: "",
    doubts,
    detours: [],
    breakers: [],
    waiting: [],
    activations: [],
  };
  const history = new History();
  history.advance(NOW_MS);
  const options: QueriesOptions = {
    clock: clock as unknown as Clock,
    view: () => meshView({ members, instances }),
    call: (peer, _address, payload, _deadlineMs, done) =>
      peer === unreachable
        ? done(new GrapevineError("overloaded", "busy"), undefined)
        : other.onQuestion(peer, payload, done),
  };
  const sources: Omit<WatchSources, "queries"> = {
    history,
    roster: new Roster(),
    condition: () => condition,
    eventsAfter: (seq) => events.filter((event) => event.seq > seq),
    validityOf: () => undefined,
    isRevoked: (member) => member === revoked,
    drills: () => [],
    policyChanges: () => [],
    violations: () => [],
    policiesOf: () => [],
  };
  const other = new Queries(options);
  new MeshWatch({ ...sources, queries: other });
  return new MeshWatch({ ...sources, queries: new Queries(options) }).answers();
}

function event(type: string, subject: string, changes: Partial<ReportedEvent>): ReportedEvent {
  return {
    seq: 1,
    at: NOW_MS - 20_000,
    type,
    subject,
    service: "",
    agent: "",
    detail: "",
    ...changes,
  };
}

describe("a host that was replaced under its name", () => {
  it.each([
    ["suspect", ""],
    ["dead", ""],
    ["left", ""],
    ["dead", nodeId("old")],
    ["alive", nodeId("old")],
  ] as const)("is healthy while its predecessor is %s (revoked: %j)", async (state, revoked) => {
    const members = [a, memberView("b", { id: nodeId("old"), state }), successor];
    const answers = await answersOf({
      members,
      instances: [instanceView("web", "one", "b")],
      revoked,
    });
    expect(answers.verdict.findings).toEqual([]);
    expect(answers.nodes()).toMatchObject({
      nodes: [{ name: "a" }, { name: "b", state: "alive", revoked: false, instances: 1 }],
      views: [{ agents: ["a", "b"], doubts: [] }],
      silent: [],
    });
  });

  it("is dead, once, when the successor dies too", async () => {
    const old = memberView("b", { id: nodeId("old"), state: "dead" });
    const answers = await answersOf({ members: [a, old, { ...successor, state: "dead" }] });
    expect(answers.verdict.findings).toMatchObject([
      {
        title: "Node b is dead",
        reason: expect.stringMatching(/^This agent reaches no other node/),
      },
    ]);
  });
});

describe("a revoked host", () => {
  it.each(["alive", "suspect", "dead"] as const)("is revoked while it is %s", async (state) => {
    const revocation = event("member.revoked", "b", {});
    const members = [a, memberView("b", { state })];
    const answers = await answersOf({ members, revoked: nodeId("b"), events: [revocation] });
    expect(answers.verdict.findings).toMatchObject([
      { rule: "revoked_node", title: "Node b is revoked", since: revocation.at },
    ]);
    expect(answers.nodes()).toMatchObject({ nodes: [{}, { revoked: true }], silent: [] });
    expect(answers.overview().asked[1]).toMatchObject({ why: "it is revoked" });
    expect(answers.changes()).toMatchObject([{ subject: "b", type: "revoked" }]);
  });
});

it("dates a failing check that the agent found at its start, but lists no change", async () => {
  const found = event("instance.failing", "one", { service: "default/web", detail: FOUND_DETAIL });
  const failing = instanceView("web", "one", "a", { health: "failing" });
  const instances = [failing, instanceView("web", "two", "a")];
  const answers = await answersOf({ members: [a], instances, events: [found] });
  expect(answers.verdict.findings).toMatchObject([{ rule: "failing_check", since: found.at }]);
  expect(answers.changes()).toEqual([]);
});

it("names the live agents whose reports are missing among 300", async () => {
  const peers = Array.from({ length: 300 }, (_, at) => memberView(`peer-${100 + at}`));
  const members = [a, ...peers, memberView("gone", { state: "dead" })];
  const answers = await answersOf({ members, unreachable: nodeId("peer-107") });
  expect(answers.unheard()).toEqual({
    silent: ["peer-107"],
    notAsked: peers.slice(256).map(({ name }) => name),
  });
});
