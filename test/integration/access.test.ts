/** Access policies with real agents: the receiver decides, based on the caller's certificate. */
import { writeFileSync } from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

let server: AgentProcess;
let client: AgentProcess;

beforeAll(async () => {
  server = await fleet.agent("server");
  client = await fleet.agent("client", { join: server.bind });
  const port = await fleet.server((request, response) => {
    request.resume().on("end", () => {
      const caller = request.headers["grapevine-caller"];
      response.end(JSON.stringify({ caller, trailers: request.trailers }));
    });
  });
  await fleet.api(server, "PUT", "/v1/services/shop/orders/one", { ports: [{ port }] });
  await eventually(
    "orders",
    5_000,
    async () => (await get(client, "http://orders.shop.mesh/")).status,
    (status) => status === 200,
  );
});

async function apply(spec: object): Promise<void> {
  const metadata = { namespace: "shop", name: "orders" };
  const policy = { apiVersion: "grapevine.dev/v1", kind: "AccessPolicy", metadata, spec };
  const file = join(fleet.directory, "policy.json");
  writeFileSync(file, JSON.stringify(policy));
  const { code, stderr } = await fleet.command(client, ["policy", "apply", "-f", file]);
  expect([code, stderr]).toEqual([0, ""]);
}

it("tells the service who is calling, whatever the client claims", async () => {
  const [host, port] = client.proxy.split(":");
  const forged = { "Grapevine-Caller": "spiffe://x/ns/shop/sa/admin" };
  const expected = {
    caller: expect.stringMatching(/^spiffe:\/\/[^/]+\/node\/client$/),
    trailers: {},
  };
  const overHttp1 = await new Promise<string>((resolve, reject) => {
    const headers = { host: "orders.shop.mesh", trailer: "Grapevine-Caller", ...forged };
    const path = "http://orders.shop.mesh/";
    const request = http.request({ host, port, path, method: "POST", headers }, (response) => {
      let text = "";
      response.on("data", (part) => {
        text += part;
      });
      response.on("end", () => resolve(text));
    });
    request.on("error", reject);
    request.write("x");
    request.addTrailers(forged);
    request.end();
  });
  expect(JSON.parse(overHttp1)).toEqual(expected);
  const session = http2.connect(`http://${client.proxy}`);
  const overHttp2 = await new Promise<string>((resolve, reject) => {
    const head = { ":authority": "orders.shop.mesh", ":method": "POST", ...forged };
    const stream = session.request(head, { waitForTrailers: true });
    let text = "";
    stream.on("wantTrailers", () => stream.sendTrailers(forged));
    stream.on("data", (part) => {
      text += part;
    });
    stream.on("end", () => resolve(text));
    stream.on("error", reject);
    stream.end("x");
  });
  session.close();
  expect(JSON.parse(overHttp2)).toEqual(expected);
});

it("refuses callers that no rule admits, and explains it to both sides", async () => {
  await apply({ targetRefs: [{ name: "orders" }], allow: [{ from: ["node:server"] }] });
  const refused = await get(client, "http://orders.shop.mesh/v1?token=secret");
  expect([refused.status, refused.headers["grapevine-error"]]).toEqual([
    403,
    "access_denied; shop/orders does not admit GET /v1 from node:client",
  ]);
  expect((await get(server, "http://orders.shop.mesh/")).status).toBe(200);
  const id = String(refused.headers["grapevine-request-id"]);
  const { stdout } = await fleet.command(client, ["explain", id]);
  expect(stdout).toMatch(/failed 403 access_denied[\s\S]*does not admit GET \/v1 from node:client/);
  expect(server.log()).toMatch(
    /refused GET \/v1 from node:client at shop\/orders: no rule admits it/,
  );
  const { text } = await get(server, `http://${server.admin}/metrics`);
  expect(text).toContain(
    'grapevine_access_total{service="shop/orders",verdict="refused",mode="enforced"} 1',
  );
});

it("distinguishes the programs of a host, however they use the proxy", async () => {
  await apply({ targetRefs: [{ name: "orders" }], allow: [{ from: ["shop/web"] }] });
  const run = (args: readonly string[], program: readonly string[]) =>
    fleet.command(client, ["run", ...args, "--", ...program]);
  const url = "http://orders.shop.mesh/";
  const [web, job, tunnelled] = await Promise.all([
    run(["--as", "shop/web"], ["curl", "-sS", url]),
    run(["--as", "shop/job"], ["curl", "-sS", url]),
    run(["--as", "shop/web"], ["curl", "-sS", "--proxytunnel", url]),
  ]);
  expect(web.stdout).toMatch(/"spiffe:\/\/[^/]+\/ns\/shop\/sa\/web"/);
  expect(tunnelled.stdout).toBe(web.stdout);
  expect(job.stdout).toContain("shop/orders does not admit GET / from shop/job");
  const { stdout } = await fleet.command(client, ["workload", "list"]);
  expect(stdout).toBe("shop/job\nshop/web\n");
});

it("closes a namespace without refusing its existing callers", async () => {
  await fleet.command(client, ["policy", "delete", "accesspolicy/orders", "--namespace", "shop"]);
  const closed = await fleet.command(client, ["access", "default-deny", "shop", "--dry-run"]);
  expect(closed.stdout).toBe("AccessPolicy shop/default-deny created\n");
  expect((await get(client, "http://orders.shop.mesh/")).status).toBe(200);
  const suggested = await fleet.command(client, ["access", "suggest", "shop"]);
  expect([suggested.stderr, suggested.stdout]).toEqual([
    "",
    expect.stringContaining("node:client"),
  ]);
  const file = join(fleet.directory, "suggested.yaml");
  writeFileSync(file, suggested.stdout);
  await fleet.command(client, ["policy", "apply", "-f", file]);
  await fleet.command(client, ["access", "default-deny", "shop"]);
  expect((await get(client, "http://orders.shop.mesh/")).status).toBe(200);
  const check = ["access", "check", "--to", "shop/orders", "GET", "/"];
  const misspelt = ["access", "check", "--to", "shop/order", "--from", "node:client", "GET", "/"];
  const [known, stranger, typo] = await Promise.all([
    fleet.command(client, [...check, "--from", "node:client"]),
    fleet.command(client, [...check, "--from", "node:other"]),
    fleet.command(client, misspelt),
  ]);
  expect([known.stderr, typo.stderr]).toEqual([
    "",
    "grapevine: warning: no agent offers shop/order\n",
  ]);
  expect([known.code, known.stdout]).toEqual([0, "admitted: AccessPolicy shop/orders, allow 1\n"]);
  expect([stranger.code, stranger.stdout]).toEqual([1, "refused: no rule admits it\n"]);
});
