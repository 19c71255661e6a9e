/** What the chart and the bridges do about agents that freeze, and nodes that are drained or deleted. */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { GATEWAY_LABEL } from "../../agent/kubernetes/installation.ts";
import { until } from "./lab.ts";
import {
  agentPods,
  agentProcess,
  CHART,
  ensureMesh,
  findings,
  grapevine,
  rolledOut,
  SYSTEM,
} from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { allReady, answers, ECHO_CONTAINER, echoService, object, pod } from "./workloads.ts";

const WEB = "faults/web";
const inSystem = (...args: string[]) => east.kubectl("-n", SYSTEM, ...args);
const signal = (name: string, pid: string) => lab.run("lab", ["sh", "-c", `kill -${name} ${pid}`]);
const upgrade = (value: string) =>
  east.helm("upgrade", "grapevine", CHART, "-n", SYSTEM, "--reuse-values", "--set", value);

async function ofAgent(node: string, path: string): Promise<string> {
  return inSystem("get", ...(await agentPods(east, node)), `-o=jsonpath={${path}}`);
}

/** As an operator would, but only for the pods of one component. */
function drain(node: string, component: string): Promise<string> {
  const selector = `--pod-selector=app.kubernetes.io/component=${component}`;
  const flags = ["--ignore-daemonsets", "--delete-emptydir-data", "--timeout=15s"];
  return east.kubectl("drain", node, selector, ...flags);
}

async function expectOneDrainOnly(component: string): Promise<void> {
  const budget = `pdb/grapevine-${component}`;
  const allowsOne = () => inSystem("wait", budget, "--for=jsonpath={.status.disruptionsAllowed}=1");
  await until(allowsOne, 90_000);
  try {
    await drain("n1", component);
    await expect(drain("n2", component)).rejects.toThrow("disruption budget");
  } finally {
    await east.kubectl("uncordon", "n1", "n2");
  }
  await until(allowsOne);
}

describe.skipIf(HAS_NO_LAB || !IS_LONG)("a cluster", () => {
  beforeAll(() => ensureMesh(east));

  it("keeps a bridge through drains", () => expectOneDrainOnly("bridge"));

  it("keeps a gateway node through drains", async () => {
    await east.kubectl("label", "node", "n1", "n2", `${GATEWAY_LABEL}=true`);
    onTestFinished(async () => {
      await upgrade("gateways.minAvailable=0");
      await east.kubectl("label", "node", "n1", "n2", `${GATEWAY_LABEL}-`);
    });
    await upgrade("gateways.minAvailable=1");
    await expectOneDrainOnly("gateway");
  });

  describe("with calls", () => {
    const restarts = async () => Number(await ofAgent("n1", "..restartCount"));

    beforeAll(async () => {
      const labels = { "grapevine.dev/mesh": "enabled" };
      await east.apply([
        object("v1", "Namespace", "faults", { metadata: { name: "faults", labels } }),
        echoService("faults/reviews", "reviews"),
        ...pod("faults/reviews", "n2", { container: ECHO_CONTAINER }),
        ...pod(WEB, "n1"),
      ]);
      await allReady(east, "faults");
      await answers(east, WEB, "reviews", /sa\/web$/);
    });
    afterAll(() => east.kubectl("delete", "namespace", "faults", "--wait=false"));

    it("leaves an agent alone that gets a twentieth of the time", async () => {
      const before = await restarts();
      const [name] = await agentPods(east, "n1");
      const failedProbes = async () => {
        const events = await inSystem("events", `--for=${name}`, "-o=json");
        return events.match(/Liveness probe failed/g)?.length ?? 0;
      };
      const failedBefore = await failedProbes();
      const agent = await agentProcess(east, "n1");
      for (let round = 0; round < 5; round += 1) {
        await signal("STOP", agent);
        await delay(9_500);
        await signal("CONT", agent);
        await delay(500);
      }
      expect(await restarts()).toBe(before);
      expect(await failedProbes()).toBe(failedBefore);
      expect(await agentProcess(east, "n1")).toBe(agent);
    });

    it.each(["agent", "parent"])("restarts a frozen %s", async (which) => {
      const before = await restarts();
      const agent = await agentProcess(east, "n1");
      const parent = (await lab.run("lab", ["ps", "-o", "ppid=", "-p", agent])).trim();
      const frozenAtMs = performance.now();
      await signal("STOP", which === "agent" ? agent : parent);
      await until(
        async () => (await ofAgent("n1", ".status.containerStatuses[0].ready")) === "false",
        80_000,
      );
      await until(async () => (await restarts()) > before, 90_000);
      await answers(east, WEB, "reviews", /sa\/web$/);
      const seconds = Math.round((performance.now() - frozenAtMs) / 1_000);
      process.stdout.write(`calls work again ${seconds} s after the ${which} froze\n`);
      await rolledOut(east);
    });
  });

  it("forgets the agent of a deleted node, but not one that is only dead", async () => {
    const members = () => grapevine(east, "n1", "members");
    const { metadata, spec } = await east.get<{ metadata: { labels: object }; spec: object }>(
      "node/n2",
    );
    const agent = await agentProcess(east, "n2");
    const kubelet = (await lab.run("lab", ["pgrep", "-P", lab.pidOf("n2-kubelet")])).trim();
    // The kubelet would restart the agent, or let it leave.
    await signal("STOP", `${kubelet} ${agent}`);
    try {
      await until(async () => /k8s-n2-[ab] +dead/.test(await members()));
      await delay(15_000);
      expect(await members()).toMatch(/k8s-n2-[ab] +dead/);
      await east.kubectl("delete", "node/n2");
      await until(async () => expect(await members()).not.toContain("k8s-n2-"), 60_000);
      expect(JSON.stringify(await findings(east))).not.toContain("k8s-n2-");
    } finally {
      const node = { metadata: { name: "n2", labels: metadata.labels }, spec };
      await east.apply([object("v1", "Node", "n2", node)]);
      await signal("CONT", `${kubelet} ${agent}`);
    }
    // Until its kubelet has reported, the new object has no room for pods.
    await east.kubectl("wait", "node/n2", "--for=condition=Ready", "--timeout=120s");
    await until(async () => /k8s-n2-[ab] +alive/.test(await members()));
    await rolledOut(east);
  });
});
