/** Client certificates that agents present to instances and to servers outside the mesh. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { afterAll, beforeAll, expect, it } from "vitest";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../integration/example-certificate.ts";
import { externalHost, gateway, objectOf, withSpec } from "../policies/review/objects.ts";
import { type AgentProcess, Fleet, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

const fleet = new Fleet();
const file = (name: string) => join(fleet.directory, name);
const PATIENCE = { timeout: 20_000 };
const server = createSecureServer(
  {
    cert: EXAMPLE_CERT,
    key: EXAMPLE_KEY,
    ca: EXAMPLE_CERT,
    requestCert: true,
    rejectUnauthorized: false,
    allowHTTP1: true,
  },
  ({ socket }, response) => response.end((socket as TLSSocket).authorized ? "known" : "anonymous"),
);
/** The first serves the Gateways, the second may read the Secret, and the third may not. */
let edge: AgentProcess;
let trusted: AgentProcess;
let other: AgentProcess;
let serverPort: number;
const ports = { with: 0, without: 0 };

const SECRET = objectOf("Secret", "client", {
  type: "kubernetes.io/tls",
  stringData: { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY },
});
const validation = {
  hostname: "example.org",
  caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "ca" }],
};

async function command(agent: AgentProcess | undefined, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await fleet.command(agent, args, {
    GRAPEVINE_CA_PASSPHRASE: "correct horse",
  });
  expect(code, stderr).toBe(0);
  return stdout;
}

function policy(verb: "apply" | "delete", ...items: object[]): Promise<string> {
  writeFileSync(file("policies.json"), JSON.stringify({ kind: "List", items }));
  return command(edge, "policy", verb, "-f", file("policies.json"));
}

async function start(name: string, rights: string[], args: string[] = []): Promise<AgentProcess> {
  const identity = file(`${name}.id`);
  await command(
    undefined,
    "ca",
    "issue",
    "--ca",
    file("ca"),
    "--name",
    name,
    "--any-service",
    "-o",
    identity,
    ...rights,
  );
  const seeds = edge === undefined ? [] : ["--join", edge.bind];
  return fleet.agent(name, {
    args: ["--identity", identity, "--namespace", "shop", ...seeds, ...args],
  });
}

const outcome = ({ headers, text }: Awaited<ReturnType<typeof get>>) =>
  String(headers["grapevine-error"] ?? text);
const through = (port: number, path: string) =>
  request({ host: "127.0.0.1", port, path }).then(outcome, String);
const from = (agent: AgentProcess, name: string) =>
  get(agent, `http://${name}.shop.mesh/`).then(outcome);

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  serverPort = (server.address() as AddressInfo).port;
  await command(undefined, "ca", "init", file("ca"), "--trust-domain", "example.org");
  edge = await start(
    "edge",
    ["--gateways", "shop/*", "--policies", "*/*"],
    ["--label", "gateway=true"],
  );
  trusted = await start("trusted", ["--gateways", "shop/client"]);
  other = await start("other", []);
  const body = { ports: [{ port: serverPort, servicePort: 80 }] };
  await fleet.api(trusted, "PUT", "/v1/services/shop/web/one", body);
  await fleet.api(trusted, "PUT", "/v1/services/shop/h2/one", { ...body, protocol: "h2c" });
  await fleet.api(other, "PUT", "/v1/services/shop/keyless/one", body);
  const names = ["web", "h2", "keyless"];
  await eventually(
    "all services",
    PATIENCE.timeout,
    () => fleet.api(edge, "GET", "/v1/services"),
    (services) => (services as unknown[]).length === names.length,
  );
  ports.with = await freePort();
  ports.without = await freePort();
  const listenersAt = (port: number) => [{ name: "http", protocol: "HTTP", port }];
  const tls = { backend: { clientCertificateRef: { name: "client" } } };
  await policy(
    "apply",
    SECRET,
    objectOf("ConfigMap", "ca", { data: { "ca.crt": EXAMPLE_CERT } }),
    withSpec("BackendTLSPolicy", { targetRefs: names.map((name) => ({ name })), validation }),
    gateway({ listeners: listenersAt(ports.with), tls }, "with"),
    gateway({ listeners: listenersAt(ports.without) }, "without"),
    withSpec("HTTPRoute", {
      parentRefs: [{ name: "with" }, { name: "without" }],
      rules: names.map((name) => ({
        matches: [{ path: { value: `/${name}` } }],
        backendRefs: [{ name, port: 80 }],
      })),
    }),
  );
}, 120_000);
afterAll(async () => {
  await fleet[Symbol.asyncDispose]();
  server.close();
});

it.each(["web", "h2"])(
  "%s gets a Gateway's certificate with the requests of that Gateway only",
  async (name) => {
    await expect.poll(() => through(ports.with, `/${name}`), PATIENCE).toBe("known");
    await expect.poll(() => through(ports.without, `/${name}`), PATIENCE).toBe("anonymous");
    expect(await from(edge, name)).toBe("anonymous");
  },
);

it("an instance's agent that cannot read the key says so, and so does the status", async () => {
  await expect
    .poll(() => through(ports.with, "/keyless"), PATIENCE)
    .toContain("--gateways shop/client");
  expect(await command(edge, "policy", "get", "--json")).toContain(
    "other cannot read Secret shop/client",
  );
});

it("a server outside the mesh gets the certificate of its XBackend", async () => {
  const tls = { mode: "ClientAndServer", clientCertificateRef: { name: "client" }, validation };
  await policy(
    "apply",
    externalHost({
      externalHostname: { hostname: "localhost" },
      port: { number: serverPort },
      tls,
    }),
  );
  await expect.poll(() => from(trusted, "payments"), PATIENCE).toBe("known");
  await expect
    .poll(() => from(other, "payments"), PATIENCE)
    .toContain("cannot read Secret shop/client");
});

it("open connections are not used once the Secret is gone", async () => {
  await policy("delete", SECRET);
  const gone = "Secret shop/client does not exist";
  await expect.poll(() => through(ports.with, "/web"), PATIENCE).toContain(gone);
  await expect.poll(() => from(trusted, "payments"), PATIENCE).toContain(gone);
});
