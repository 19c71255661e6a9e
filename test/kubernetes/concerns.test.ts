/** What the bridges find that no node's agent can. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "./lab.ts";
import { agentPods, ensureMesh, findings, grapevine, rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG } from "./shared-lab.ts";
import { allReady, answers, curl, ECHO_CONTAINER, echoService, object, pod } from "./workloads.ts";

const KIND = "ciliumnetworkpolicies.cilium.io";
const titled = (title: string) => async () =>
  (await findings(east)).find((each) => each.title === title) ?? false;

describe.skipIf(HAS_NO_LAB || !IS_LONG)("the verdict", () => {
  beforeAll(async () => {
    await ensureMesh(east);
    await east.apply([object("v1", "Namespace", "watched"), ...pod("watched/web", "n2")]);
    await east.kubectl("label", "namespace", "watched", "grapevine.dev/mesh=enabled");
    await allReady(east, "watched");
    await until(async () => (await grapevine(east, "n2", "capture list")).includes("watched/web"));
  });
  afterAll(() =>
    east.kubectl(
      "delete",
      "namespace/watched",
      "namespace/walled",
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

  it("names a namespace that such a policy keeps out, until it consents", async () => {
    const allow = [{ from: ["walled/web"] }];
    await east.apply([
      object("v1", "Namespace", "walled"),
      object("cilium.io/v2", "CiliumNetworkPolicy", "walled/wall"),
      object("grapevine.dev/v1", "AccessPolicy", "walled/all", { spec: { allow } }),
      echoService("walled/reviews", "reviews"),
      ...pod("walled/reviews", "n2", { container: ECHO_CONTAINER }),
      ...pod("walled/web", "n1"),
    ]);
    await east.kubectl("label", "namespace", "walled", "grapevine.dev/mesh=enabled");
    await allReady(east, "walled");
    const finding = titled("The namespace walled is kept out of the mesh");
    await until(finding);
    expect(await curl(east, "walled/web", "reviews")).toBe("reviews plaintext");
    expect(await grapevine(east, "n1", "capture list")).not.toContain("walled/");
    const status = () => east.kubectl("-n", "walled", "get", "accesspolicy/all", "-o", "yaml");
    await until(async () => (await status()).includes("plugin-policies=replaced"));
    await east.kubectl("label", "namespace", "walled", "grapevine.dev/plugin-policies=replaced");
    await answers(east, "walled/web", "reviews", /sa\/web$/);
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
    await east.apply([object("grapevine.dev/v1", "AccessPolicy", "watched/all", { spec: {} })]);
    const status = () =>
      east.kubectl("-n", "watched", "get", "accesspolicy/all", "-o=jsonpath={.status.conditions}");
    await onlyOn("n1");
    try {
      await until(async () => expect(await status()).toMatch(/pods on n2.*NoAgent.*Effective/));
      expect(await east.kubectl("-n", "watched", "get", "accesspolicies")).toMatch(/NoAgent$/m);
      expect(await until(titled("Pod watched/web is not captured"))).toMatchObject({
        reason: expect.stringContaining("No agent is ready"),
      });
    } finally {
      const leaving = await agentPods(east, "n1");
      await onlyOn(null);
      // If two pods become ready within minReadySeconds, Kubernetes waits for an event before it ends a predecessor.
      await until(async () => {
        const annotation = `test/nudge=${Date.now()}`;
        await east.kubectl(
          "-n",
          SYSTEM,
          "annotate",
          "--overwrite",
          "ds/grapevine-agent",
          annotation,
        );
        return (await agentPods(east, "n1")).every((name) => !leaving.includes(name));
      });
      await rolledOut(east);
    }
    await until(async () => expect(await status()).not.toContain("NoAgent"));
  });
});
