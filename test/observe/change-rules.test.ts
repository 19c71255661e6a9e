import { expect, it } from "vitest";
import type { AppliedChange } from "../../observe/facts.ts";
import { type Hit, SimulatedMesh } from "./simulated-mesh.ts";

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

it("says that a signer is an agent", () => {
  expect(said(broken(0, { signer: "a" }))).toContain("It began after agent a changed HTTPRoute");
});

/** A policy turns `other` away from the start; after a second change, `front` fares as `hit` says. */
function afterEarlierRefusals(
  kind: string,
  earlier: Partial<Hit>,
  hit: Partial<Hit>,
  gapSeconds = 0,
) {
  const mesh = new SimulatedMesh(["a", "b"], [{ name: "web", nodes: ["a", "b"] }]);
  const apply = (change: AppliedChange["change"], undo: string) => {
    const about = { kind, policy: `${kind} default/web`, services: ["default/web"] };
    mesh.policyChanges.push({
      ...about,
      at: mesh.nowMs,
      signer: "bob",
      change,
      undo,
      undoneAt: null,
    });
  };
  const call = (from: string, seconds: number, ending: Partial<Hit>) => {
    for (let second = 0; second < seconds; second += 1) {
      mesh.run(1, 0);
      for (let sent = 0; sent < 5; sent += 1) mesh.call(from, "web", "a", () => ending);
      mesh.answers().verdict;
    }
  };
  apply("created", "delete");
  call("default/other", 10, earlier);
  mesh.run(4 + gapSeconds, 0);
  const changedAt = mesh.nowMs;
  apply("changed", "rollback");
  call("default/front", 10, hit);
  return { changedAt, findings: mesh.answers().verdict.findings };
}

const REFUSED = { status: 403, error: "access_denied" };
const LIMITED = { status: 429, error: "rate_limited" };

it.each([
  ["refused_caller default/front default/web", "AccessPolicy", REFUSED, REFUSED, 0],
  ["limit default/web", "RateLimit", LIMITED, LIMITED, 40],
  ["service_errors default/web", "HTTPRoute", REFUSED, { status: 500 }, 0],
])("does not date %s from the refusals of another caller", (id, kind, earlier, hit, gapSeconds) => {
  const { changedAt, findings } = afterEarlierRefusals(kind, earlier, hit, gapSeconds);
  expect(findings.find((finding) => finding.id === id)).toMatchObject({
    since: changedAt,
    reason: expect.stringContaining(`bob changed ${kind}`),
    remedy: expect.stringMatching(/undo the change: rollback$/),
  });
});

it("keeps the onset of the caller that was refused first", () => {
  const { changedAt, findings } = afterEarlierRefusals("AccessPolicy", REFUSED, REFUSED);
  expect(findings.find(({ id }) => id.includes("default/other"))).toMatchObject({
    since: changedAt - 14_000,
    reason: expect.stringContaining("bob created"),
  });
});
