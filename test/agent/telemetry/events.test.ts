import { describe, expect, it } from "vitest";
import { EventBus } from "../../../agent/telemetry/events.ts";
import { type ViewEventSources, ViewEvents } from "../../../agent/telemetry/view-events.ts";
import type { MemberView, MeshView } from "../../../core/view.ts";
import { FOUND_DETAIL } from "../../../observe/changes.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";

/** The events published for a sequence of views; the first one is the baseline. */
function changes(...views: readonly MeshView[]): string[] {
  return changesWith({}, views);
}

function changesWith(sources: Partial<ViewEventSources>, views: readonly MeshView[]): string[] {
  const found: string[] = [];
  const events = new ViewEvents(
    (type, { member, service, instance, agent, detail }) => {
      const note = detail === FOUND_DETAIL ? " (found)" : "";
      found.push(`${type} ${member ?? `${service}/${instance}@${agent}`}${note}`);
    },
    { isStarting: () => false, isRevoked: () => false, acquaintances: [], ...sources },
  );
  for (const [at, view] of views.entries()) {
    if (at > 0) events.onView(view, views[at - 1] as MeshView);
  }
  return found;
}

const self = memberView("a", { self: true });
const b = memberView("b");

describe("EventBus", () => {
  it("numbers events, notifies subscribers and keeps a bounded history", () => {
    const bus = new EventBus(() => Date.UTC(2026, 0, 2));
    const seen: number[] = [];
    const unsubscribe = bus.subscribe((event) => seen.push(event.seq));
    bus.publish("agent.ready", {});
    unsubscribe();
    for (let at = 0; at < 1_500; at += 1) bus.publish("member.alive", { member: `m${at}` });
    expect(seen).toEqual([1]);
    expect(bus.recent(2_000)).toHaveLength(1_000);
    expect(bus.recent(1)).toEqual([
      { seq: 1_501, time: "2026-01-02T00:00:00.000Z", type: "member.alive", member: "m1499" },
    ]);
    expect(bus.recent(0)).toEqual([]);
  });
});

describe("events between two views", () => {
  it("report changes of other members", () => {
    const before = meshView({ members: [memberView("a"), b, memberView("c"), memberView("d")] });
    const after = meshView({
      members: [
        { ...self, state: "suspect" },
        { ...b, state: "dead" },
        memberView("c", { leaving: true }),
        memberView("e", { state: "suspect" }),
      ],
    });
    expect(changes(before, after)).toEqual([
      "member.dead b",
      "member.leaving c",
      "member.joined e",
      "member.suspect e",
      "member.forgotten d",
    ]);
    expect(changes(after, after)).toEqual([]);
  });

  it("report a join once the member's name is known", () => {
    const [before, heardOf, known] = [[], [memberView("b", { name: "" })], [b]].map((members) =>
      meshView({ members: [self, ...members] }),
    ) as [MeshView, MeshView, MeshView];
    expect(changes(before, heardOf)).toEqual([]);
    expect(changes(heardOf, known)).toEqual(["member.joined b"]);
  });

  it("report the start and end of maintenance, including this agent's own", () => {
    const instance = instanceView("web", "one", "b");
    const calm = meshView({ members: [self, b], instances: [instance] });
    const kept = meshView({
      members: [
        { ...self, maintenance: "" },
        { ...b, maintenance: "disk" },
      ],
      instances: [{ ...instance, health: "maintenance", maintenance: "disk" }],
    });
    expect(changes(calm, kept)).toEqual([
      "member.maintenance a",
      "member.maintenance b",
      "instance.maintenance default/web/one@b",
    ]);
    expect(changes(kept, calm)).toEqual([
      "member.resumed a",
      "member.resumed b",
      "instance.passing default/web/one@b",
    ]);
  });

  it("report changes of instances", () => {
    const members = [self, b];
    const kept = instanceView("web", "kept", "b");
    const before = meshView({
      members,
      instances: [kept, instanceView("web", "gone", "b"), instanceView("db", "only", "b")],
    });
    const after = meshView({
      members,
      instances: [
        { ...kept, weight: 5, health: "failing", conflict: true },
        instanceView("web", "new", "a"),
        instanceView("web", "sick", "a", { health: "failing" }),
      ],
    });
    expect(changes(before, after)).toEqual([
      "instance.updated default/web/kept@b",
      "instance.failing default/web/kept@b",
      "instance.conflict default/web/kept@b",
      "instance.registered default/web/new@a",
      "instance.registered default/web/sick@a",
      "instance.failing default/web/sick@a",
      "instance.deregistered default/web/gone@b",
      "instance.deregistered default/db/only@b",
    ]);
  });

  it("announces a member once its name is known", () => {
    const nameless = memberView("b", { name: "" });
    const alone = meshView({ members: [self] });
    const early = meshView({ members: [self, nameless] });
    const known = meshView({ members: [self, b] });
    expect(changes(alone, early)).toEqual([]);
    expect(changes(alone, early, known)).toEqual(["member.joined b"]);
    expect(changes(alone, known)).toEqual(["member.joined b"]);
  });

  it("report no new registration for instances that return with their member", () => {
    const [one, two] = [instanceView("web", "one", "b"), instanceView("web", "two", "b")];
    const up = meshView({ members: [self, b], instances: [one, two] });
    const down = meshView({ members: [self, { ...b, state: "dead" }] });
    const back = meshView({ members: [self, b], instances: [{ ...one }, { ...two }] });
    expect(changes(up, down, back)).toEqual(["member.dead b", "member.alive b"]);
  });

  it("report what a member changed while it was unreachable", () => {
    const [kept, gone] = [instanceView("web", "kept", "b"), instanceView("db", "gone", "b")];
    const up = meshView({ members: [self, b], instances: [kept, gone] });
    const left = meshView({ members: [self, { ...b, state: "left" }] });
    const nameless = meshView({ members: [self, { ...b, name: "" }] });
    const back = meshView({
      members: [self, b],
      instances: [{ ...kept, weight: 5, health: "failing" }, instanceView("web", "new", "b")],
    });
    expect(changes(up, left, nameless, back)).toEqual([
      "member.left b",
      "member.joined b",
      "instance.updated default/web/kept@b",
      "instance.failing default/web/kept@b",
      "instance.registered default/web/new@b",
      "instance.deregistered default/db/gone@b",
    ]);
  });

  it("are unaffected by former instances of a forgotten member", () => {
    const one = instanceView("web", "one", "b");
    const up = meshView({ members: [self, b], instances: [one] });
    const down = meshView({ members: [self, { ...b, state: "dead" }] });
    const alone = meshView({ members: [self] });
    expect(changes(up, down, alone, up)).toEqual([
      "member.dead b",
      "member.forgotten b",
      "member.joined b",
      "instance.registered default/web/one@b",
    ]);
  });

  it("report no deregistration for instances of a dead member", () => {
    const before = meshView({ members: [self, b], instances: [instanceView("web", "one", "b")] });
    const after = meshView({ members: [self, { ...b, state: "dead" }] });
    expect(changes(before, after)).toEqual(["member.dead b"]);
    expect(after.members.get(nodeId("b"))?.state).toBe("dead");
  });
});

describe("events about what is not new", () => {
  const empty = meshView({ members: [] });
  const [web, db] = [instanceView("web", "one", "b"), instanceView("db", "one", "b")];

  it("are left out while the agent starts, except for those that date a finding", () => {
    const mesh = meshView({
      members: [{ ...self, maintenance: "" }, b, memberView("c", { state: "dead" })],
      instances: [instanceView("own", "one", "a"), web, { ...db, health: "failing" }],
    });
    expect(changesWith({ isStarting: () => true }, [empty, mesh])).toEqual([
      "instance.failing default/db/one@b (found)",
    ]);
  });

  it("are left out for a member of an earlier run, however late it is reached", () => {
    const nameless = meshView({ members: [self, { ...b, name: "" }] });
    const members = [self, b, memberView("c")];
    const reached = meshView({ members, instances: [web] });
    const grown = meshView({ members, instances: [web, db] });
    expect(changesWith({ acquaintances: [b.id] }, [empty, nameless, reached, grown])).toEqual([
      "member.joined c",
      "instance.registered default/db/one@b",
    ]);
  });

  it("are left out for an instance that a Service selects", () => {
    const registered = { service: web.service, id: web.id, ports: web.ports };
    const selected = instanceView("web-v1", "one", "b", { registered });
    const none = meshView({ members: [self, b] });
    const both = meshView({ members: [self, b], instances: [web, selected] });
    expect(changes(none, both, none)).toEqual([
      "instance.registered default/web/one@b",
      "instance.deregistered default/web/one@b",
    ]);
  });
});

describe("events about a member that is gone for a known reason", () => {
  const successor = memberView("b", { id: nodeId("new"), epoch: 2 });
  const [suspect, dead] = [
    memberView("b", { state: "suspect" }),
    memberView("b", { state: "dead" }),
  ];
  const views = (...stages: MemberView[][]) =>
    stages.map((members) => meshView({ members: [self, ...members] }));

  it("do not call a name dead that its successor has taken", () => {
    const fast = views([b], [b, successor], [suspect, successor], [dead, successor]);
    expect(changes(...fast)).toEqual(["member.joined b", "member.replaced b"]);
    const slow = views([b], [dead], [dead, successor], [dead, { ...successor, state: "dead" }]);
    expect(changes(...slow)).toEqual([
      "member.dead b",
      "member.joined b",
      "member.replaced b",
      "member.dead b",
    ]);
  });

  it("call a member alive again that only shares its name", () => {
    expect(changes(...views([b, successor], [suspect, successor], [b, successor]))).toEqual([
      "member.replaced b",
      "member.alive b",
    ]);
  });

  it("call a revoked member revoked, once", () => {
    const isRevoked = (id: string) => id === b.id;
    expect(changesWith({ isRevoked }, views([b], [suspect], [dead]))).toEqual(["member.revoked b"]);
  });
});
