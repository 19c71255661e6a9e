/** How fast an agent's change of an AccessPolicy takes effect on all others. */
import { expect, it } from "vitest";
import { issueCertificate } from "../../core/trust/certificate.ts";
import type { ServiceKey, WallMillis } from "../../core/types.ts";
import { withoutAmbient } from "../../lab/ambient.ts";
import { createKeyRing } from "../../lab/keys.ts";
import {
  acceptPolicy,
  nextVersion,
  type PolicyStatement,
  readPolicy,
  signPolicy,
} from "../../membership/policies/statement.ts";
import { keyOfObject } from "../../policies/kinds.ts";
import { WALL_START } from "../../sim/engine/local-clock.ts";
import type { Fleet } from "../../sim/node/fleet.ts";
import { drawPlan } from "../../sim/plans/profiles.ts";
import { Simulation } from "../../sim/simulation.ts";

const SERVICE = "default/orders" as ServiceKey;
const DAY_MS = 86_400_000;
const STEP_MS = 10;

/** Signed by an operator whom the mesh's authority has certified. */
function policyOf({ signatures, plan, world }: Fleet): PolicyStatement {
  const object = {
    apiVersion: "grapevine.dev/v1",
    kind: "AccessPolicy",
    metadata: { name: "orders", namespace: "default" },
    spec: { allow: [{ from: ["default/web"] }] },
  };
  const operator = signatures.signer("operator", () => {});
  const content = {
    trustDomain: "sim",
    peer: operator.id,
    name: "operator",
    zone: "",
    region: "",
    services: [],
    policies: ["*/*"],
    notBefore: WALL_START - DAY_MS,
    notAfter: WALL_START + DAY_MS,
    serial: "aa",
  };
  const authority = signatures.signer(`${plan.seed} authority`, () => {});
  const certificate = issueCertificate(content, authority);
  const now = (WALL_START + world.now / 1_000) as WallMillis;
  const draft = nextVersion([], keyOfObject(object, "default"), object, now);
  if (draft === undefined) throw new Error("a first version replaces nothing");
  const signed = signPolicy(draft, certificate, operator);
  const statement = readPolicy(acceptPolicy(signed, now, certificate, operator));
  if (typeof statement === "string") throw new Error(statement);
  return statement;
}

it("a policy is in force on 100 agents within a second", () => {
  const drawn = drawPlan({ profile: "calm", seed: 8, nodes: 100, minutes: 0.5 });
  const plan = { ...drawn, isFormed: true, joinMs: 5_000, events: [] };
  const afterMs = withoutAmbient(() => {
    const simulation = new Simulation(plan, { ring: createKeyRing() });
    const { fleet } = simulation;
    while (simulation.virtualMs < 10_000) simulation.advance(1_000);
    const nodes = fleet.hosts.flatMap(({ agent }) => agent?.node ?? []);
    expect(nodes).toHaveLength(100);
    const statement = policyOf(fleet);
    nodes[0]?.control.withPolicies((replica, now, out) => replica.accept([statement], now, out));
    const appliedAt = simulation.virtualMs;
    while (!nodes.every(({ access }) => access.selects(SERVICE))) {
      simulation.advance(STEP_MS);
      if (simulation.virtualMs - appliedAt > 10_000) break;
    }
    return simulation.virtualMs - appliedAt;
  });
  expect(afterMs).toBeLessThan(1_000);
});
