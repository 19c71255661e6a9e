/** Applies the files in docs/guides/policy.md and verifies what the text says about them. */
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { connect, createServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Responses } from "../../agent/api/contract.ts";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";

const document = readFileSync(
  fileURLToPath(new URL("../../docs/guides/policy.md", import.meta.url)),
  "utf8",
);
const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

let agent: AgentProcess;
const seen: string[] = [];
let failures = 0;

beforeAll(async () => {
  agent = await fleet.agent("one", { args: ["--label", "gateway=true"] });
  for (const name of ["orders", "orders-v2"]) {
    const port = await fleet.server((request, response) => {
      seen.push(`${name} ${request.url}`);
      failures -= 1;
      response.writeHead(failures >= 0 ? 503 : 200).end(name);
    });
    await fleet.api(agent, "PUT", `/v1/services/shop/${name}/one`, { ports: [{ port }] });
  }
});

/** The first YAML block under a heading. */
function fileUnder(heading: string): string {
  const section = document.split(`\n## ${heading}\n`)[1] ?? "";
  return /```yaml\n([\s\S]*?)```/.exec(section)?.[1] ?? "";
}

async function apply(text: string, warning: unknown = ""): Promise<void> {
  const file = join(fleet.directory, "policy.yaml");
  writeFileSync(file, text);
  const { code, stderr } = await fleet.command(agent, ["policy", "apply", "-f", file]);
  expect([code, stderr]).toEqual([0, warning]);
  seen.length = 0;
}

const ask = (path = "/", headers: Record<string, string> = {}) =>
  get(agent, `http://orders.shop.mesh${path}`, headers);

it("canary", async () => {
  await apply(fileUnder("Canary"));
  for (let left = 40; left > 0; left -= 1) await ask();
  expect(seen.filter((line) => line.startsWith("orders-v2"))).toHaveLength(2);
});

it("blue/green", async () => {
  await apply(fileUnder("Blue/green"));
  expect((await ask("/", { "x-preview": "green" })).text).toBe("orders-v2");
  expect((await ask()).text).toBe("orders");
});

it("mirror", async () => {
  await apply(fileUnder("Mirror"));
  for (let left = 10; left > 0; left -= 1) expect((await ask()).text).toBe("orders");
  await eventually(
    "the copy",
    5_000,
    async () => seen.length,
    (count) => count === 11,
  );
});

it("rewrite and redirect", async () => {
  await apply(fileUnder("Rewrite and redirect"));
  await ask("/api/orders/7");
  expect(seen).toEqual(["orders-v2 /v2/7"]);
  const { status, headers } = await ask("/old/7");
  expect([status, headers.location]).toEqual([301, "http://orders.shop.mesh/new/7"]);
});

it("timeouts and retries", async () => {
  await apply(fileUnder("Timeouts and retries"));
  failures = 2;
  expect([(await ask()).status, seen.length]).toEqual([200, 3]);
});

it("ingress with TLS", async () => {
  const text = fileUnder("Ingress with TLS")
    .replace('"-----BEGIN CERTIFICATE----- ..."', JSON.stringify(EXAMPLE_CERT))
    .replace('"-----BEGIN PRIVATE KEY----- ..."', JSON.stringify(EXAMPLE_KEY))
    .replace("port: 443", "port: 18443");
  await apply(text);
  const { stdout } = await fleet.command(agent, ["policy", "get", "--json"]);
  const conditions = [...stdout.matchAll(/"status": "(True|False)",\s*"reason": "(\w+)"/g)];
  const failed = conditions.filter(
    ([, status, reason]) => status === "False" && reason !== "NoConflicts",
  );
  expect([conditions.length > 5, failed]).toEqual([true, []]);
  await eventually(
    "the listener",
    5_000,
    async () => agent.log(),
    (log) => log.includes("127.0.0.1:18443"),
  );
});

it("ingress for other protocols", async () => {
  const database = createServer({ cert: EXAMPLE_CERT, key: EXAMPLE_KEY }, (socket) => {
    socket.end(`for ${socket.servername}`);
  });
  await new Promise<void>((resolve) => database.listen(0, "127.0.0.1", resolve));
  const { port } = database.address() as AddressInfo;
  const service = { ports: [{ port, servicePort: 5432 }], protocol: "tcp" };
  await fleet.api(agent, "PUT", "/v1/services/shop/orders-db/one", service);
  const free = await freePort();
  await apply(fileUnder("Ingress for other protocols").replace("port: 5433", `port: ${free}`));
  const servername = "orders-db.example.org";
  const ask = () =>
    new Promise<string>((resolve) => {
      const options = { port: free, host: "127.0.0.1", servername, rejectUnauthorized: false };
      const socket = connect(options).setEncoding("utf8");
      socket.on("data", resolve).on("error", ({ message }) => resolve(message));
    });
  await eventually("the service", 5_000, ask, (text) => text === `for ${servername}`);
  database.close();
});

it("gRPC", async () => {
  for (const name of ["greeter", "greeter-v2"]) {
    const service = { ports: [{ port: 50_051 }], protocol: "grpc" };
    await fleet.api(agent, "PUT", `/v1/services/shop/${name}/one`, service);
  }
  await apply(fileUnder("gRPC"));
  const explain = async (method: string) => {
    const request = ["--host", "greeter.shop.mesh", "--path", `/example.Greeter/${method}`];
    return (await fleet.command(agent, ["explain", "--method", "POST", ...request])).stdout;
  };
  expect(await explain("Greet")).toContain("GRPCRoute shop/greeter, rule 1");
  expect(await explain("Leave")).toContain("GRPCRoute shop/greeter, rule 2");
});

it("access", async () => {
  const text = fileUnder("Access");
  // This service has no port for metrics.
  await apply(text, expect.stringMatching(/^[^\n]*PortNotFound[^\n]*port 9090[^\n]*\n$/));
  const statuses = async (workload: string) => {
    const { proxy } = (await fleet.api(
      agent,
      "PUT",
      `/v1/workloads/${workload}`,
    )) as Responses["PUT /v1/workloads/*/*"];
    const { username, password } = new URL(proxy ?? "");
    const token = Buffer.from(`${username}:${password}`).toString("base64");
    const headers = { "proxy-authorization": `Basic ${token}` };
    const paths = ["/v1/orders/7", "/v1/other", "/admin"];
    return await Promise.all(paths.map(async (path) => (await ask(path, headers)).status));
  };
  expect(await statuses("shop/web")).toEqual([200, 200, 403]);
  expect(await statuses("billing/reports")).toEqual([200, 403, 403]);
  expect(await statuses("other/job")).toEqual([403, 403, 403]);
  expect((await ask()).status).toBe(403);
  // The other files apply to all callers.
  const policy = ["accesspolicy/orders", "--namespace", "shop"];
  await fleet.command(agent, ["policy", "delete", ...policy]);
});

it("egress", async () => {
  const port = await fleet.server((_request, response) => response.end("outside"));
  const plain = fileUnder("Egress")
    .replace("api.example.com", "localhost")
    .replace("443", String(port))
    .replace("  tls: { mode: ServerOnly }\n", "");
  await apply(plain);
  expect((await get(agent, "http://payments.shop.mesh")).text).toBe("outside");
});

it("limits and fault drills", async () => {
  const limits = fileUnder("Limits").replace(
    "requests: 100, interval: 1s",
    "requests: 5, interval: 1h",
  );
  await apply(limits);
  const statuses: number[] = [];
  for (let left = 8; left > 0; left -= 1) statuses.push((await ask()).status);
  expect(statuses).toEqual([200, 200, 200, 200, 200, 429, 429, 429]);
  await apply(limits.replace("limit:", "dryRun: true\n  limit:"));
  await apply(fileUnder("Fault drills").replace("percent: 5", "percent: 100"));
  const { status, headers } = await ask();
  expect([status, headers["grapevine-error"], seen]).toEqual([503, undefined, []]);
  const { stdout } = await fleet.command(agent, ["status"]);
  expect(stdout).toContain("Fault shop/drill: 100% of the attempts answered with 503");
  await fleet.command(agent, ["policy", "delete", "fault/drill", "--namespace", "shop"]);
  expect((await ask()).status).toBe(200);
});
