import fc from "fast-check";
import { expect, it } from "vitest";
import { ClusterTargets } from "../../../../agent/kubernetes/node/targets.ts";
import type { Service } from "../../../../agent/kubernetes/objects.ts";
import { haveSameItems } from "../../../../core/collections/reuse.ts";
import type { MeshView } from "../../../../core/view.ts";
import { CLUSTER_TAG } from "../../../../policies/network/contract.ts";

const NAMES = ["a", "b", "c"];
const SPECS: readonly Service["spec"][] = [
  { ports: [{ port: 80 }] },
  { ports: [{ port: 80 }], selector: { app: "web" } },
  { ports: [{ port: 80, name: "http" }, { port: 81 }] },
  { ports: [{ port: 80 }], sessionAffinity: "ClientIP" },
];
const OFFERS = [
  undefined,
  { instances: [{ ports: [80], protocol: "http", tags: {} }] },
  { instances: [{ ports: [80, 81], protocol: "tcp", tags: { [CLUSTER_TAG]: "east" } }] },
];
const ROUTED = [new Set<string>(), new Set(["shop/a"]), new Set(["shop/b", "shop/c"])];

function versionsOf(name: string, at: number) {
  const metadata = { name, namespace: "shop" };
  const clusterIPs = [`10.96.0.${at}`, `fd00::${at}`];
  return fc.constantFrom(
    undefined,
    ...SPECS.map((spec): Service => ({ metadata, spec: { ...spec, clusterIPs } })),
  );
}

it("captures after any changes what a successor would, given what was adopted", () => {
  const step = fc.record({
    services: fc.tuple(...NAMES.map(versionsOf)),
    offers: fc.tuple(...NAMES.map(() => fc.constantFrom(...OFFERS))),
    routed: fc.constantFrom(...ROUTED),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const running = new ClusterTargets({});
      for (const { services, offers, routed } of steps) {
        const present = services.filter((each) => each !== undefined);
        const offered = new Map(NAMES.map((name, at) => [`shop/${name}`, offers[at]]));
        const view = { services: offered } as unknown as MeshView;
        const successor = new ClusterTargets(structuredClone(running.adopted));
        const targets = running.update(present, view, { routed });
        expect(targets).toEqual(successor.update(present, view, { routed }));
        const { adopted } = running;
        if (targets.length > 0) expect(adopted).toEqual(successor.adopted);
        const again = running.update(present, view, { routed: new Set(routed) });
        expect(haveSameItems(again, targets)).toBe(true);
        expect(running.adopted).toBe(adopted);
      }
    }),
    { seed: 1, numRuns: 300 },
  );
});
