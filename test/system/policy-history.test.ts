/** An operator breaks a service with a policy, and another finds out who and undoes it. */
import { afterAll, beforeAll, expect, it } from "vitest";
import type { ObjectHistory } from "../../agent/observe/policy-versions.ts";
import type { Change, PolicyDetail, Timeline, Verdict } from "../../observe/contract.ts";
import { type AgentProcess, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { commandsUnder, SecuredMesh } from "./secured-mesh.ts";

const mesh = new SecuredMesh();
afterAll(() => mesh[Symbol.asyncDispose]());

const [DIFF = "", HISTORY = "", REVISION = "", ROLLBACK = ""] = commandsUnder(
  "policy.md",
  "History",
);
let one: AgentProcess;
let two: AgentProcess;

function writeRoute(backend: string): void {
  mesh.write("routes.yaml", {
    apiVersion: "gateway.networking.k8s.io/v1",
    kind: "HTTPRoute",
    metadata: { name: "orders", namespace: "shop" },
    spec: {
      parentRefs: [{ group: "", kind: "Service", name: "orders" }],
      rules: [{ backendRefs: [{ name: backend, port: 80 }] }],
    },
  });
}

const status = async () => (await get(two, "http://orders.shop.mesh/")).status;
const becomes = (wanted: number) => eventually("the status", 20_000, status, (is) => is === wanted);

async function revisions(agent: AgentProcess): Promise<readonly string[]> {
  const { versions } = JSON.parse(await mesh.output(agent, `${HISTORY} --json`)) as ObjectHistory;
  return versions.map(({ revision, change, signer }) => `${revision} ${change} ${signer}`);
}

beforeAll(async () => {
  const [host, operator] = ["--any-service", "--services none --policies shop/*"];
  await mesh.certify({ one: host, two: host, late: host, alice: operator, bob: operator });
  one = await mesh.member("one");
  two = await mesh.member("two", one);
  for (const [name, code] of Object.entries({ orders: 200, "orders-v2": 500 })) {
    const port = await mesh.server((_, response) => response.writeHead(code).end());
    await mesh.api(one, "PUT", `/v1/services/shop/${name}/one`, { ports: [{ port }] });
  }
  writeRoute("orders");
  await mesh.output(one, "policy apply -f routes.yaml --signer alice.id");
  await becomes(200);
}, 120_000);

it("shows what a file would change, and has nothing to roll back to at first", async () => {
  expect(await mesh.output(two, DIFF)).toBe("no differences\n");
  writeRoute("orders-v2");
  expect(await mesh.run(two, DIFF)).toMatchObject({
    code: 1,
    stdout: `HTTPRoute shop/orders would change
  - spec.rules[0].backendRefs[0].name: "orders"
  + spec.rules[0].backendRefs[0].name: "orders-v2"
`,
  });
  expect((await mesh.run(two, ROLLBACK)).stderr).toContain("has no earlier version");
  expect((await mesh.run(two, `${ROLLBACK} --to 7`)).stderr).toContain('no revision "7"; it has 1');
});

it("names the change that broke a service, and its remedy repairs it", async () => {
  await mesh.output(one, "policy apply -f routes.yaml --signer bob.id");
  await becomes(500);
  const blamed = async () => {
    await status();
    const { findings } = (await mesh.api(two, "GET", "/v1/mesh/verdict")) as Verdict;
    return findings.find(({ service }) => service === "shop/orders-v2");
  };
  const { value } = await eventually("a finding", 30_000, blamed, (found) => found !== undefined);
  expect(value?.reason).toMatch(/It began after bob changed HTTPRoute shop\/orders at \d\d:/);
  const [, command] = value?.remedy.split("to undo the change: ") ?? [];
  expect(command).toBe("grapevine policy rollback httproute/orders --namespace shop --to 1");
  const page = "/v1/mesh/policy?kind=HTTPRoute&namespace=shop&name=orders";
  const { rules } = (await mesh.api(two, "GET", page)) as PolicyDetail;
  expect(rules[0]?.signals?.errors).toBeGreaterThan(0);

  await mesh.output(two, `${command} --signer alice.id`);
  expect(await status()).toBe(200);
  expect(await revisions(one)).toEqual(["3 changed alice", "2 changed bob", "1 created alice"]);
  expect(await mesh.output(two, REVISION)).toMatch(
    /changed by bob at .*, on one\n.*\n.*"orders-v2"/,
  );
});

it("reports each change as an event, a log line and a mark", async () => {
  const changes = async () =>
    ((await mesh.api(one, "GET", "/v1/mesh/events")) as Change[])
      .filter(({ isPolicy }) => isPolicy)
      .map(({ subject, type, detail, seen }) => `${subject} ${type}: ${detail}, ${seen.length}`);
  const { value } = await eventually("all", 20_000, changes, (seen) => /3,.*2$/.test(seen.join()));
  expect(value[1]).toBe("HTTPRoute shop/orders changed: revision 2, signed by bob, 2");
  expect(two.log()).toContain("HTTPRoute shop/orders changed: revision 2, signed by bob");
  const { marks } = (await mesh.api(one, "GET", "/v1/mesh/timeline")) as Timeline;
  expect(marks.filter(({ text }) => text.startsWith("HTTPRoute shop/orders"))).toHaveLength(3);
});

it("keeps the history over a restart, gives it to a new agent, and undoes a deletion", async () => {
  await mesh.output(one, "policy delete -f routes.yaml --signer bob.id");
  for (const agent of [one, two]) agent.child.kill("SIGTERM");
  await Promise.all([one.exited, two.exited]);
  one = await mesh.member("one");
  two = await mesh.member("late", one);
  const fetched = () => revisions(two).catch(() => []);
  const { value } = await eventually("the history", 20_000, fetched, (seen) => seen.length === 4);
  expect(value).toEqual(["4 deleted bob", "3 changed alice", "2 changed bob", "1 created alice"]);
  expect(await mesh.output(two, ROLLBACK)).toContain("HTTPRoute shop/orders created\n");
});

it("marks the objects of a revoked signer until another operator applies them", async () => {
  await mesh.revoke(two, "alice");
  expect(await mesh.output(two, "policy get")).toMatch(/orders .* alice \(revoked\) +\d{4}-/);
  mesh.write("all.yaml", await mesh.output(two, "policy get -o yaml"));
  await mesh.output(two, "policy apply -f all.yaml --signer bob.id");
  expect(await mesh.output(two, "policy get")).toMatch(/orders .* bob +\d{4}-/);
  expect(await mesh.output(two, HISTORY)).toMatch(
    /bob +current +applied again\n.*alice \(revoked\)/,
  );
});
