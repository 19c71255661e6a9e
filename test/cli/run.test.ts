import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { programEnvironment } from "../../cli/commands/run.ts";
import { httpsRoute } from "../../cli/proxy-variables.ts";
import { FakeAgent } from "./terminal.ts";

const CLI = fileURLToPath(new URL("../../cli/grapevine.js", import.meta.url));
const INSTANCE = "/v1/services/default/web/a-8080";

async function fakeAgent(onDelete: () => void = () => undefined): Promise<FakeAgent> {
  const body = { id: "a-8080" };
  return await FakeAgent.start({
    "GET /v1/status": { body: { addresses: { proxy: "127.0.0.1:15001" } } },
    "PUT /v1/services/default/web/_": { status: 201, body },
    "PUT /v1/workloads/default/web": { body: { proxy: "http://default.web:x@127.0.0.1:15001" } },
    [`DELETE ${INSTANCE}`]: () => {
      onDelete();
      return { body };
    },
  });
}

interface Running {
  readonly child: ChildProcess;
  readonly output: () => string;
  readonly errors: () => string;
  readonly ended: Promise<{ code: number | null }>;
}

/** `grapevine run web …` as a process, with a program in JavaScript. */
function start(agent: FakeAgent, program: string, ...flags: string[]): Running {
  const args = [
    CLI,
    "run",
    "web",
    "--port",
    "8080",
    ...flags,
    "--",
    process.execPath,
    "-e",
    program,
  ];
  const env = { ...process.env, GRAPEVINE_SOCKET: agent.socket, http_proxy: "http://old:1" };
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  let errors = "";
  child.stdout?.on("data", (chunk) => {
    output += String(chunk);
  });
  child.stderr?.on("data", (chunk) => {
    errors += String(chunk);
  });
  const ended = once(child, "close").then(([code]) => ({ code: code as number | null }));
  return { child, output: () => output, errors: () => errors, ended };
}

async function until(running: Running, text: string): Promise<void> {
  while (!running.output().includes(text)) await once(running.child.stdout as never, "data");
}

const asked = (agent: FakeAgent) => agent.received.map(({ method, path }) => `${method} ${path}`);

describe("run", () => {
  it("registers with a lease, runs the program, deregisters and exits with its exit code", async () => {
    await using agent = await fakeAgent();
    const program =
      "const e = process.env; console.log(e.http_proxy, e.GRAPEVINE_SERVICE, e.GRAPEVINE_INSTANCE); process.exit(7)";
    const running = start(agent, program);
    expect(await running.ended).toEqual({ code: 7 });
    expect(running.output()).toBe("http://default.web:x@127.0.0.1:15001 default/web a-8080\n");
    expect(running.errors()).toBe("");
    expect(asked(agent)).toEqual([
      "GET /v1/status",
      "PUT /v1/services/default/web/_",
      "PUT /v1/workloads/default/web",
      `DELETE ${INSTANCE}`,
    ]);
    expect(agent.received[1]?.body).toEqual({
      ports: [{ port: 8080 }],
      check: { type: "tcp", intervalMs: 1_000 },
      leaseMs: 10_000,
    });
  });

  it("deregisters before the program receives the signal", async () => {
    const order: string[] = [];
    await using agent = await fakeAgent(() => order.push("deregistered"));
    const program =
      'process.on("SIGTERM", () => { console.log("told"); process.exit(3); }); console.log("up"); setInterval(() => {}, 1000)';
    const running = start(agent, program);
    await until(running, "up\n");
    running.child.stdout?.on("data", (chunk) => {
      if (String(chunk).includes("told")) order.push("told");
    });
    running.child.kill("SIGTERM");
    expect(await running.ended).toEqual({ code: 3 });
    expect(order).toEqual(["deregistered", "told"]);
    expect(asked(agent).filter((line) => line.startsWith("DELETE"))).toHaveLength(1);
  });

  it("keeps the registration on other signals, and reports a killed program", async () => {
    await using agent = await fakeAgent();
    const program =
      'process.on("SIGHUP", () => console.log("hup")); console.log("up"); setInterval(() => {}, 1000)';
    const running = start(agent, program, "--json");
    while (!running.errors().includes("up\n")) await once(running.child.stderr as never, "data");
    running.child.kill("SIGHUP");
    while (!running.errors().includes("hup\n")) await once(running.child.stderr as never, "data");
    expect(asked(agent)).toHaveLength(3);
    running.child.kill("SIGINT");
    expect(await running.ended).toEqual({ code: 130 });
    expect(JSON.parse(running.output())).toEqual({
      service: "web",
      instance: "a-8080",
      exitCode: 130,
      signal: "SIGINT",
    });
  });

  it("deregisters if the program does not exist", async () => {
    await using agent = await fakeAgent();
    const { code, err } = await agent.run(["run", "web", "--port", "1", "--", "/no/such/program"]);
    expect(code).toBe(1);
    expect(err).toContain('program "/no/such/program" not found');
    expect(asked(agent).at(-1)).toBe(`DELETE ${INSTANCE}`);
  });

  it("does not run the program if registration fails", async () => {
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { addresses: { proxy: "off" } } },
    });
    const { code, out } = await agent.run(["run", "web", "--port", "1", "--", "/no/such/program"]);
    expect([code, out]).toEqual([1, ""]);
    expect(asked(agent)).toHaveLength(2);
  });
});

describe("the environment of the program", () => {
  const facts = {
    proxy: "http://127.0.0.1:1",
    socket: "/s",
    service: "default/web",
    workload: "default/web",
    instance: "i",
  };

  it("routes through the proxy, except for this host", () => {
    expect(programEnvironment({ NO_PROXY: "a.example", HOME: "/h" }, facts)).toMatchObject({
      HOME: "/h",
      http_proxy: "http://127.0.0.1:1",
      HTTP_PROXY: "http://127.0.0.1:1",
      no_proxy: "a.example,localhost,127.0.0.1,::1",
      NODE_USE_ENV_PROXY: "1",
      GRAPEVINE_SOCKET: "/s",
    });
  });

  it.each([
    [{}, "direct"],
    [{ https_proxy: "http://default.other:x@127.0.0.1:1" }, "agent"],
    [{ https_proxy: "http://company:3128" }, "http://company:3128/"],
    [{ HTTPS_PROXY: "company:3128" }, "http://company:3128/"],
    [{ https_proxy: "company" }, undefined],
    [{ https_proxy: "socks5://company:1080" }, undefined],
    [{ ALL_PROXY: "socks5://company:1080" }, undefined],
    [{ https_proxy: "" }, undefined],
  ])("with %j sends HTTPS this way: %s", (env, expected) => {
    expect(httpsRoute(env, facts.proxy)?.toString()).toBe(expected);
  });

  it("leaves HTTPS and Java alone without a relay", () => {
    const names = Object.keys(programEnvironment({}, facts));
    expect(names.filter((name) => /https|grpc|java/i.test(name))).toEqual([]);
  });

  it.each([
    [{}, facts.proxy],
    [{ grpc_proxy: "http://company:3128" }, "http://company:3128"],
    [{ https_proxy: "http://company:3128" }, undefined],
  ])("with %j has the grpc_proxy %s", (env, expected) => {
    const https = "http://127.0.0.1:2";
    expect(programEnvironment(env, { ...facts, https })["grpc_proxy"]).toBe(expected);
  });

  it("leads Java to the relay, but keeps its options and a proxy of its own", () => {
    const env = { JAVA_TOOL_OPTIONS: "-Xmx1g", no_proxy: ".a.example,10.0.0.0/8" };
    const java = {
      ...facts,
      relay: "http://127.0.0.1:2",
      program: ["java", "-Dhttps.proxyHost=c"],
    };
    expect(programEnvironment(env, java)["JAVA_TOOL_OPTIONS"]).toBe(
      "-Xmx1g -Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=2 " +
        "-Dhttp.nonProxyHosts=a.example|*.a.example|localhost|127.*|[::1]",
    );
  });

  it("is unchanged if the proxy is off", () => {
    const env = programEnvironment({ http_proxy: "http://x" }, { ...facts, proxy: "off" });
    expect(env).toMatchObject({ http_proxy: "http://x", GRAPEVINE_INSTANCE: "i" });
    expect(env["no_proxy"]).toBeUndefined();
  });
});
