import { expect, it } from "vitest";
import type { Concern } from "../../observe/report.ts";
import { SimulatedMesh } from "./simulated-mesh.ts";

function uncaptured(pod: string): Concern {
  return {
    rule: "uncaptured",
    subject: pod,
    title: `Pod ${pod} is not captured`,
    reason: "It uses the network of its node.",
    remedy: "Remove hostNetwork",
    isCritical: false,
    sinceMs: 1,
  };
}

function findingsWith(concerns: Readonly<Record<string, readonly Concern[]>>) {
  const mesh = new SimulatedMesh(["a", "b"], [{ name: "web", nodes: ["a", "b"] }]);
  mesh.run(10, 1);
  for (const [name, own] of Object.entries(concerns)) mesh.change(name, { concerns: own });
  return mesh.answers().verdict.findings;
}

it("reports a pod once, though both agents of its node name it", () => {
  const concerns = [uncaptured("shop/web")];
  expect(findingsWith({ a: concerns, b: concerns })).toMatchObject([
    { rule: "uncaptured", level: "warning", title: "Pod shop/web is not captured" },
  ]);
});

it("combines many pods, and names them", () => {
  const concerns = ["p", "q", "r", "s"].map((name) => uncaptured(`shop/${name}`));
  expect(findingsWith({ b: concerns })).toMatchObject([
    {
      title: "4 pods or containers are not captured",
      reason: expect.stringMatching(
        /shop\/p, shop\/q, shop\/r and shop\/s\. .*network of its node/,
      ),
    },
  ]);
});
