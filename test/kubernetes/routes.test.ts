/** What the bridges make of `kubectl`, and of nodes. The tests build on each other. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { Condition } from "../../policies/documents/condition.ts";
import { HAS_NO_GO, installGatewayApi } from "./gateway-api.ts";
import { ADDRESSES, until } from "./lab.ts";
import { agentPods, ensureMesh, grapevine, rolledOut, SYSTEM } from "./mesh.ts";
import { followGuide, GRAPEVINE } from "./routes-guide.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { allReady, answers, ECHO_CONTAINER, echoService, object, pod } from "./workloads.ts";

const WEB = "books/web";
const OWN = "grapevine.dev/v1";
const inBooks = (...args: string[]) => east.kubectl("-n", "books", ...args);
const inSystem = (...args: string[]) => east.kubectl("-n", SYSTEM, ...args);
/** Notes when each revision of a route first answers. */
const POLL = `const seen = new Set();
for (;;) {
  const revision = await fetch("http://reviews-v2").then(async (r) => (await r.text(), r.headers.get("revision")), () => null);
  if (revision && !seen.has(revision)) console.log(revision, Date.now());
  seen.add(revision);
  await new Promise((done) => setTimeout(done, 10));
}`;

async function condition(resource: string, type = "Accepted", namespace = "books") {
  type Object = { status?: { conditions?: Condition[] } };
  const { status } = await east.get<Object>("-n", namespace, resource);
  const found = status?.conditions?.find((each) => each.type === type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

function says(read: () => Promise<string>, pattern: RegExp): Promise<void> {
  return until(async () => expect(await read()).toMatch(pattern), 90_000);
}

describe.skipIf(HAS_NO_LAB || HAS_NO_GO)("the bridges", () => {
  beforeAll(async () => {
    await ensureMesh(east);
    await installGatewayApi(east);
    const labels = { "grapevine.dev/mesh": "enabled" };
    await east.apply([
      object("v1", "Namespace", "books", { metadata: { name: "books", labels } }),
      ...["reviews", "reviews-v2"].flatMap((name) => [
        echoService(`books/${name}`, name),
        ...pod(`books/${name}`, "n2", { container: ECHO_CONTAINER }),
      ]),
      ...pod(WEB, "n1"),
    ]);
    await allReady(east, "books");
    await answers(east, WEB, "reviews", /^reviews .*sa\/web$/);
  });
  afterAll(() => east.kubectl("delete", "namespace", "books", "--wait=false"));

  it("put routes and policies in force, and say so", async () => {
    expect(await followGuide(east, "Routes and policies")).toMatch(
      /reviews +True +Accepted +\S+ *$/m,
    );
    await answers(east, WEB, "reviews/next", /^reviews-v2 /);
    await answers(east, "books/reviews-v2", "reviews", /does not admit GET/);
    const status = () => inBooks("get", "httproute/reviews", "-o", "jsonpath={.status.parents}");
    await says(status, /"observedGeneration":1,"reason":"Accepted","status":"True"/);
  });

  it("follow each change of a route", async () => {
    await east.exec(
      WEB,
      `node --input-type=module -e '${POLL}' >/tmp/seen 2>&1 & echo $! >/tmp/pid`,
    );
    const delaysMs: number[] = [];
    for (let revision = 0; revision <= (IS_LONG ? 20 : 3); revision += 1) {
      const responseHeaderModifier = { set: [{ name: "revision", value: `r${revision}` }] };
      const filters = [{ type: "ResponseHeaderModifier", responseHeaderModifier }];
      const backend = { group: "", kind: "Service", name: "reviews-v2", port: 80 };
      const spec = { parentRefs: [backend], rules: [{ filters, backendRefs: [backend] }] };
      await east.apply([object("gateway.networking.k8s.io/v1", "HTTPRoute", "books/v2", { spec })]);
      const appliedAt = Date.now();
      const line = await until(() => east.exec(WEB, `grep '^r${revision} ' /tmp/seen`), 90_000);
      // The first waits for the client to start.
      if (revision > 0) delaysMs.push(Number(line.split(" ")[1]) - appliedAt);
    }
    await east.exec(WEB, "kill $(cat /tmp/pid)");
    process.stdout.write(`in force after kubectl apply, in ms: ${delaysMs.join(" ")}\n`);
  });

  it("refuse a malformed object alone, and keep its former version", async () => {
    const targetRefs = [{ name: "reviews" }];
    const fault = { targetRefs: [{ name: "reviews-v2" }], expires: "10m", abort: 418 };
    await east.apply([
      object(OWN, "AccessPolicy", "books/reviews", {
        spec: { targetRefs, allow: [{ form: ["a/b"] }] },
      }),
      object(OWN, "RateLimit", "books/odd", { spec: { targetRefs, limit: {} } }),
      object(OWN, "Fault", "books/teapot", { spec: fault }),
      object(OWN, "AccessPolicy", "default/outside", { spec: {} }),
    ]);
    await says(() => condition("accesspolicy/reviews"), /^False Invalid: a former .* mean "from"/);
    await says(() => condition("ratelimit/odd"), /^False Invalid: it is not in force: spec.limit/);
    await says(() => condition("accesspolicy/outside", "Accepted", "default"), /NotEnrolled/);
    await answers(east, WEB, "-i reviews-v2", /^HTTP\/1.1 418/);
    await answers(east, WEB, "reviews", /^reviews /);
    await answers(east, "books/reviews-v2", "-i reviews", /^HTTP\/1.1 403/);
    await east.kubectl("delete", "accesspolicy/outside");
    await inBooks("patch", "fault/teapot", "--type=merge", "-p", '{"spec":{"expires":"1ms"}}');
    await says(() => condition("fault/teapot"), /^False Expired/);
    await answers(east, WEB, "reviews-v2", /^reviews-v2 /);
  });

  it("catch up with what was deleted while both were replaced", async () => {
    await inSystem("scale", "statefulset/grapevine-bridge", "--replicas=0");
    await until(async () => !(await inSystem("get", "pods")).includes("bridge"));
    await inBooks("delete", "accesspolicy/reviews");
    await answers(east, WEB, "reviews/next", /^reviews-v2 /);
    await inSystem("scale", "statefulset/grapevine-bridge", "--replicas=2");
    await answers(east, "books/reviews-v2", "reviews", /^reviews /);
    await rolledOut(east);
  });

  it("serve a Gateway on a labelled node, and report a port that does not open", async () => {
    const label = "node-restriction.kubernetes.io/grapevine-gateway-";
    onTestFinished(async () => void (await east.kubectl("label", "node", "n1", label)));
    await followGuide(east, "Gateways", { NODE: "n1" });
    await says(() => lab.run("h1", ["curl", "-s", `${ADDRESSES.n1}:8080`]), /^reviews-v2 /);
    const taken = '[{"op":"replace","path":"/spec/listeners/0/port","value":7948}]';
    await inBooks("patch", "gateway/edge", "--type=json", "-p", taken);
    await says(() => condition("gateway/edge", "Programmed"), /^False Pending: k8s-n1-.*7948/);
    await inBooks("delete", "gateway/edge");
  });

  it("certify a node for its own pods only", async () => {
    expect(await grapevine(east, "n1", "workload add books/reviews")).toContain(
      "not as books/reviews",
    );
    expect(await grapevine(east, "n1", "register books/reviews --port 9")).toContain(
      "not books/reviews",
    );
    const map = await inSystem("get", "configmap/grapevine-trust", "-o", "json");
    const agent = (await agentPods(east, "n1"))[0]?.slice("pod/".length) ?? "";
    const bound = ["--bound-object-kind=Pod", `--bound-object-name=${agent}`];
    const ours = "--audience=grapevine";
    const cases = [
      [["grapevine-agent", ours, ...bound], /the token is from the node n1/],
      [["grapevine-agent", ours], /not bound to a pod/],
      [["grapevine-agent", ...bound], /Kubernetes rejects the token/],
      [["default", ours], /belongs to system:serviceaccount:grapevine-system:default/],
    ] as const;
    for (const [args, refusal] of cases) {
      const token = await inSystem("create", "token", ...args);
      const command = ["node", "test/kubernetes/applicant/main.ts", "k8s-n2-b", map, token];
      await says(() => lab.run("h1", command), refusal);
    }
  });

  it("remove a node's taint once its agent is ready", async () => {
    await east.kubectl(
      "taint",
      "node",
      "n1",
      "grapevine.dev/agent-not-ready:NoSchedule",
      "own:PreferNoSchedule",
    );
    await says(
      () => east.kubectl("get", "node/n1", "-o", "jsonpath={.spec.taints[*].key}"),
      /^own$/,
    );
    await east.kubectl("taint", "node", "n1", "own-");
  });

  it.runIf(IS_LONG)("enrol an invited host, and shut out a revoked node", async () => {
    await followGuide(east, "Use the cluster's root");
    const socket = ["--socket", lab.file("invited.sock")];
    const own = [
      "--data-dir",
      lab.file("invited"),
      "--bind",
      `${ADDRESSES.h1}:7946`,
      "--dns",
      "off",
    ];
    const invite = ["--invite", lab.file("operator/hosts.invite"), "--name", "host-1"];
    await lab.start("invited", "h1", [...GRAPEVINE, "agent", ...invite, ...own, ...socket]);
    onTestFinished(() => lab.signal("invited", "TERM"));
    const proxied = ["curl", "-s", "-x", "127.0.0.1:15001", "http://reviews.books.mesh"];
    await says(() => lab.run("h1", proxied), /^reviews /);
    await followGuide(east, "Revoke a node", { CLUSTER: "k8s", NODE: "n2" });
    await says(() => lab.run("h1", [...proxied, "-i"]), /^HTTP\/1.1 5/);
    await inSystem("delete", ...(await agentPods(east, "n2")));
    await says(() => lab.run("h1", proxied), /^reviews /);
  });
});
