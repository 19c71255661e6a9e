import { expect, it } from "vitest";
import type { AppliedChange } from "../../observe/facts.ts";
import { SimulatedMesh } from "./simulated-mesh.ts";

const UNDO = "grapevine policy rollback httproute/web --namespace default --to 1";

/** A change, then `calmSeconds` without errors, then errors at every instance. */
function broken(calmSeconds: number, change: Partial<AppliedChange> = {}) {
  const mesh = new SimulatedMesh(["a", "b"], [{ name: "web", nodes: ["a", "b"] }]);
  mesh.run(20, 10);
  mesh.policyChanges.push({
    at: mesh.nowMs,
    kind: "HTTPRoute",
    policy: "HTTPRoute default/web",
    change: "changed",
    signer: "bob",
    services: ["default/web"],
    undo: UNDO,
    undoneAt: null,
    ...change,
  });
  mesh.run(calmSeconds, 10);
  mesh.run(10, 10, () => ({ status: 500 }));
  return mesh;
}

function said(mesh: SimulatedMesh): string {
  const { findings } = mesh.answers().verdict;
  expect(findings).toHaveLength(1);
  return findings.map(({ reason, remedy }) => `${reason} ${remedy}`).join();
}

it.each([0, 58])("names a change %i s before the errors, and how to undo it", (seconds) => {
  const text = said(broken(seconds));
  expect(text).toContain("It began after bob changed HTTPRoute default/web at 08:00:20.");
  expect(text).toContain(`to undo the change: ${UNDO}`);
});

it.each<[string, number, Partial<AppliedChange>]>([
  ["more than a minute earlier", 64, {}],
  ["of another service", 0, { services: ["default/cart", "shop/*"] }],
  ["of a kind that cannot cause errors of instances", 0, { kind: "AccessPolicy" }],
  ["after the errors began", 0, { at: 1_800_000_024_000 }],
  ["that was undone before the errors began", 20, { undoneAt: 1_800_000_025_000 }],
])("does not blame a change %s", (_, seconds, change) => {
  expect(said(broken(seconds, change))).not.toContain("bob");
});

it("offers no second rollback, and looks elsewhere if errors outlast the first", () => {
  const mesh = broken(0, { undoneAt: 1_800_000_028_000 });
  expect(said(mesh)).toContain("That was undone at 08:00:28.");
  expect(said(mesh)).not.toContain("rollback");
  mesh.run(60, 10, () => ({ status: 500 }));
  expect(said(mesh)).not.toContain("bob");
});
