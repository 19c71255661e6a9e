import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { INSTANCE, LOCAL, MEMBER, SERVICE, STATUS } from "./rows.ts";
import { FakeAgent, grapevine } from "./terminal.ts";

describe("lists", () => {
  it.each([
    ["members", "/v1/members", [MEMBER], ["a (this agent)", "alive", "1m", "north"]],
    ["services", "/v1/services", [SERVICE], ["web", "1/1", "http"]],
    [
      "status",
      "/v1/status",
      STATUS,
      [
        "pid 42, up 5s,",
        "state        ready\n",
        "1 alive",
        "2100-01-01",
        "127.0.0.1:15001",
        "port 5432 is held",
      ],
    ],
    [
      "forward",
      "/v1/forwards",
      [{ service: "default/web", listen: "127.0.0.1:9", port: 80 }],
      ["127.0.0.1:9"],
    ],
  ])("by %s comes as a table, or as the API's JSON", async (name, path, body, texts) => {
    await using agent = await FakeAgent.start({ [`GET ${path}`]: { body } });
    const text = await agent.run([name]);
    expect([text.code, text.err]).toEqual([0, ""]);
    for (const part of texts) expect(text.out).toContain(part);
    const json = await agent.run([name, "--json"]);
    expect(JSON.parse(json.out)).toEqual(body);
  });

  it("have no empty columns, and colours only in a terminal", async () => {
    await using agent = await FakeAgent.start({ "GET /v1/members": { body: [MEMBER] } });
    expect((await agent.run(["members"])).out).not.toContain("REGION");
    expect((await agent.run(["members"], { colours: true })).out).toContain("<green>alive</green>");
  });

  it("show a member as expired, not dead, once its certificate has expired", async () => {
    const states = ["alive", "dead", "left"].map((status) => ({
      ...MEMBER,
      status,
      expired: true,
    }));
    await using agent = await FakeAgent.start({ "GET /v1/members": { body: states } });
    const rows = (await agent.run(["members"])).out.trim().split("\n").slice(1);
    expect(rows.map((row) => /expired|alive|dead|left/.exec(row)?.[0])).toEqual([
      "expired",
      "expired",
      "left",
    ]);
  });

  it("cannot contain control characters or forged lines", async () => {
    const evil = { ...MEMBER, name: "x\u001b[2J\ny\u202e" };
    await using agent = await FakeAgent.start({ "GET /v1/members": { body: [evil] } });
    const { out } = await agent.run(["members"]);
    expect(out.split("\n")).toHaveLength(3);
    for (const character of ["\u001b", "\u202e"]) expect(out).not.toContain(character);
  });

  it("of one service are its instances, in JSON still a list", async () => {
    await using agent = await FakeAgent.start({
      "GET /v1/services/default/web": { body: SERVICE },
    });
    expect((await agent.run(["services", "web"])).out).toContain("a-8080");
    expect(JSON.parse((await agent.run(["services", "web", "--json"])).out)).toEqual([SERVICE]);
  });
});

describe("register", () => {
  const routes = {
    "PUT /v1/services/default/web/_": { status: 201, body: LOCAL },
    "PUT /v1/services/shop/db/one": { status: 200, body: { ...LOCAL, protocol: "tcp" } },
  };

  it("sends the fields given by flags", async () => {
    await using agent = await FakeAgent.start(routes);
    const first = await agent.run(["register", "web", "--port", "8080"]);
    expect(first).toEqual({
      code: 0,
      out: "registered web/a-8080 at 127.0.0.1:8080, reachable as http://web.mesh/\n",
      err: "",
    });
    const flags =
      "--port 1:5432 --port 2 --instance one --protocol tcp --version v2 --weight 0 --tag a=b --check exec:echo --check-interval 2s --check-timeout 9s";
    await agent.run(["register", "shop/db", ...flags.split(" ")]);
    expect(agent.received.map(({ body }) => body)).toEqual([
      { ports: [{ port: 8080 }] },
      {
        ports: [{ port: 1, servicePort: 5432 }, { port: 2 }],
        protocol: "tcp",
        version: "v2",
        weight: 0,
        tags: { a: "b" },
        check: { type: "exec", command: "echo", intervalMs: 2_000, timeoutMs: 9_000 },
      },
    ]);
  });

  it.each([
    ["http:/healthz", { type: "http", path: "/healthz" }],
    ["http", { type: "http", path: "/" }],
    ["https:/up", { type: "https", path: "/up" }],
    ["grpcs", { type: "grpcs" }],
    ["tcp", { type: "tcp" }],
    ["grpc", { type: "grpc" }],
    ["grpc:my.Service", { type: "grpc", service: "my.Service" }],
    ["ttl", { type: "ttl" }],
    ["exec:a b:c", { type: "exec", command: "a b:c" }],
  ])("reads --check %s", async (check, body) => {
    await using agent = await FakeAgent.start(routes);
    await agent.run(["register", "web", "--port", "1", "--check", check]);
    expect(agent.received[0]?.body).toMatchObject({ check: body });
  });

  it.each([
    ["web", "the address of the instance is missing"],
    ["web --port 1 --address a:1", "give only one of --port and --address"],
    ["web --port 0", "--port: expects a whole number from 1 to 65535"],
    ["web --port http", "--port: expects PORT or PORT:SERVICE_PORT"],
    ["web --address x", "--address: expects HOST:PORT"],
    ["web --unix web.sock", '--unix: "web.sock" is not an absolute path'],
    ["Web --port 1", '"Web" is not a service name'],
    ["web --port 1 --instance A", '--instance: "A" is not a DNS label'],
    ["web --port 1 --protocol https", '--protocol: expects http, h2c, grpc or tcp, not "https"'],
    ["web --port 1 --weight x", "--weight: expects a whole number"],
    ["web --port 1 --tag x", "--tag: expects KEY=VALUE"],
    ["web --port 1 --check htp:/x", "did you mean http?"],
    ["web --port 1 --check exec:", "--check: expects"],
    ["web --port 1 --check-timeout 1s", "--check-timeout needs --check"],
    ["web --port 1 --check ttl --check-timeout 1s", "--check-timeout has no effect on ttl"],
    ["web --port 1 --check tcp --check-server-name a", "--check-server-name needs --check https"],
    ["web --port 1 --check-interval 1s", "--check-interval needs --check"],
    ["web --port 1 --check tcp --check-interval 1", "--check-interval: expects a duration"],
  ])("rejects %j without a request to the agent", async (text, message) => {
    const { code, out, err } = await grapevine(["register", ...text.split(" ")]);
    expect([code, out]).toEqual([2, ""]);
    expect(err).toContain(message);
  });
});

describe("deregister", () => {
  it("removes the only instance on this agent", async () => {
    const other = { ...INSTANCE, id: "b-1", agent: "b" };
    await using agent = await FakeAgent.start({
      "GET /v1/services/default/web": { body: { ...SERVICE, instances: [INSTANCE, other] } },
      "GET /v1/status": { body: STATUS },
      "DELETE /v1/services/default/web/a-8080": { body: LOCAL },
    });
    expect((await agent.run(["deregister", "web"])).out).toBe("deregistered web/a-8080\n");
  });

  it("requires --instance if there are several", async () => {
    const instances = [INSTANCE, { ...INSTANCE, id: "a-2" }];
    await using agent = await FakeAgent.start({
      "GET /v1/services/default/web": { body: { ...SERVICE, instances } },
      "GET /v1/status": { body: STATUS },
    });
    const { code, err } = await agent.run(["deregister", "web"]);
    expect(code).toBe(2);
    expect(err).toContain("web has 2 instances on this agent (a-8080, a-2)");
  });
});

describe("commands for the agent", () => {
  it.each([
    ["join [::1]:7946", "POST /v1/join", { address: "[::1]:7946" }],
    ["forget b", "DELETE /v1/members/b", undefined],
    [
      "forward web 127.0.0.1:9",
      "PUT /v1/forwards",
      { service: "default/web", listen: "127.0.0.1:9" },
    ],
    ["forward web --remove", "DELETE /v1/forwards", { service: "default/web" }],
    ["reload", "POST /v1/reload", undefined],
  ])("%s", async (text, route, body) => {
    const answer = { changed: ["zone"], ignored: ["bind"] };
    await using agent = await FakeAgent.start({ [route]: { body: answer } });
    const { code, out } = await agent.run(text.split(" "));
    expect(code).toBe(0);
    expect(out).not.toBe("");
    expect(agent.received[0]?.body).toEqual(body);
    const json = await agent.run([...text.split(" "), "--json"]);
    expect(JSON.parse(json.out)).toEqual(answer);
  });

  it.each([
    ["join x:y"],
    ["join 10.0.0.1:0"],
    ["forward web"],
    ["forward web x"],
    ["forward --remove"],
  ])("%s is wrong usage", async (text) => {
    expect((await grapevine(text.split(" "))).code).toBe(2);
  });

  it("leave returns once the agent has exited", async () => {
    const agent = await FakeAgent.start({
      "GET /v1/status": { body: STATUS },
      "POST /v1/leave": () => {
        setTimeout(() => agent.close(), 100);
        return { body: { left: true } };
      },
    });
    await using _closing = agent;
    const { code, out } = await agent.run(["leave"]);
    expect([code, out]).toEqual([0, "the agent has left the mesh\n"]);
    expect((await agent.run(["status"])).code).toBe(1);
  });
});

describe("streams", () => {
  const event = JSON.stringify({
    seq: 1,
    time: "2026-11-22T10:00:00.000Z",
    type: "member.dead",
    member: "b",
  });

  it("print events line by line until the agent stops", async () => {
    await using agent = await FakeAgent.start({}, (path, webSocket) => {
      expect(path).toBe("/v1/events");
      for (let at = 0; at < 1_000; at += 1) webSocket.send(event);
      webSocket.close(1001);
    });
    const json = await agent.run(["events", "--json"]);
    expect(json.code).toBe(0);
    expect(json.out).toBe(`${event}\n`.repeat(1_000));
    const text = await agent.run(["events"]);
    expect(text.out.split("\n")[0]).toBe("10:00:00.000  member.dead           member=b");
  });

  it("end without an error when the reader closes the pipe", async () => {
    const stop = new AbortController();
    await using agent = await FakeAgent.start({}, (_path, webSocket) => webSocket.send(event));
    const options = { signal: stop.signal, onOut: () => stop.abort() };
    expect(await agent.run(["events"], options)).toMatchObject({ code: 0, err: "" });
  });

  it("fail when the connection breaks", async () => {
    await using agent = await FakeAgent.start({}, (_path, webSocket) => webSocket.terminate());
    const { code, err } = await agent.run(["monitor", "--level", "debug"]);
    expect(code).toBe(1);
    expect(err).toContain("the agent closed the stream");
  });

  it("format log entries", async () => {
    const line = JSON.stringify({
      time: "2026-11-22T10:00:00.000Z",
      level: "warn",
      msg: "hello",
      peer: "b",
    });
    await using agent = await FakeAgent.start({}, (path, webSocket) => {
      expect(path).toBe("/v1/logs?level=info");
      webSocket.send(line);
      webSocket.close(1000);
    });
    expect((await agent.run(["monitor"])).out).toBe("10:00:00.000 WARN  hello peer=b\n");
    expect((await agent.run(["monitor", "--level", "loud"])).code).toBe(2);
  });
});

describe("an agent that cannot be reached", () => {
  it("is reported with its socket and how to start one", async () => {
    const env = { GRAPEVINE_SOCKET: "/nonexistent/agent.sock" };
    const { code, out, err } = await grapevine(["members"], { env });
    expect([code, out]).toEqual([1, ""]);
    expect(err).toContain("no agent is running at /nonexistent/agent.sock");
    expect(err).toContain("grapevine agent --dev");
  });

  it("is reported if the path is not a socket", async () => {
    const file = join(tmpdir(), `grapevine-file-${process.pid}`);
    writeFileSync(file, "");
    const { code, err } = await grapevine(["members", "--socket", file]);
    expect(code).toBe(1);
    expect(err).toContain(file);
  });

  it("shows the problem and the remedy from the agent's answer", async () => {
    await using agent = await FakeAgent.start({});
    const { code, err } = await agent.run(["services", "web"]);
    expect(code).toBe(1);
    expect(err).toBe("grapevine: nothing is there\n  look elsewhere\n");
    const json = await agent.run(["services", "web", "--json"]);
    expect(JSON.parse(json.out)).toMatchObject({ error: { code: "not_found" } });
  });
});
