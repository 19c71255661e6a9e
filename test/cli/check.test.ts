import { readFileSync, rmSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { Redaction } from "../../cli/redact.ts";
import { SimulatedMesh } from "../observe/simulated-mesh.ts";
import { FakeAgent } from "./terminal.ts";

const mesh = new SimulatedMesh(["fra-1", "fra-2", "ams-1"], []);
mesh.run(5, 0);

async function setUp() {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const open = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const status = {
    name: "fra-1",
    version: "0.1.0",
    ready: true,
    reasons: [],
    certificateExpiresAt: new Date(Date.now() + 3 * 86_400_000).toISOString(),
    addresses: { proxy: open, admin: open, dns: "off" },
  };
  const member = { self: false, status: "alive", version: "0.1.0", bind: open, link: open };
  const agent = await FakeAgent.start(
    {
      "GET /v1/status": { body: status },
      "GET /v1/members": {
        body: [
          { ...member, name: "fra-2" },
          { ...member, name: "ams-1", bind: "127.0.0.1:1", link: "127.0.0.1:1" },
        ],
      },
      "GET /v1/services": { body: [{ namespace: "default", name: "web" }] },
      "GET /v1/mesh/nodes": { body: mesh.answers().nodes() },
    },
    (_path, socket) => socket.send('{"msg":"joined 10.2.3.4:7946","component":"links"}'),
  );
  return { agent, server };
}

describe("check", () => {
  it("lists the problems on this host and the nodes that cannot be reached", async () => {
    const { agent, server } = await setUp();
    await using _agent = agent;
    const { code, out, err } = await agent.run(["check"], { columns: 100 });
    server.close();
    expect([code, err]).toEqual([1, ""]);
    expect(out).toMatch(/^ok {4}agent +0\.1\.0, ready/m);
    expect(out).toMatch(/^warn {2}identity +fra-1, valid for 2 days/m);
    expect(out).toContain("fix: grapevine ca renew --name fra-1 -o fra-1.crt");
    expect(out).toMatch(/^ok {4}listeners/m);
    expect(out).toMatch(/^fra-2 +:\d+ [\d.]+ ms +:\d+ [\d.]+ ms/m);
    expect(out).toMatch(/^ams-1 +:1 refused +:1 refused/m);
    expect(out).toContain("ams-1: its host answers, but its agent is not running");
    expect(out).toContain("1 warning, 1 node with problems");
  });
});

describe("debug bundle", () => {
  it("collects state and log without addresses", async () => {
    const { agent, server } = await setUp();
    await using _agent = agent;
    const file = join(tmpdir(), `bundle-${process.pid}.json.gz`);
    const { code, out } = await agent.run(["debug", "bundle", "--out", file]);
    server.close();
    expect([code, out]).toEqual([0, `${file}\n`]);
    const bundle = JSON.parse(gunzipSync(readFileSync(file)).toString());
    rmSync(file);
    expect(bundle["/v1/status"].name).toBe("fra-1");
    expect(bundle.log).toEqual(['{"msg":"joined address-1:7946","component":"links"}']);
  });

  it("leaves out secrets and data sent by clients", () => {
    const redaction = new Redaction();
    const record = { service: "a/b", path: "/users/7", key: "anna", attempts: [{ instance: "i" }] };
    expect(redaction.of({ ...record, apiToken: "x", at: 7 })).toEqual({
      ...record,
      path: "(removed)",
      key: "(removed)",
      apiToken: "(removed)",
      at: 7,
    });
    expect(redaction.text("10.0.0.1 to [2001:db8::7]:80 and 10.0.0.1:9, not 127.0.0.1")).toBe(
      "address-1 to address-2:80 and address-1:9, not 127.0.0.1",
    );
    expect(
      redaction.of({ errorMessage: "web does not admit GET /users/jane from node:a" }),
    ).toEqual({
      errorMessage: "web does not admit GET (removed) from node:a",
    });
    expect(redaction.text("at 12:45:07.123 GET /a?card=1 password=hunter2 v1.2.3")).toBe(
      "at 12:45:07.123 GET /a password=(removed) v1.2.3",
    );
  });
});
