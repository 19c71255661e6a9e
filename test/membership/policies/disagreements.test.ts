import { expect, it } from "vitest";
import type { Millis } from "../../../core/types.ts";
import { Disagreements } from "../../../membership/policies/disagreements.ts";
import { nodeId } from "../directory/directory-mesh.ts";

it("does not complain about a peer that always lacks something, but makes progress", () => {
  const disagreements = new Disagreements();
  for (let minute = 0; minute < 5; minute += 1) {
    const now = (minute * 60_000) as Millis;
    expect(disagreements.note(nodeId("a"), [`${minute}`, `${minute + 1}`], now)).toBeUndefined();
  }
});
