import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, describe, expect, it } from "vitest";
import type { LocalApi } from "../../../agent/api/server.ts";
import { createLocalApi } from "../../../agent/api/server.ts";
import { call, callRaw } from "./client.ts";
import { createFakeNode } from "./fake-node.ts";

const folder = mkdtempSync(join(tmpdir(), "gv-api-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

let fake: ReturnType<typeof createFakeNode>;
let api: LocalApi;
let round = 0;
let socketPath = "";

beforeEach(async () => {
  fake = createFakeNode();
  round += 1;
  socketPath = join(folder, `${round}.sock`);
  api = createLocalApi({ socketPath, node: fake.node, log: fake.log.component("api") });
  await api.start();
});
afterEach(async () => {
  await api.close();
  await fake.close();
});

const get = (path: string) => call(socketPath, "GET", path);
const put = (path: string, body: unknown) => call(socketPath, "PUT", path, body);
const post = (path: string, body?: unknown) => call(socketPath, "POST", path, body);
const remove = (path: string, body?: unknown) => call(socketPath, "DELETE", path, body);
const ports = [{ port: 8080 }];

describe("while the agent starts, the API", () => {
  it("shows its status and lets it leave; other requests wait", async () => {
    await api.close();
    const opened = Promise.withResolvers<void>();
    const { node, log } = fake;
    api = createLocalApi({ socketPath, node, log: log.component("api"), opened: opened.promise });
    await api.start();
    let isAnswered = false;
    const members = get("/v1/members").finally(() => {
      isAnswered = true;
    });
    expect((await get("/v1/status")).status).toBe(200);
    expect((await post("/v1/leave")).status).toBe(200);
    expect(isAnswered).toBe(false);
    opened.resolve();
    expect((await members).status).toBe(200);
  });
});

describe("queries to the API", () => {
  it("list members as documented, the agent itself first", async () => {
    const { status, headers, json } = await get("/v1/members");
    expect([status, headers["content-type"]]).toEqual([200, "application/json"]);
    expect(json.map((member: { name: string }) => member.name)).toEqual(["a", "b", "c"]);
    const keys =
      "name id status leaving self bind link zone region epoch incarnation version sinceMs " +
      "expired revoked replaced certificateExpiresAt";
    expect(Object.keys(json[0])).toEqual(keys.split(" "));
    expect(json[1]).toMatchObject({ status: "suspect", self: false, sinceMs: expect.any(Number) });
    expect(json[1].sinceMs).toBeLessThan(10_000);
  });

  it("report expired certificates of members, in addition to their state", async () => {
    const { json } = await get("/v1/members");
    expect(json).toMatchObject([
      { status: "alive", expired: false, certificateExpiresAt: "2100-01-01T00:00:00.000Z" },
      { status: "suspect", expired: false, certificateExpiresAt: null },
      { status: "dead", expired: true, certificateExpiresAt: "2020-01-01T00:00:00.000Z" },
    ]);
  });

  it("list services with their instances as documented", async () => {
    const { json } = await get("/v1/services");
    expect(json.map((service: { name: string }) => service.name)).toEqual(["api", "web"]);
    expect(json[1]).toMatchObject({ namespace: "default", protocol: "http", ports: [80, 81] });
    const [instance] = json[1].instances;
    const keys = "id agent address version weight tags health ageMs breaker zone conflict";
    expect(Object.keys(instance)).toEqual(keys.split(" "));
    expect(instance).toMatchObject({ id: "one", agent: "b", breaker: "open", health: "passing" });
    expect(json[0].instances[0]).toMatchObject({
      agent: "id-b",
      conflict: true,
      health: "failing",
    });
  });

  it("show one service, or explain that it is unknown", async () => {
    expect((await get("/v1/services/default/web")).json.instances).toHaveLength(2);
    const { status, headers, json } = await get("/v1/services/default/nothing");
    expect([status, headers["content-type"]]).toEqual([404, "application/problem+json"]);
    expect(json).toEqual({
      type: "urn:grapevine:error:not_found",
      title: "Not found",
      status: 404,
      detail: "default/nothing is not offered by the only live agent",
      code: "ERR_GRAPEVINE_NOT_FOUND",
      remedy: "list the known services with `grapevine services` or GET /v1/services",
    });
    expect((await get("/v1/services/Default/web")).json.detail).toContain("not a DNS label");
  });

  it("show the check results of local instances", async () => {
    const check = { type: "ttl", ttlMs: 60_000 };
    await put("/v1/services/default/web/two", { ports, check });
    await post("/v1/services/default/web/two/fail", { message: "out of disk" });
    const { json } = await get("/v1/services/default/web");
    expect(json.instances[1].check).toEqual({
      type: "ttl",
      message: "out of disk",
      checkedAgoMs: expect.any(Number),
    });
    expect(json.instances[0].check).toBeUndefined();
  });

  it("show the agent's status", async () => {
    const { json } = await get("/v1/status");
    expect(json).toMatchObject({
      pid: process.pid,
      name: "a",
      uptimeMs: 12,
      ready: true,
      members: { alive: 1, suspect: 1, dead: 1, left: 0, revoked: 0, replaced: 0 },
      services: 2,
      links: 2,
    });
  });

  it("show decision records, newest first, and one by its id", async () => {
    const all = await get("/v1/requests?last=1000");
    expect(all.json.map((record: { id: string }) => record.id)).toEqual([
      "0000000000000002",
      "0000000000000001",
    ]);
    expect((await get("/v1/requests?last=1")).json).toHaveLength(1);
    expect((await get("/v1/requests/0000000000000001")).json.service).toBe("default/web");
    expect((await get("/v1/requests/ffff")).status).toBe(404);
    expect((await get("/v1/requests?last=0")).json.detail).toContain("from 1 to 1000");
    expect((await get("/v1/requests?lst=5")).json.detail).toContain('did you mean "last"');
    expect((await get("/v1/requests?last=1&last=2")).json.detail).toContain("given twice");
  });

  it("support HEAD", async () => {
    const { status, headers, text } = await call(socketPath, "HEAD", "/v1/status");
    expect([status, text]).toEqual([200, ""]);
    expect(Number(headers["content-length"])).toBeGreaterThan(100);
  });
});

describe("commands of the API", () => {
  it("register, update, report on and deregister an instance", async () => {
    const path = "/v1/services/shop/web/one";
    const body = {
      ports: [{ port: 8080, servicePort: 80 }],
      check: { type: "ttl" },
      leaseMs: 9_000,
    };
    const created = await put(path, body);
    expect(created.status).toBe(201);
    expect(created.json).toEqual({
      namespace: "shop",
      name: "web",
      id: "one",
      protocol: "http",
      address: "127.0.0.1:8080",
      ports: [{ servicePort: 80, address: "127.0.0.1:8080" }],
      version: "",
      weight: 1,
      tags: {},
      health: "failing",
      origin: "api",
      ageMs: expect.any(Number),
      leaseMs: 9_000,
      check: { type: "ttl", message: "not checked yet", checkedAgoMs: null },
    });
    expect((await put(path, { ...body, weight: 5 })).status).toBe(200);
    expect((await post(`${path}/pass`)).json).toMatchObject({ health: "passing", weight: 5 });
    expect((await post(`${path}/fail`, { message: "busy" })).json.check.message).toBe("busy");
    expect((await remove(path)).json).toMatchObject({ id: "one" });
    const again = await remove(path);
    expect([again.status, again.json.code]).toEqual([404, "ERR_GRAPEVINE_NOT_FOUND"]);
  });

  it("choose an instance id on request", async () => {
    const { json } = await put("/v1/services/default/web/_", { ports });
    expect(json.id).toBe("a-8080");
  });

  it("list every problem of a body with its path", async () => {
    const { status, json } = await put("/v1/services/default/web/one", {
      prots: [],
      weight: "3",
      name: "other",
    });
    expect(status).toBe(400);
    expect(json.code).toBe("ERR_GRAPEVINE_INVALID_ARGUMENT");
    expect(json.problems).toEqual([
      { path: "name", message: "belongs in the path, not in the body" },
      { path: "prots", message: 'unknown field; did you mean "ports"?' },
      { path: "", message: expect.stringContaining("the address of the instance is missing") },
      { path: "weight", message: "must be a whole number, not a string" },
    ]);
    expect(json.detail).toContain("prots: unknown field");
  });

  it("refuse names that are not DNS labels, and bodies that are not objects", async () => {
    expect((await put("/v1/services/default/Web/one", { ports })).json.detail).toContain('"Web"');
    expect((await put("/v1/services/default/web/a.b", { ports })).json.detail).toContain('"a.b"');
    expect((await put("/v1/services/default/web/%ff", { ports })).status).toBe(400);
    expect((await put("/v1/services/default/web/one", [])).status).toBe(400);
    expect((await put("/v1/services/default/web/one", undefined)).json.detail).toContain(
      "required",
    );
    const exec = await put("/v1/services/default/web/one", {
      ports,
      check: { type: "exec", command: "true" },
    });
    expect([exec.status, exec.json.code]).toEqual([403, "ERR_GRAPEVINE_FORBIDDEN"]);
  });

  it("report the position of a JSON syntax error", async () => {
    const { status, json } = await put("/v1/services/default/web/one", '{"ports":\n  [}');
    expect(status).toBe(400);
    expect(json.detail).toBe('the body is not valid JSON: unexpected "}" at line 2, column 4');
    const bytes = "PUT /v1/services/default/web/one HTTP/1.1\r\nContent-Length: 2\r\n\r\n\xff\xfe";
    expect(await callRaw(socketPath, `${bytes}GET / HTTP/1.0\r\n\r\n`)).toContain(
      "400 Bad Request",
    );
  });

  it("limit the size of a body", async () => {
    const large = await put("/v1/services/default/web/one", "x".repeat(70_000));
    expect([large.status, large.json.code]).toEqual([413, "ERR_GRAPEVINE_TOO_LARGE"]);
    const head = "PUT /v1/services/default/web/one HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    const chunk = `4000\r\n${"x".repeat(0x4000)}\r\n`;
    const answer = await callRaw(socketPath, head + chunk.repeat(8));
    expect(answer).toContain("413 ");
  });
});

describe("commands", () => {
  it("join, and explain a failure", async () => {
    expect((await post("/v1/join", { address: "10.0.0.1:7946" })).status).toBe(200);
    expect((await post("/v1/join", { address: "[::1]:7946" })).status).toBe(200);
    expect(fake.state.calls).toEqual(["join 10.0.0.1:7946", "join [::1]:7946"]);
    const failed = await post("/v1/join", { address: "10.0.0.1:1" });
    expect([failed.status, failed.json.detail]).toEqual([502, "10.0.0.1:1 is silent"]);
    expect((await post("/v1/join", { address: "nowhere" })).json.detail).toContain("HOST:PORT");
    expect((await post("/v1/join")).status).toBe(400);
    expect((await post("/v1/join", {})).json.detail).toContain("missing");
  });

  it("add, list and remove forwards", async () => {
    const forward = { service: "shop/web", listen: "127.0.0.1:9000" };
    const made = await put("/v1/forwards", forward);
    expect([made.status, made.json]).toEqual([201, { ...forward, port: null }]);
    expect((await put("/v1/forwards", { ...forward, port: 81 })).status).toBe(200);
    expect((await get("/v1/forwards")).json).toEqual([{ ...forward, port: 81 }]);
    expect((await put("/v1/forwards", { service: "web", listen: "x" })).status).toBe(400);
    expect((await remove("/v1/forwards?service=shop/web")).json).toHaveLength(1);
    await put("/v1/forwards", forward);
    expect((await remove("/v1/forwards", forward)).json).toHaveLength(1);
    expect((await remove("/v1/forwards")).json.detail).toContain("service: is missing");
  });

  it("put an instance or the whole host into maintenance and back", async () => {
    const place = { service: "default/web", instance: "one" };
    const on = await put("/v1/maintenance", { ...place, service: "web", reason: "disk" });
    expect([on.status, on.json]).toEqual([200, { ...place, reason: "disk", inFlight: 2 }]);
    const host = { service: null, instance: null };
    expect((await put("/v1/maintenance", {})).json).toEqual({ ...host, reason: "", inFlight: 2 });
    expect((await remove("/v1/maintenance", place)).json).toMatchObject(place);
    expect((await remove("/v1/maintenance?service=web&instance=one")).json).toMatchObject(place);
    expect((await remove("/v1/maintenance")).json).toMatchObject({
      ...host,
      wasInMaintenance: true,
    });
    expect(fake.state.calls).toEqual([
      "maintenance on default/web one disk",
      "maintenance on null null ",
      "maintenance off default/web one",
      "maintenance off default/web one",
      "maintenance off null null",
    ]);
    expect((await get("/v1/maintenance")).json).toEqual([{ ...host, reason: "new kernel" }]);
    const half = await put("/v1/maintenance", { service: "web" });
    expect([half.status, half.json.detail]).toEqual([
      400,
      expect.stringContaining("instance: is missing"),
    ]);
  });

  it("reload the configuration and forget members", async () => {
    expect((await post("/v1/reload")).json).toEqual({ changed: ["logLevel"], ignored: [] });
    expect((await remove("/v1/members/old%20one")).json).toEqual({
      id: "id-old one",
      name: "old one",
    });
  });

  it("answer a leave before the socket closes", async () => {
    const left = Promise.withResolvers<void>();
    fake.state.leave = left.promise;
    const answer = post("/v1/leave");
    await new Promise((resolve) => setTimeout(resolve, 30));
    left.resolve();
    await left.promise;
    await api.close();
    expect((await answer).json).toEqual({ left: true });
  });

  it("do not reveal internal errors", async () => {
    const { status, text } = await remove("/v1/members/bug");
    expect(status).toBe(500);
    expect(text).not.toContain("secret");
  });
});

describe("invalid requests", () => {
  it("get the supported methods or a similar path in the answer", async () => {
    const posted = await post("/v1/members");
    expect([posted.status, posted.headers["allow"]]).toEqual([405, "GET, HEAD"]);
    expect((await get("/v1/services/a/b/c")).headers["allow"]).toBe("PUT, DELETE");
    const missing = await get("/v1/memebrs");
    expect([missing.status, missing.json.remedy]).toEqual([404, "did you mean /v1/members?"]);
    expect((await get("/")).status).toBe(404);
    expect((await get("/v1/events")).status).toBe(426);
  });

  it("get a problem document, and the server continues", async () => {
    expect(await callRaw(socketPath, "garbage\r\n\r\n")).toMatch(
      /^HTTP\/1\.1 400 .*problem\+json/s,
    );
    const huge = `GET / HTTP/1.1\r\nx: ${"y".repeat(20_000)}\r\n\r\n`;
    expect(await callRaw(socketPath, huge)).toMatch(/^HTTP\/1\.1 431 /);
    const h2c = "GET /v1/status HTTP/1.1\r\nConnection: close, Upgrade\r\nUpgrade: h2c\r\n\r\n";
    expect(await callRaw(socketPath, h2c)).toMatch(/^HTTP\/1\.1 200 /);
    expect((await get("/v1/status")).status).toBe(200);
  });
});
