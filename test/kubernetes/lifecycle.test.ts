/** No call fails while the mesh or the cluster changes. The service has one replica and is guarded, and clients never retry. */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
} from "vitest";
import { MANIFEST_FILE } from "../../packaging/kubernetes/manifest.ts";
import { TOOLS_IMAGE } from "./images.ts";
import { AGENT_IMAGE, type Host, until } from "./lab.ts";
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
import {
  allReady,
  answers,
  curl,
  ECHO_CONTAINER,
  echoService,
  object,
  pod,
  startCalls,
} from "./workloads.ts";

const WEB = "life/web";
const CALLS = IS_LONG ? 10_000 : 100;
const OUTAGE_MS = Number(process.env["GRAPEVINE_TEST_OUTAGE_S"] ?? (IS_LONG ? 600 : 0)) * 1_000;

async function duringCalls(
  title: string,
  change: () => Promise<unknown>,
  pauseMs = IS_LONG ? 5 : 50,
) {
  const finish = await startCalls(east, WEB, "http://reviews", pauseMs);
  await change();
  const tally = await finish(CALLS);
  const { failures, calls, slowestMs } = tally;
  process.stdout.write(
    `${title}: ${failures.length} of ${calls} calls failed; the slowest took ${slowestMs} ms\n`,
  );
  return { failures: failures.slice(0, 20), plaintext: tally.plaintext };
}

/** Runs a script in the network namespace of each pod of a node, which works without the API server. */
function inPodsOf(node: Host, script: string): Promise<string> {
  const each = `for ns in /run/netns/*; do nsenter --net="$ns" sh -c "$0"; done; true`;
  return lab.run(node, ["sh", "-c", each, script]);
}

async function whenGuarded(): Promise<void> {
  await answers(east, WEB, "reviews", /sa\/web$/);
  await until(async () => {
    const address = await east.kubectl(
      "-n",
      "life",
      "get",
      "pods",
      "-l",
      "app=reviews",
      "-o=jsonpath={..podIP}",
    );
    return (await lab.run("n2", ["nft", "list", "table", "inet", "grapevine_guard"])).includes(
      `${address} . 9080`,
    );
  });
}

async function expectNoRules(): Promise<void> {
  expect(await curl(east, WEB, "reviews")).toMatch(/plaintext$/);
  for (const node of east.nodes) {
    expect(await inPodsOf(node, "nft list tables")).toBe("");
    expect(await lab.run(node, ["nft", "list", "tables"])).not.toContain("grapevine");
  }
}

const policyStatus = () => east.kubectl("-n", "life", "get", "accesspolicy/all", "--no-headers");
const statusBecomes = (pattern: RegExp) =>
  until(async () => expect(await policyStatus()).toMatch(pattern));
/** The last column, with a warning, is empty. */
const ENFORCED = /^all +True +Accepted +\S+\s*$/;
const uninstall = (...flags: string[]) =>
  east.helm("uninstall", "grapevine", "-n", SYSTEM, "--wait", ...flags);

describe.skipIf(HAS_NO_LAB)("calls go on", { timeout: 1_200_000 }, () => {
  const NONE = { failures: [], plaintext: 0 };

  beforeAll(async () => {
    await ensureMesh(east);
    const labels = { app: "reviews" };
    const containers = [{ name: "main", image: TOOLS_IMAGE, ...ECHO_CONTAINER }];
    const template = { metadata: { labels }, spec: { nodeName: "n2", containers } };
    await east.apply([
      object("v1", "Namespace", "life", {
        metadata: { name: "life", labels: { "grapevine.dev/mesh": "enabled" } },
      }),
      echoService("life/reviews", "reviews"),
      object("apps/v1", "Deployment", "life/reviews", {
        spec: { selector: { matchLabels: labels }, template },
      }),
      object("grapevine.dev/v1", "AccessPolicy", "life/all", {
        spec: { allow: [{ from: [WEB] }] },
      }),
      ...pod(WEB, "n1"),
    ]);
    await allReady(east, "life");
    await whenGuarded();
  });
  afterAll(() => east.kubectl("delete", "namespace", "life", "--wait=false"));

  it("through a rolling update of the service", async () => {
    const update = async () => {
      const old = (
        await east.kubectl("-n", "life", "get", "pods", "-l", "app=reviews", "-o", "name")
      ).trim();
      await east.kubectl("-n", "life", "rollout", "restart", "deployment/reviews");
      await east.kubectl("-n", "life", "wait", "--for=delete", old, "--timeout=300s");
    };
    expect(await duringCalls("rolling update", update)).toEqual(NONE);
  });

  it("through an upgrade of all agents and bridges", async () => {
    const before = await agentPods(east);
    const upgrade = async () => {
      const change = ["--reuse-values", "--set", `env.RELEASE=r${Date.now()}`];
      await east.helm("upgrade", "grapevine", CHART, "-n", SYSTEM, ...change);
      await rolledOut(east);
    };
    expect(await duringCalls("upgrade", upgrade)).toEqual(NONE);
    expect((await agentPods(east)).filter((name) => before.includes(name))).toEqual([]);
    await until(() => lab.run("n1", ["curl", "-fsS", "127.0.0.1:15000/metrics"]));
  });

  it("because the chart refuses changes that could never roll out", async () => {
    const render = (...args: string[]) =>
      east.helm(
        "upgrade",
        "grapevine",
        CHART,
        "-n",
        SYSTEM,
        "--reuse-values",
        "--dry-run=server",
        ...args,
      );
    for (const name of ["mesh", "trustDomain"]) {
      await expect(render("--set", `${name}=other`)).rejects.toThrow("cannot change");
    }
    const onOneNode = await render("--set", "bridge.nodeSelector.kubernetes\\.io/hostname=n1");
    expect(onOneNode).toMatch(/replicas: 1\n.*room for only 1 of 2 bridges/s);
  });

  it("and stay guarded if another tool creates Helm's hook", async () => {
    const before = await agentPods(east);
    await east.apply(await east.helm("get", "hooks", "grapevine", "-n", SYSTEM));
    const job = ["-n", SYSTEM, "job/grapevine-uninstall"];
    await east.kubectl("wait", "--for=condition=Complete", "--timeout=200s", ...job);
    expect(await agentPods(east)).toEqual(before);
    expect(await east.kubectl("logs", ...job)).toContain("the agents stay");
    await statusBecomes(ENFORCED);
  });

  it("through `helm uninstall`, which leaves no rules behind", async () => {
    await rolledOut(east);
    expect((await duringCalls("uninstall", uninstall)).failures).toEqual([]);
    await expectNoRules();
    expect(await policyStatus()).toMatch(/^all +False +NoAgent/);
  });

  it.runIf(IS_LONG)("through `helm template | kubectl apply`, twice", async () => {
    if ((await east.helm("list", "-n", SYSTEM, "--short")) !== "") await uninstall();
    const render = (...args: string[]) =>
      east.helm("template", "grapevine", CHART, "-n", SYSTEM, "--set=image.tag=test", ...args);
    const input = await render();
    onTestFinished(async () => {
      await lab.run("lab", ["kubectl", "delete", "-f", "-"], { input });
      await until(async () => (await east.kubectl("-n", SYSTEM, "get", "pods")) === "");
    });
    await east.apply(input);
    await rolledOut(east);
    await whenGuarded();
    const again = async () => {
      await east.apply(await render("--set=image.pullPolicy=Never"));
      await rolledOut(east);
    };
    expect(await duringCalls("second apply", again)).toEqual(NONE);
    await statusBecomes(ENFORCED);
    // What the hook did when it was applied, and the remedy.
    await east.kubectl("-n", SYSTEM, "delete", "daemonset/grapevine-agent", "--cascade=foreground");
    await statusBecomes(/^all +False +NoAgent/);
    await east.apply(input);
    await whenGuarded();
    await statusBecomes(ENFORCED);
  });

  it.runIf(IS_LONG)("through an uninstall by a tool that runs no hook", async () => {
    await ensureMesh(east);
    await whenGuarded();
    const change = async () => {
      await uninstall("--no-hooks");
      await until(async () => (await agentPods(east)).length === 0);
    };
    expect((await duringCalls("no hook", change)).failures).toEqual([]);
    await expectNoRules();
  });

  describe.runIf(IS_LONG)("with the plain manifest", () => {
    const manifest = readFileSync(MANIFEST_FILE, "utf8").replaceAll(
      /image: ".*"/g,
      `image: ${AGENT_IMAGE}`,
    );
    const remove = () =>
      lab.run("lab", ["kubectl", "delete", "--ignore-not-found", "-f", "-"], { input: manifest });

    beforeEach(async () => {
      if ((await east.helm("list", "-n", SYSTEM, "--short")) !== "") await uninstall();
      await east.kubectl("apply", "-f", `${CHART}/crds`);
      await east.apply(manifest);
      await rolledOut(east);
      // The nodes may hold certificates of an earlier installation, whose root went with its namespace.
      await until(async () => /bridge-0 +alive/.test(await grapevine(east, "n1", "members")));
      await whenGuarded();
    });
    afterEach(remove);

    it("through an upgrade that changes the agents' user, and `kubectl delete`", async () => {
      const upgrade = async (user: string) => {
        await east.apply(manifest.replaceAll("47946", user));
        await rolledOut(east);
        const restarts = await east.kubectl(
          "-n",
          SYSTEM,
          "get",
          "pods",
          "-o=jsonpath={..restartCount}",
        );
        expect(restarts).toMatch(/^[0 ]+$/);
      };
      const thereAndBack = () => upgrade("47947").then(() => upgrade("47946"));
      expect(await duringCalls("another user", thereAndBack)).toEqual(NONE);
      expect((await duringCalls("kubectl delete", remove)).failures).toEqual([]);
      await expectNoRules();
    });

    it("through the deletion of the mesh's namespace", async () => {
      const change = () => east.kubectl("delete", "namespace", SYSTEM);
      expect((await duringCalls("namespace deleted", change)).failures).toEqual([]);
      await expectNoRules();
    });
  });

  it("without the API server, also after a crash of the caller's agent", async () => {
    await ensureMesh(east);
    await answers(east, WEB, "reviews", /sa\/web$/);
    await statusBecomes(ENFORCED);
    const address = await east.kubectl(
      "-n",
      "life",
      "get",
      "service/reviews",
      "-o=jsonpath={.spec.clusterIP}",
    );
    const own = await east.kubectl("-n", "life", "get", "pod/web", "-o=jsonpath={.status.podIP}");
    await east.stopApiServer();
    try {
      const crashed = await agentProcess(east, "n1");
      expect(crashed).toMatch(/^\d+$/);
      // To the next agent, this looks like a reboot.
      const input = JSON.stringify({ version: 1, content: "another" });
      await lab.run("n1", ["sh", "-c", "cat >/var/lib/grapevine-node/boot.json"], { input });
      await lab.run("lab", ["sh", "-c", `kill -KILL ${crashed}`]);
      await until(async () => !(await agentProcess(east, "n1")).split("\n").includes(crashed));
      expect(
        await inPodsOf("n1", `ip address | grep -qF " ${own}/" && curl -sS -m 120 ${address} 2>&1`),
      ).toMatch(/life\/sa\/web/);
    } finally {
      await east.startApiServer();
    }
    await until(() => curl(east, WEB, "reviews"));
    const titles = async () => (await findings(east)).map(({ title }) => title);
    await until(async () =>
      (await titles()).includes("Pods started before the agent when n1 rebooted"),
    );
    // The finding would outlast this file, and the guide promises a healthy mesh.
    await east.kubectl("-n", SYSTEM, "delete", ...(await agentPods(east, "n1")));
    await rolledOut(east);
  });

  it.runIf(OUTAGE_MS > 0)(
    "through a long outage of the API server, and `helm uninstall` right after it",
    async () => {
      await ensureMesh(east);
      await whenGuarded();
      let plaintext: number | undefined;
      const outage = async () => {
        await east.stopApiServer();
        await delay(OUTAGE_MS);
        await east.startApiServer();
        plaintext = JSON.parse(await until(() => east.exec(WEB, "cat /tmp/tally"))).plaintext;
        await uninstall();
      };
      const { failures } = await duringCalls("outage", outage, Math.floor(OUTAGE_MS / 10_000));
      expect({ failures, plaintext }).toEqual(NONE);
      await expectNoRules();
    },
  );
});
