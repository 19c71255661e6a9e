import { describe, expect, it } from "vitest";
import { findForgettable } from "../../../agent/api/forgettable.ts";
import type { NodeId } from "../../../core/types.ts";
import { memberView, meshView } from "../views.ts";

const id = (end: string) => `12D3KooW-${end}` as NodeId;
const view = meshView({
  members: [
    memberView("a", { id: id("aaaaaaaa"), self: true }),
    memberView("b", { id: id("newnewb1") }),
    memberView("b", { id: id("oldoldb1"), state: "dead" }),
    memberView("c", { id: id("cccccc-1"), state: "dead" }),
    memberView("c", { id: id("cccccc-2"), state: "left" }),
  ],
});

describe("the member to forget", () => {
  it("is found by the name of a departed member, or by its full or short id", () => {
    expect(findForgettable(view, "b").id).toBe(id("oldoldb1"));
    expect(findForgettable(view, "cccccc-2").state).toBe("left");
    expect(findForgettable(view, id("cccccc-1")).state).toBe("dead");
  });

  it.each([
    ["a", /a is alive; only dead or departed members/],
    ["newnewb1", /b is alive/],
    ["c", /2 members named c can be forgotten: cccccc-1 \(dead\), cccccc-2 \(left\)/],
    ["d", /no member has the name or id d/],
  ])("is not found by %s, with the reason", (wanted, message) => {
    expect(() => findForgettable(view, wanted)).toThrow(message);
  });
});
