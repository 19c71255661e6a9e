/** Who may change policies, and what happens if two do at the same time. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
const file = (name: string) => join(fleet.directory, name);
let inside: AgentProcess;
let apart: AgentProcess;

async function issue(name: string, ...rights: string[]): Promise<void> {
  const args = [
    "ca",
    "issue",
    "--ca",
    file("ca"),
    "--name",
    name,
    "-o",
    file(`${name}.id`),
    ...rights,
  ];
  const { code, stderr } = await fleet.command(undefined, args, PASSPHRASE);
  if (code !== 0) throw new Error(stderr);
}

async function apply(agent: AgentProcess, backend: string, signer?: string, namespace = "shop") {
  const route = {
    apiVersion: "gateway.networking.k8s.io/v1",
    kind: "HTTPRoute",
    metadata: { name: "orders", namespace },
    spec: {
      parentRefs: [{ group: "", kind: "Service", name: "orders" }],
      rules: [{ backendRefs: [{ name: backend, port: 80 }] }],
    },
  };
  writeFileSync(file("route.json"), JSON.stringify(route));
  const signed = signer === undefined ? [] : ["--signer", file(`${signer}.id`)];
  return fleet.command(agent, ["policy", "apply", "-f", file("route.json"), ...signed]);
}

async function table(agent: AgentProcess): Promise<string> {
  return (await fleet.command(agent, ["policy", "get"])).stdout;
}

beforeAll(async () => {
  await fleet.command(
    undefined,
    ["ca", "init", file("ca"), "--trust-domain", "example.org"],
    PASSPHRASE,
  );
  await issue("inside", "--any-service", "--gateways", "shop/*");
  await issue("apart", "--any-service");
  await issue("alice", "--services", "none", "--policies", "shop/*");
  const args = ["--identity", file("inside.id"), "--namespace", "shop"];
  inside = await fleet.agent("inside", { args });
  apart = await fleet.agent("apart", { args: ["--identity", file("apart.id")] });
});

it("lets operators change what their certificate names, and agents nothing", async () => {
  const unsigned = await apply(inside, "a");
  expect(unsigned.code).toBe(1);
  expect(unsigned.stderr).toContain(
    "certificate of inside permits policies for nothing, not for shop/orders",
  );
  expect(unsigned.stderr).toContain("--signer FILE");
  expect(await apply(inside, "a", "alice")).toMatchObject({
    code: 0,
    stdout: "HTTPRoute shop/orders created\n",
  });
  expect((await apply(inside, "a", "alice")).stdout).toBe("HTTPRoute shop/orders unchanged\n");
  const elsewhere = await apply(inside, "a", "alice", "billing");
  expect(elsewhere.code).toBe(1);
  expect(elsewhere.stderr).toContain(
    "certificate of alice permits policies for shop/*, not for billing/",
  );
});

it("encrypts the Secrets that an operator signs", async () => {
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "cert" },
    stringData: { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY },
  };
  const twice = { apiVersion: "v1", kind: "List", items: [secret, secret] };
  writeFileSync(file("secret.json"), JSON.stringify(twice));
  const args = ["policy", "apply", "-f", file("secret.json"), "--signer", file("alice.id")];
  expect(await fleet.command(inside, args)).toMatchObject({
    code: 0,
    stdout: "Secret shop/cert created\n",
  });
  const { stdout } = await fleet.command(inside, ["policy", "get", "secret", "--json"]);
  expect(JSON.parse(stdout)).toMatchObject([{ readableBy: [inside.id] }]);
  const [, line = ""] = EXAMPLE_KEY.split("\n");
  const stored = readdirSync(inside.dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  for (const text of [stdout, ...stored.map((path) => readFileSync(path, "latin1"))]) {
    expect(text).not.toContain(line);
  }
});

it("shows a conflict on all agents until one of its versions is applied again", async () => {
  expect((await apply(apart, "b", "alice")).code).toBe(0);
  expect((await fleet.command(apart, ["join", inside.bind])).code).toBe(0);
  for (const agent of [inside, apart]) {
    await eventually(
      "the conflict",
      10_000,
      () => table(agent),
      (text) => text.includes("conflict with alice"),
    );
  }
  const [one, other] = await Promise.all(
    [inside, apart].map((agent) => fleet.command(agent, ["policy", "get", "-o", "yaml"])),
  );
  expect(one?.stdout).toBe(other?.stdout);
  expect((await apply(inside, "a", "alice")).code).toBe(0);
  for (const agent of [inside, apart]) expect(await table(agent)).not.toContain("conflict");
});
