/** Runs the commands of docs/guides/audit.md against real agents, and tampers with a log. */
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Report } from "../../agent/audit/report.ts";
import type { Verification } from "../../agent/audit/verify.ts";
import type { PolicyDetail, Verdict } from "../../observe/contract.ts";
import { type AgentProcess, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { blockUnder, commandsUnder, SecuredMesh } from "./secured-mesh.ts";

const mesh = new SecuredMesh();
afterAll(() => mesh[Symbol.asyncDispose]());

const [PUBLISH = "", VERIFY = "", VERIFY_COPY = ""] = commandsUnder("audit.md", "Verify a log");
const [IN_FILES = "", IN_MESH = ""] = commandsUnder("audit.md", "Requirements");
const SECRETS = ["jane.doe", "token=s3cr3t", "Bearer"];
let web: AgentProcess;
let db: AgentProcess;

const logFile = () => join(web.dataDir, "audit", "000000000001.ndjson");
const lines = () => readFileSync(logFile(), "utf8").trimEnd().split("\n");
const entries = () => lines().map((line) => JSON.parse(line) as { type: string; details: object });
const report = async (agent: AgentProcess) =>
  (await mesh.api(agent, "GET", "/v1/report")) as Report;
const call = async (service: string, path = "/") =>
  (await get(db, `http://${service}.shop.mesh${path}`, { authorization: "Bearer x" })).status;

beforeAll(async () => {
  await mesh.certify({
    "web-17": "--any-service --region eu-west --ttl 30d",
    db: "--any-service --ttl 90d",
    alice: "--services none --policies shop/*",
  });
  mesh.write("requirements.yaml", blockUnder("audit.md", "Requirements", "yaml"));
  web = await mesh.member("web-17", undefined, "--egress", "deny", "--data-threads", "1");
  db = await mesh.member("db", web, "--require", mesh.file("requirements.yaml"));
  const port = await mesh.server((_, response) => response.end());
  for (const name of ["orders", "cart"]) {
    await mesh.api(web, "PUT", `/v1/services/shop/${name}/one`, { ports: [{ port }] });
  }
  mesh.write("policies.yaml", {
    apiVersion: "grapevine.dev/v1",
    kind: "AccessPolicy",
    metadata: { name: "orders", namespace: "shop" },
    spec: {
      targetRefs: [{ name: "orders" }],
      deny: [{ paths: ["/admin/*"] }],
      allow: [{ from: ["node:db", "shop/billing"] }, { from: ["lab/*"], paths: ["/<b>;=1"] }],
    },
  });
  await mesh.output(web, "policy apply -f policies.yaml --signer alice.id");
  await eventually(
    "the services",
    20_000,
    () => call("cart"),
    (status) => status === 200,
  );
  for (let count = 0; count < 5; count += 1) expect(await call("orders")).toBe(200);
  for (let count = 0; count < 3; count += 1) {
    expect(await call("orders", "/admin/jane.doe?token=s3cr3t")).toBe(403);
  }
}, 120_000);

it("records what happened, and nothing of a request's content", async () => {
  expect(await mesh.run(web, VERIFY)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("no other agent holds a head"),
  });
  expect(await mesh.output(web, PUBLISH)).toMatch(/^the head at entry \d+ is kept by db\n/);
  const rule = "AccessPolicy shop/orders, deny 1";
  for (const [type, details] of Object.entries({
    "agent.started": { name: "web-17", id: web.id },
    "instance.registered": { instance: "shop/orders/one" },
    "policy.created": { policy: "AccessPolicy shop/orders", signer: "alice", revision: 1 },
    command: { route: "PUT /v1/policies", status: 200 },
    "access.denied": { service: "shop/orders", caller: "node:db", rule },
  })) {
    expect(entries().find((entry) => entry.type === type)?.details).toMatchObject(details);
  }
  expect(SECRETS.filter((secret) => lines().join().includes(secret))).toEqual([]);
  expect(await mesh.output(web, VERIFY)).toMatch(/^Entries 1 to \d+ are intact: db kept/);
});

it("finds a changed, removed or reordered line, here and in a copy on another host", async () => {
  const original = lines();
  const [first = "", second = "", ...rest] = original;
  const write = (edited: readonly string[]) => writeFileSync(logFile(), `${edited.join("\n")}\n`);
  for (const edited of [
    original.map((line) => line.replace("alice", "carol")),
    [first, ...rest],
    [second, first, ...rest],
    [second, ...rest],
    original.slice(0, 3),
  ]) {
    write(edited);
    const found = (await mesh.api(web, "GET", "/v1/audit/verification")) as Verification;
    expect(found.result).toBe("broken");
  }
  cpSync(join(web.dataDir, "audit"), mesh.file("audit"), { recursive: true });
  expect(await mesh.run(db, VERIFY_COPY)).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/kept by db, names entry \d+, which is missing/),
  });
  write(original);
  cpSync(join(web.dataDir, "audit"), mesh.file("audit"), { recursive: true });
  expect(await mesh.output(db, VERIFY_COPY)).toContain("are intact");
});

it("reports who may call what and who did, in every format", async () => {
  mesh.write("data.yaml", {
    apiVersion: "grapevine.dev/v1",
    kind: "DataPolicy",
    metadata: { name: "cart", namespace: "shop" },
    spec: { targetRefs: [{ name: "cart" }], regions: ["eu-*"] },
  });
  await mesh.output(db, "policy apply -f data.yaml --signer alice.id");
  // Egress is denied, but the attempt is recorded.
  expect((await get(web, "http://localhost:1/")).status).toBe(403);
  const { value: found } = await eventually(
    "the egress",
    20_000,
    () => report(db),
    ({ egress }) => egress.length > 0,
  );
  expect(found.egress).toEqual([
    { host: "localhost", declaredBy: "", callers: ["node:web-17"], requests: 1 },
  ]);
  expect(found.isComplete).toBe(true);
  expect(found.calls.find(({ service }) => service === "shop/orders")).toMatchObject({
    caller: "node:db",
    sent: 8,
    admitted: 5,
    refused: 3,
  });
  expect(found.unused.map(({ from }) => from)).toEqual(["shop/billing", "lab/*"]);
  expect(found.unprotected).toEqual([
    { service: "shop/cart", reason: "no AccessPolicy", callers: ["node:db"] },
  ]);
  expect(found.regions[0]).toEqual({
    service: "shop/cart",
    regions: ["eu-west"],
    restrictedTo: ["eu-* (DataPolicy shop/cart)"],
    agents: ["web-17"],
  });
  expect(found.evidence.map(({ egress }) => egress)).toEqual(["allow", "deny"]);
  for (const command of commandsUnder("audit.md", "Reports")) await mesh.output(db, command);
  expect(readFileSync(mesh.file("report.html"), "utf8")).toContain("paths /&#60;b&#62;;=1");
  expect(readFileSync(mesh.file("unused.csv"), "utf8")).toContain(`lab/*,"paths /<b>;'=1"`);
  const misspelled = await mesh.run(db, "report --namespace shpo --json");
  expect(misspelled.stderr).toContain("shpo has no service");
  const page = "/v1/mesh/policy?kind=AccessPolicy&namespace=shop&name=orders";
  const { rules } = (await mesh.api(db, "GET", page)) as PolicyDetail;
  expect(rules.map(({ rule, today }) => `${rule}: ${today}`)).toEqual([
    "deny 1: 3",
    "allow 1: 5",
    "allow 2: 0",
  ]);
});

it("checks requirements against files, against the mesh, and in the verdict", async () => {
  expect(await mesh.output(undefined, IN_FILES)).toMatch(/^met .*\nskipped .*\nskipped /);
  const { code, stdout } = await mesh.run(web, IN_MESH);
  expect(code).toBe(1);
  expect(stdout).toMatch(/shop\/cart has no AccessPolicy.*db lives 90d.*db allows it/s);
  expect(stdout).not.toContain("web-17");
  const violated = async () =>
    ((await mesh.api(db, "GET", "/v1/mesh/verdict")) as Verdict).findings
      .filter(({ rule }) => rule === "requirement")
      .map(({ brief }) => brief);
  expect(await violated()).toHaveLength(3);
  mesh.write("requirements.yaml", "version: 1\nrules:\n  - rule: no-revoked-signer\n");
  expect((await mesh.run(db, "reload")).stderr).toMatch(
    /yaml:3:11: .*did you mean "no-revoked-signers"/,
  );
  mesh.write("requirements.yaml", "version: 1\nrules:\n  - rule: no-revoked-signers\n");
  await mesh.output(db, "reload");
  await mesh.revoke(web, "alice");
  await eventually(
    "the finding",
    20_000,
    violated,
    (seen) => `${seen}` === "violates no-revoked-signers",
  );
});

it("serves every request while its files cannot grow, and records that gap and a crash", async () => {
  const limit = (bytes: number | string) =>
    execFileSync("prlimit", [`--pid=${web.pid}`, `--fsize=${bytes}:`]);
  await mesh.output(web, PUBLISH);
  // Room for a part of a line.
  limit(statSync(logFile()).size + 10);
  expect(await call("orders", "/admin")).toBe(403);
  expect((await mesh.run(web, PUBLISH)).stderr).toContain("the audit log cannot be written");
  for (let count = 0; count < 50; count += 1) expect(await call("orders")).toBe(200);
  // The denial and 9,999 of these fit into memory.
  const command = () => mesh.api(web, "DELETE", "/v1/members/nobody");
  for (let round = 0; round < 201; round += 1)
    await Promise.all(Array.from({ length: 50 }, command));
  limit("unlimited");
  await mesh.output(web, PUBLISH);
  expect(entries().at(-10_001)).toMatchObject({ type: "access.denied", details: { count: 1 } });
  expect(entries().at(-1)).toMatchObject({
    type: "audit.gap",
    details: { lost: 51, reason: expect.stringContaining("EFBIG") },
  });

  web.child.kill("SIGKILL");
  await web.exited;
  web = await mesh.member("web-17", db);
  const verified = () => mesh.run(web, VERIFY);
  const { value } = await eventually("the heads", 30_000, verified, ({ code }) => code === 0);
  expect(value.stdout).toMatch(/are intact.*has recorded gaps: see entry \d+, \d+\./s);
});

it("keeps totals and heads over a restart, and so notices a deleted log", async () => {
  for (const agent of [web, db]) agent.child.kill("SIGTERM");
  await Promise.all([web.exited, db.exited]);
  rmSync(join(web.dataDir, "audit"), { recursive: true });
  db = await mesh.member("db");
  web = await mesh.member("web-17", db);
  const { value } = await eventually(
    "both",
    30_000,
    () => report(web),
    (found) => {
      return found.isComplete && found.evidence.length === 2;
    },
  );
  expect(value.calls.find(({ service }) => service === "shop/orders")?.sent).toBe(59);
  expect((await mesh.run(web, VERIFY)).stdout).toContain("altered or damaged");
});
