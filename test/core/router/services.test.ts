import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import { Services } from "../../../core/router/services.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { isRetained } from "../../support/garbage.ts";
import { instance, meshView } from "./fakes.ts";

const key = "default/web" as ServiceKey;
const services = () => new Services(createRoutingPolicies(new SeededRandom(1)));

describe("Services", () => {
  it("builds a ring once per version of the service", () => {
    const known = services();
    const view = meshView([instance("a", "n1")]);
    expect(known.find(key, view)).toBe(known.find(key, view));
    const other = { ...view, version: view.version + 1 };
    expect(known.find(key, other)).toBe(known.find(key, view));
  });

  it("uses an instance of last resort only while there is no other", () => {
    const last = { ...instance("a", "n1"), weight: 0, tags: { "grapevine.dev/last-resort": "" } };
    const drained = { ...instance("b", "n1"), weight: 0 };
    const ringOf = (...instances: (typeof drained)[]) =>
      services()
        .find(key, meshView(instances))
        ?.ring.members.map(({ id }) => id);
    expect([ringOf(last, drained), ringOf(last, instance("c", "n2"))]).toEqual([["a"], ["c"]]);
  });

  it("lets go of the views in which its instances were new", async () => {
    const known = services();
    const references = ["a", "b", "c", "d"].map((id) => {
      const view = meshView([instance(id, "n1")]);
      known.find(key, view);
      return new WeakRef(view);
    });
    expect(await isRetained(references[1] as WeakRef<object>)).toBe(false);
    expect([...known.all()]).toHaveLength(1);
  });

  it("keeps its assessment of an instance while others join and leave", () => {
    const known = services();
    const before = known.find(key, meshView([instance("a", "n1"), instance("b", "n2")]));
    const after = known.find(key, meshView([instance("a", "n1"), instance("c", "n3")]));
    expect(after?.targets[0]?.breaker).toBe(before?.targets[0]?.breaker);
    expect(after?.targets[0]?.latency).toBe(before?.targets[0]?.latency);
    expect(after?.targets[1]?.breaker).not.toBe(before?.targets[1]?.breaker);
    expect(after?.policies).toBe(before?.policies);
  });

  it("starts afresh when an instance moves to another agent or returns later", () => {
    const known = services();
    const first = known.find(key, meshView([instance("a", "n1")]))?.targets[0];
    const moved = known.find(key, meshView([instance("a", "n2")]))?.targets[0];
    expect(moved?.breaker).not.toBe(first?.breaker);
    known.find(key, meshView([]));
    expect([...known.all()]).toHaveLength(0);
    expect(known.find(key, meshView([]))).toBeUndefined();
  });

  it("starts afresh when the agent of an instance was restarted", () => {
    const known = services();
    const first = known.find(key, meshView([instance("a", "n1")]))?.targets[0];
    const restarted = meshView([instance("a", "n1", { agentEpoch: 2 })]);
    expect(known.find(key, restarted)?.targets[0]?.breaker).not.toBe(first?.breaker);
  });

  it("drops services that have left the view, even if no further request is sent to them", () => {
    const known = services();
    const shop = { service: "shop/cart" as ServiceKey };
    known.find("shop/cart" as ServiceKey, meshView([instance("x", "n1", shop)]));
    known.find(key, meshView([instance("a", "n1")]));
    expect([...known.all()].map((state) => state.view.key)).toEqual([key]);
  });

  it("excludes instances in conflict and those without weight from the ring", () => {
    const state = services().find(
      key,
      meshView([
        instance("a", "n1"),
        instance("a", "n2"),
        instance("b", "n1", { conflict: true }),
        instance("c", "n1", { weight: 0 }),
      ]),
    );
    expect(state?.ring.members).toHaveLength(1);
    expect(state?.targets).toHaveLength(4);
  });
});
