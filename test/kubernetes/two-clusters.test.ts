/** Two clusters with the same pod and Service ranges, in one mesh. West's root is offline: it is east's. */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Pod } from "../../agent/kubernetes/objects.ts";
import { AGENT_IMAGE, type Cluster, Lab, until } from "./lab.ts";
import { CHART, ensureMesh, rolledOut, SYSTEM } from "./mesh.ts";
import { followGuide } from "./routes-guide.ts";
import { HAS_NO_LAB, IS_LONG, lab as shared } from "./shared-lab.ts";
import {
  allReady,
  answers,
  ECHO_CONTAINER,
  echoService,
  object,
  pod,
  startCalls,
} from "./workloads.ts";

const WEB = "both/web";
const lab = new Lab(`${shared.folder}-two`);
const [east, west] = [lab.cluster("east"), lab.cluster("west")];
const policyFor = (caller: string) =>
  object("grapevine.dev/v1", "AccessPolicy", "both/reviews", {
    spec: { allow: [{ from: [caller] }] },
  });

function policyIs(cluster: Cluster, pattern: RegExp): Promise<void> {
  const read = () => cluster.kubectl("-n", "both", "get", "accesspolicy/reviews", "-o", "wide");
  return until(async () => expect(await read()).toMatch(pattern));
}

describe.runIf(!HAS_NO_LAB && IS_LONG)("two clusters", () => {
  beforeAll(async () => {
    await lab.up(["east", "west"]);
    await lab.loadAgent();
    await ensureMesh(east, "clusterName=east");
    const [repository, tag] = AGENT_IMAGE.split(":");
    const variables = { CLUSTER: "west", CHART: resolve(CHART), VALUES: lab.file("values.json") };
    writeFileSync(variables.VALUES, JSON.stringify({ image: { repository, tag } }));
    await followGuide(east, "Use the cluster's root");
    await followGuide(west, "Two clusters", variables);
    await followGuide(west, "Keep the root offline", variables);
    await rolledOut(west);
    const metadata = { name: "both", labels: { "grapevine.dev/mesh": "enabled" } };
    for (const cluster of [east, west]) {
      const [first = "", second = ""] = cluster.nodes;
      await cluster.apply([
        object("v1", "Namespace", "both", { metadata }),
        echoService("both/reviews", "reviews"),
        ...pod(`both/${cluster.name}`, second, { app: "reviews", container: ECHO_CONTAINER }),
        ...pod(WEB, first),
      ]);
    }
    for (const cluster of [east, west]) await allReady(cluster, "both");
  }, 900_000);
  afterAll(() => lab.down());

  it("share a service whose pods have addresses of the same range", async () => {
    const ranges = [east, west].map(async (cluster) => {
      const { status } = await cluster.get<Pod>("-n", "both", "pod", cluster.name);
      return status?.podIP?.replace(/\d+$/, "");
    });
    expect(await Promise.all(ranges)).toEqual(["10.244.2.", "10.244.2."]);
    await answers(east, WEB, "reviews", /^west .*sa\/web$/);
    await answers(west, WEB, "reviews", /^east .*sa\/web$/);
  });

  it("keep an object with the first that applies it, until that one deletes it", async () => {
    await east.apply([policyFor(WEB)]);
    await policyIs(east, /True/);
    await west.apply([policyFor(WEB)]);
    await policyIs(west, /True/);
    await west.apply([policyFor("both/other")]);
    await policyIs(west, /False +Conflicted .* the cluster east has applied it first/);
    await answers(west, WEB, "reviews", /sa\/web$/);
    await east.kubectl("-n", "both", "delete", "accesspolicy/reviews");
    await policyIs(west, /True/);
    await answers(east, WEB, "-i reviews", /^HTTP\/1.1 403/);
    await west.apply([policyFor(WEB)]);
    await answers(east, WEB, "reviews", /sa\/web$/);
  });

  it("renew a bridge from the offline root without a restart", async () => {
    const stored = () => west.kubectl("-n", SYSTEM, "logs", "grapevine-bridge-0", "--tail=-1");
    expect(await stored()).not.toContain("a new certificate as an issuer");
    await followGuide(west, "Keep the root offline", { CLUSTER: "west" });
    await until(async () => expect(await stored()).toContain("a new certificate as an issuer"));
  });

  it("fail over without a failed call", async () => {
    const finish = await startCalls(east, WEB, "http://reviews", 10);
    await east.kubectl("-n", "both", "delete", "pod/east");
    const { calls, failures, plaintext } = await finish(1_000);
    process.stdout.write(`failover: ${failures.length} of ${calls} calls failed\n`);
    expect({ failures, plaintext }).toEqual({ failures: [], plaintext: 0 });
    await answers(east, WEB, "reviews", /^west /);
  });
});
