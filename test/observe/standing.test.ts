import { describe, expect, it } from "vitest";
import type { MemberView } from "../../core/view.ts";
import { Standings } from "../../observe/standing.ts";
import { memberView, meshView, nodeId } from "../agent/views.ts";

const old = memberView("b", { id: nodeId("old"), state: "dead" });
const successor = memberView("b", { epoch: 2 });

function standingsOf(members: readonly MemberView[], revoked?: MemberView): Standings {
  return new Standings(meshView({ members }), (id) => id === revoked?.id);
}

describe("a dead member is not replaced", () => {
  it("by one that started before it", () => {
    const newer = { ...old, epoch: 3 };
    expect(standingsOf([newer, successor]).of(newer)).toBe("dead");
  });

  it("by one that is revoked", () => {
    expect(standingsOf([old, successor], successor).of(old)).toBe("dead");
  });

  it("while names are unknown", () => {
    const nameless = [old, successor].map((member) => ({ ...member, name: "" }));
    expect(standingsOf(nameless).of(old)).toBe("dead");
  });
});

it("keeps a doubt about a successor, and drops the one about its predecessor", () => {
  const doubts = [
    { name: "b", state: "suspect" },
    { name: "b", state: "dead" },
    { name: "c", state: "dead" },
  ] as const;
  expect(standingsOf([old, successor]).openDoubts(doubts)).toEqual([doubts[0], doubts[2]]);
});

it("leaves a revoked member that has said goodbye as left", () => {
  const left = memberView("b", { state: "left" });
  expect(standingsOf([left], left).counts()).toMatchObject({ left: 1, revoked: 0 });
});
