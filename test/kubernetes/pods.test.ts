/** What becomes of ordinary pods when their namespace is labelled. The tests build on each other. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Pod, Service } from "../../agent/kubernetes/objects.ts";
import { ADDRESSES, until } from "./lab.ts";
import { ensureMesh, findings, grapevine } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { allReady, answers, curl, ECHO_CONTAINER, echoService, object, pod } from "./workloads.ts";

const WEB = "pods/web";
const BATCH = "pods/batch";
const OUTSIDER = "outside/outsider";
const AS_WEB = /^reviews spiffe:\/\/cluster\.local\/ns\/pods\/sa\/web$/;
const UNREACHABLE = /^curl: \((?:7|28)\)/;
const NODE_PORT = 30_080;
const inPods = (...args: string[]) => east.kubectl("-n", "pods", ...args);
const addressOf = async (name: string) =>
  (await east.get<Pod>("-n", "pods", "pod", name)).status?.podIP ?? "";
const repeated = (from: string, to: string) =>
  east.exec(
    from,
    `(echo hello; until [ -s /tmp/back ]; do sleep 0.1; done) | nc ${to} 7000 >/tmp/back; cat /tmp/back; rm /tmp/back`,
  );

describe.skipIf(HAS_NO_LAB)("pods", () => {
  beforeAll(async () => {
    const ports = [
      { name: "http", port: 80, targetPort: "web", nodePort: NODE_PORT },
      { name: "bytes", port: 7000 },
    ];
    await east.apply([
      object("v1", "Namespace", "pods"),
      object("v1", "Namespace", "outside"),
      echoService("pods/reviews", "reviews", {
        type: "NodePort",
        ports,
        ipFamilyPolicy: "RequireDualStack",
      }),
      echoService("pods/reviews-v1", "reviews"),
      echoService("pods/db", "db", { clusterIP: "None" }),
      ...pod("pods/reviews", "n2", { container: ECHO_CONTAINER }),
      ...["n1", "n2"].flatMap((node, at) => {
        const spec = { hostname: `db-${at}`, subdomain: "db" };
        return pod(`pods/db-${at}`, node, { app: "db", container: ECHO_CONTAINER, spec });
      }),
      ...pod(WEB, "n1"),
      ...pod(BATCH, "n1"),
      ...pod(OUTSIDER, "n2"),
    ]);
    await ensureMesh(east);
    await allReady(east, "pods");
    await allReady(east, "outside");
  });
  afterAll(() => east.kubectl("delete", "namespace", "pods", "outside", "--wait=false"));

  it("join the mesh without a restart, and keep their connections", async () => {
    await answers(east, WEB, "reviews", /^reviews plaintext$/);
    const talk = "echo early; until [ -e /tmp/late ]; do sleep 0.2; done; echo late; sleep 600";
    await east.exec(WEB, `((${talk}) | nc reviews 7000) >/tmp/heard 2>&1 &`);
    await until(() => east.exec(WEB, "grep early /tmp/heard"));
    await east.kubectl("label", "namespace", "pods", "grapevine.dev/mesh=enabled");
    await answers(east, WEB, "reviews", AS_WEB);
    await until(() => east.exec(WEB, "touch /tmp/late; grep late /tmp/heard"));
  });

  it("call as their ServiceAccount, by every name, in both families and over TCP", async () => {
    const { spec } = await east.get<Service>("-n", "pods", "service", "reviews");
    const [v4, v6] = spec.clusterIPs ?? [];
    for (const url of ["reviews.pods", "reviews.pods.svc.cluster.local", `${v4}`, `[${v6}]`]) {
      expect(await curl(east, WEB, url)).toMatch(AS_WEB);
    }
    await answers(east, BATCH, "reviews", /sa\/batch$/);
    expect(await repeated(WEB, "reviews")).toBe("hello\n");
  });

  it("stay open to callers outside the mesh", async () => {
    expect(await curl(east, OUTSIDER, "reviews.pods")).toBe("reviews plaintext");
    const url = `${ADDRESSES.n2}:${NODE_PORT}`;
    expect(await lab.run("h1", ["curl", "-sS", url])).toBe("reviews plaintext");
  });

  it("reach the very pod of a headless Service that they dial", async () => {
    for (const name of ["db-0", "db-1"]) {
      await answers(east, WEB, `${name}.db:9080`, /sa\/web$/);
      const urls = Array.from({ length: 10 }, () => `${name}.db:9080`).join(" ");
      const names = (await curl(east, WEB, `-w '\\n' ${urls}`)).match(/^\S+(?= spiffe)/gm);
      expect(names).toEqual(Array.from({ length: 10 }, () => name));
    }
    expect(await repeated(WEB, "db-1.db")).toBe("hello\n");
  });

  it("have their very first call captured", { timeout: 1_800_000 }, async () => {
    const [rounds, atOnce] = IS_LONG ? [40, 5] : [1, 3];
    const container = { command: ["curl", "-sS", "-m", "120", "reviews"] };
    const heard: string[] = [];
    for (let round = 0; round < rounds; round++) {
      const names = Array.from({ length: atOnce }, (_, at) => `job-${round}-${at}`);
      // In every other round, the node's certificate lacks the account at first.
      const more = { account: `job-${round >> 1}`, container, spec: { restartPolicy: "Never" } };
      await east.apply(names.flatMap((name) => pod(`pods/${name}`, "n1", more)));
      const pods = names.map((name) => `pod/${name}`);
      const ended = "--for=jsonpath={.status.containerStatuses[0].state.terminated}";
      await inPods("wait", ended, ...pods, "--timeout=200s");
      for (const name of names) heard.push(await inPods("logs", name));
      await inPods("delete", "--wait=false", ...pods);
    }
    expect(heard).toHaveLength(rounds * atOnce);
    expect(heard.filter((answer) => !/sa\/job-\d+$/.test(answer))).toEqual([]);
  });

  it("obey NetworkPolicy for ingress and egress, and follow their labels", async () => {
    const policy = (name: string, spec: object) =>
      east.apply([object("networking.k8s.io/v1", "NetworkPolicy", `pods/${name}`, { spec })]);
    const app = (name: string) => ({ podSelector: { matchLabels: { app: name } } });
    await policy("in", {
      ...app("reviews"),
      ingress: [{ from: [app("web")], ports: [{ port: "web" }] }],
    });
    await answers(east, BATCH, "reviews", /NetworkPolicy pods\/in: no ingress rule/);
    expect(await curl(east, WEB, "reviews")).toMatch(AS_WEB);
    await inPods("label", "pod", "batch", "app=web", "--overwrite");
    await answers(east, BATCH, "reviews", /sa\/batch$/);
    await policy("out", { ...app("web"), policyTypes: ["Egress"], egress: [{ to: [app("db")] }] });
    await answers(east, WEB, "reviews", /NetworkPolicy pods\/out: no egress rule/);
    await answers(east, WEB, "db-1.db:9080", /sa\/web$/);
    await inPods("delete", "networkpolicy", "--all");
    await answers(east, WEB, "reviews", AS_WEB);
  });

  it("refuse plaintext on every path once an AccessPolicy protects them", async () => {
    const spec = { targetRefs: [{ name: "reviews" }], allow: [{ from: ["pods/web"] }] };
    await east.apply([object("grapevine.dev/v1", "AccessPolicy", "pods/reviews", { spec })]);
    await answers(east, BATCH, "reviews", /does not admit/);
    expect(await curl(east, BATCH, "reviews-v1")).toContain("pods/reviews does not admit");
    expect(await curl(east, WEB, "reviews-v1")).toMatch(AS_WEB);
    await answers(east, OUTSIDER, "reviews.pods", UNREACHABLE);
    const direct = `${await addressOf("reviews")}:9080`;
    const viaNodePort = (node: "n1" | "n2") =>
      lab.attempt("h1", ["curl", "-sS", "-m", "3", `${ADDRESSES[node]}:${NODE_PORT}`]);
    await until(async () => UNREACHABLE.test((await viaNodePort("n2")).stderr));
    expect((await viaNodePort("n1")).stderr).toMatch(UNREACHABLE);
    await answers(east, BATCH, direct, /does not admit/);
    expect(await curl(east, OUTSIDER, direct, 3)).toMatch(UNREACHABLE);
    // As the kubelet's probes do.
    expect(await lab.run("n2", ["curl", "-sS", direct])).toBe("reviews plaintext");
    expect(await curl(east, WEB, "reviews")).toMatch(AS_WEB);
    expect(await repeated(WEB, "reviews")).toBe("hello\n");
  });

  it("are named by the commands, and by the verdict if they are not captured", async () => {
    expect(await grapevine(east, "n1", "services pods/reviews")).toMatch(/reviews-\w+ .*n2/);
    expect(await grapevine(east, "n1", "capture list")).toMatch(/pods\/web .*captured/);
    expect(await grapevine(east, "n1", "check")).toMatch(/capture +\d+ pods captured/);
    for (const host of ["reviews.pods.svc.cluster.local:80", "reviews --from pods"]) {
      expect(await grapevine(east, "n1", `explain --json --host ${host}`)).toContain(
        '"pods/reviews"',
      );
    }
    const id = /grapevine-request-id: (\S+)/i.exec(await curl(east, BATCH, "-i reviews"))?.[1];
    await until(
      async () => /pods\/(?:sa\/)?batch/.test(await grapevine(east, "n1", `explain ${id}`)),
      20_000,
    );
    await east.apply(pod("pods/monitor", "n2", { spec: { hostNetwork: true } }));
    const uncaptured = async () =>
      (await findings(east)).filter(({ id }) => id.startsWith("uncaptured pods/"));
    await until(async () => (await uncaptured()).length > 0);
    expect(await uncaptured()).toMatchObject([
      {
        title: "Pod pods/monitor is not captured",
        reason: expect.stringContaining("network of its node"),
      },
    ]);
    expect(await grapevine(east, "n2", "capture list")).toMatch(/pods\/monitor .*failed/);
    await inPods("annotate", "pod", "monitor", "grapevine.dev/uncaptured=expected");
    await until(async () => (await uncaptured()).length === 0);
  });

  it("leave the mesh with their namespace's label", async () => {
    await east.kubectl("label", "namespace", "pods", "grapevine.dev/mesh-");
    await answers(east, WEB, "reviews", /^reviews plaintext$/);
    await answers(east, OUTSIDER, "reviews.pods", /^reviews plaintext$/);
  });
});
