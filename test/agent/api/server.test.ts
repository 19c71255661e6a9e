import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, describe, expect, it } from "vitest";
import { agentRoutes } from "../../../agent/api/agent-routes.ts";
import { forwardRoutes } from "../../../agent/api/forward-routes.ts";
import { maintenanceRoutes } from "../../../agent/api/maintenance-routes.ts";
import { memberRoutes } from "../../../agent/api/member-routes.ts";
import { recordRoutes } from "../../../agent/api/record-routes.ts";
import { LocalApi } from "../../../agent/api/server.ts";
import { serviceRoutes } from "../../../agent/api/service-routes.ts";
import { Sessions } from "../../../agent/api/sessions.ts";
import type { NodeStatus } from "../../../agent/api/status.ts";
import type { Forward } from "../../../agent/listeners/service-listener.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { Records } from "../../../core/records.ts";
import type { Millis } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import { STATUS } from "../../cli/rows.ts";
import { decisionRecord } from "../telemetry/record.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";
import { bareApi, call, callRaw } from "./client.ts";
import { hostIn } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "gv-api-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function viewSince(since: Millis): MeshView {
  return meshView({
    members: [
      memberView("b", { since, state: "suspect" }),
      memberView("a", { since, self: true }),
      memberView("c", { since, state: "dead" }),
    ],
    instances: [
      instanceView("web", "one", "b", { since }),
      instanceView("web", "two", "a", { since, ports: [81], tags: { k: "v" } }),
      instanceView("api", "x", "b", { since, health: "failing", conflict: true, agentName: "" }),
    ],
  });
}

const CERTIFICATES = new Map([
  [nodeId("a"), { notAfter: Date.UTC(2100, 0) }],
  [nodeId("c"), { notAfter: Date.UTC(2020, 0) }],
]);

/** Forwards that open no port. */
function forwardTable(): Parameters<typeof forwardRoutes>[0] {
  const forwards = new Map<string, Forward>();
  return {
    list: () => [...forwards.values()],
    add: async (forward) => {
      const created = !forwards.has(forward.listen);
      forwards.set(forward.listen, forward);
      return { created, forward };
    },
    remove: async (service) => {
      const removed = [...forwards.values()].filter((forward) => forward.service === service);
      for (const { listen } of removed) forwards.delete(listen);
      return removed;
    },
  };
}

function assemble() {
  const state = { leave: Promise.resolve(), calls: [] as string[], inFlight: 0 };
  const host = hostIn(viewSince(performance.now() as Millis), () => state.inFlight);
  const records = new Records();
  for (const id of ["0000000000000001", "0000000000000002"]) {
    records.add({ record: decisionRecord({ id }), from: "", isNotable: false });
  }
  const routes = [
    ...agentRoutes({
      status: () => STATUS as unknown as NodeStatus,
      captureReport: () => ({ source: "off", problem: "", namespaces: [] }),
      leave: () => state.leave,
      reload: async () => ({ changed: ["logLevel"], ignored: [] }),
      sessions: new Sessions("a", false, host.clock),
    }),
    ...memberRoutes({
      ...host,
      certificateOf: (member) => CERTIFICATES.get(member),
      forget: () => true,
      dial: async (address) => {
        if (address.endsWith(":1")) throw new GrapevineError("join_failed", `${address} is silent`);
        if (address.startsWith("bug:")) throw new TypeError("secret detail");
        state.calls.push(`join ${address}`);
      },
    }),
    ...serviceRoutes(host),
    ...recordRoutes(records),
    ...forwardRoutes(forwardTable()),
    ...maintenanceRoutes({ ...host, logger: bareApi().log.root, drainTimeoutMs: 0 }),
  ];
  return { routes, state, close: () => host.registrations.close() };
}

let agent: ReturnType<typeof assemble>;
let api: LocalApi;
let round = 0;
let socketPath = "";

beforeEach(async () => {
  agent = assemble();
  round += 1;
  socketPath = join(folder, `${round}.sock`);
  api = new LocalApi({ ...bareApi(agent.routes), socketPath });
  await api.start();
});
afterEach(async () => {
  await api.close();
  await agent.close();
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
    api = new LocalApi({ ...bareApi(agent.routes), socketPath, opened: opened.promise });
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
    expect((await get("/v1/status")).json).toEqual(STATUS);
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
    const exec = await put("/v1/services/default/web/two", {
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
    expect(agent.state.calls).toEqual(["join 10.0.0.1:7946", "join [::1]:7946"]);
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
    const place = { service: "default/web", instance: "two" };
    expect((await put("/v1/maintenance", place)).status).toBe(404);
    await put("/v1/services/default/web/two", { ports });
    agent.state.inFlight = 2;
    const on = await put("/v1/maintenance", { ...place, service: "web", reason: "disk" });
    expect([on.status, on.json]).toEqual([200, { ...place, reason: "disk", inFlight: 2 }]);
    const host = { service: null, instance: null };
    expect((await put("/v1/maintenance", {})).json).toEqual({ ...host, reason: "", inFlight: 2 });
    expect((await get("/v1/maintenance")).json).toHaveLength(2);
    const ended = { ...place, remaining: [{ ...host, reason: "" }] };
    expect((await remove("/v1/maintenance", place)).json).toEqual({
      ...ended,
      wasInMaintenance: true,
    });
    const again = await remove("/v1/maintenance?service=web&instance=two");
    expect(again.json).toEqual({ ...ended, wasInMaintenance: false });
    expect((await remove("/v1/maintenance")).json).toMatchObject({
      ...host,
      wasInMaintenance: true,
    });
    expect((await get("/v1/maintenance")).json).toEqual([]);
    const half = await put("/v1/maintenance", { service: "web" });
    expect([half.status, half.json.detail]).toEqual([
      400,
      expect.stringContaining("instance: is missing"),
    ]);
  });

  it("reload the configuration and forget members", async () => {
    expect((await post("/v1/reload")).json).toEqual({ changed: ["logLevel"], ignored: [] });
    expect((await remove("/v1/members/%63")).json).toEqual({ id: "id-c", name: "c" });
    expect((await remove("/v1/members/b")).status).toBe(409);
  });

  it("answer a leave before the socket closes", async () => {
    const left = Promise.withResolvers<void>();
    agent.state.leave = left.promise;
    const answer = post("/v1/leave");
    await new Promise((resolve) => setTimeout(resolve, 30));
    left.resolve();
    await left.promise;
    await api.close();
    expect((await answer).json).toEqual({ left: true });
  });

  it("do not reveal internal errors", async () => {
    const { status, text } = await post("/v1/join", { address: "bug:7946" });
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
