/** What the bridges find that no node's agent can. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "./lab.ts";
import { ensureMesh, findings, rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG } from "./shared-lab.ts";
import { allReady, object, pod } from "./workloads.ts";

const KIND = "ciliumnetworkpolicies.cilium.io";
const titled = (title: string) => async () =>
  (await findings(east)).find((each) => each.title === title) ?? false;

describe.skipIf(HAS_NO_LAB || !IS_LONG)("the verdict", () => {
  beforeAll(async () => {
    await ensureMesh(east);
    await east.apply([object("v1", "Namespace", "watched"), ...pod("watched/web", "n2")]);
    await east.kubectl("label", "namespace", "watched", "grapevine.dev/mesh=enabled");
    await allReady(east, "watched");
  });
  afterAll(() =>
    east.kubectl(
      "delete",
      "namespace/watched",
      `crd/${KIND}`,
      "--wait=false",
      "--ignore-not-found",
    ),
  );

  it("names policies of a network plugin that calls through the mesh evade", async () => {
    const schema = { openAPIV3Schema: { type: "object" } };
    const spec = {
      group: "cilium.io",
      scope: "Namespaced",
      names: { kind: "CiliumNetworkPolicy", plural: "ciliumnetworkpolicies" },
      versions: [{ name: "v2", served: true, storage: true, schema }],
    };
    await east.apply([
      object("apiextensions.k8s.io/v1", "CustomResourceDefinition", KIND, { spec }),
    ]);
    await until(() => east.apply([object("cilium.io/v2", "CiliumNetworkPolicy", "watched/wall")]));
    const finding = titled("CiliumNetworkPolicy does not protect the namespace watched");
    expect(await until(finding)).toMatchObject({
      level: "critical",
      reason: expect.stringContaining("wall"),
    });
    await east.kubectl(
      "annotate",
      "namespace",
      "watched",
      "grapevine.dev/plugin-policies=replaced",
    );
    await until(async () => (await finding()) === false);
  });

  it("names pods on a node without an agent", async () => {
    const onlyOn = (node: string | null) => {
      const patch = {
        spec: { template: { spec: { nodeSelector: { "kubernetes.io/hostname": node } } } },
      };
      return east.kubectl(
        "-n",
        SYSTEM,
        "patch",
        "daemonset/grapevine-agent",
        "--field-manager=helm",
        "-p",
        JSON.stringify(patch),
      );
    };
    await onlyOn("n1");
    try {
      expect(await until(titled("Pod watched/web is not captured"))).toMatchObject({
        reason: expect.stringContaining("No agent is ready"),
      });
    } finally {
      await onlyOn(null);
      await rolledOut(east);
    }
  });
});
