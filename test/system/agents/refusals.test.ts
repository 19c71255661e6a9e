/** Invalid input of every kind leads to a clear message or a refusal, and the agent survives. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import * as net from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet, get } from "../../support/fleet.ts";

const fleet = new Fleet();
let a: AgentProcess;

beforeAll(async () => {
  a = await fleet.agent("a");
});

afterAll(() => fleet[Symbol.asyncDispose]());

/** Starts an agent that must fail, and returns its output. */
async function refused(...args: string[]) {
  return await fleet.command(undefined, ["agent", "--dev", ...args], {
    GRAPEVINE_DATA_DIR: join(fleet.directory, "r"),
    GRAPEVINE_SOCKET: join(fleet.directory, "r.sock"),
    GRAPEVINE_BIND: "127.0.0.1:0",
    GRAPEVINE_LINK_BIND: "127.0.0.1:0",
    GRAPEVINE_HTTP_PROXY: "off",
  });
}

describe("an agent does not start, and says why,", () => {
  it.each([
    ["with an unknown flag", 2, ["--nmae", "x"], /unknown flag --nmae.*did you mean --name/],
    ["with a name that is no DNS label", 2, ["--name", "No_Label"], /--name: expects a DNS label/],
    ["with an address that is none", 2, ["--bind", "here"], /--bind: expects HOST:PORT/],
    [
      "where no directory can be created",
      1,
      ["--data-dir", "/proc/no"],
      /cannot use the data directory \/proc\/no:/,
    ],
    [
      "where no socket can be created",
      1,
      ["--socket", "/proc/no.sock"],
      /cannot create the socket/,
    ],
  ])("%s", async (_, code, args, message) => {
    const result = await refused(...args);
    expect(result.stderr).toMatch(message);
    expect(result.stderr).not.toContain("this is a bug");
    expect(result.code).toBe(code);
  });

  it("reports all errors of a configuration file", async () => {
    const config = join(fleet.directory, "wrong.yaml");
    writeFileSync(config, "bnid: 1\nservices:\n  - name: Web_\n    ports: [{port: x}]\n");
    const { code, stderr } = await refused("--config", config);
    expect(code).toBe(2);
    expect(stderr).toMatch(/wrong.yaml:1:1: unknown key "bnid"; did you mean "bind"/);
    expect(stderr).toMatch(/wrong.yaml:3:11: services\[0\].name: "Web_" is not a DNS label/);
  });

  it.each([
    ["--data-dir", () => a.dataDir, /is in use by another agent \(pid \d+\)/],
    ["--socket", () => a.socket, /is served by a running agent \(a, pid \d+\)/],
    ["--bind", () => a.bind, /--bind .* is in use by another process/],
    ["--link-bind", () => a.link, /--link-bind .* is in use by another process/],
    ["--admin", () => a.admin, /--admin .* is in use by another process/],
  ])("where %s is taken", async (flag, taken, message) => {
    const { code, stderr } = await refused(flag, taken());
    expect(stderr).toMatch(message);
    expect(code).toBe(1);
  });
});

it("an agent with --socket-group refuses targets that only its own user can reach", async () => {
  const targets = join(fleet.directory, "targets");
  const args = ["--socket-group", `${process.getgid?.()}`, "--socket-targets", targets];
  const shared = await fleet.agent("shared", { args });
  const register = (path: string) => fleet.command(shared, ["register", "web", "--unix", path]);
  const refusal = await register("/run/docker.sock");
  expect(refusal).toMatchObject({ code: 1, stderr: expect.stringContaining("--socket-targets") });
  expect(await register(join(targets, "web.sock"))).toMatchObject({ code: 0 });
});

describe("an agent with a damaged database", () => {
  it.each([
    ["garbage", randomBytes(20_000), /state.db was damaged .* has been moved to /],
    ["nothing", Buffer.alloc(0), /state.db was empty/],
  ])("of %s reports it and starts with the same identity", async (what, bytes, message) => {
    const before = await fleet.agent(`broken-${what}`);
    await fleet.command(before, ["leave"]);
    await before.exited;
    writeFileSync(join(before.dataDir, "state.db"), bytes);
    const after = await fleet.agent(`broken-${what}`);
    expect(after.id).toBe(before.id);
    expect(after.log()).toMatch(message);
    await fleet.command(after, ["leave"]);
  });
});

describe("an agent that receives garbage", () => {
  const GARBAGE = [
    randomBytes(50_000),
    Buffer.from("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
    Buffer.from("\x13/multistream/1.0.0\n\x07/noise\n"),
    Buffer.from([0xff, 0xff, ...randomBytes(300)]),
    Buffer.from([0, 0]),
    Buffer.alloc(0),
  ];

  function send(where: net.NetConnectOpts, bytes: Buffer): Promise<void> {
    return new Promise((resolve) => {
      const socket = net.connect(where);
      socket.on("error", () => {});
      socket.on("close", () => resolve());
      socket.on("connect", () => socket.end(bytes));
      socket.resume();
    });
  }

  it("on any of its ports keeps running", async () => {
    const port = await fleet.server((_, response) => response.end("ok"));
    await fleet.api(a, "PUT", "/v1/services/default/web/one", { ports: [{ port }] });
    const places: net.NetConnectOpts[] = [a.bind, a.link, a.proxy, a.admin].map((address) => {
      const [host = "", number] = address.split(":");
      return { host, port: Number(number) };
    });
    const all = [...places, { path: a.socket }];
    await Promise.all(all.flatMap((place) => GARBAGE.map((bytes) => send(place, bytes))));
    expect(await get(a, "http://web.mesh/")).toMatchObject({ status: 200, text: "ok" });
    expect(await fleet.api(a, "GET", "/v1/status")).toMatchObject({ ready: true });
    const b = await fleet.agent("b", { join: a.bind });
    expect((await fleet.command(b, ["join", a.bind])).code).toBe(0);
    expect(a.child.exitCode).toBeNull();
    expect(a.log()).not.toMatch(/uncaught exception|unhandled rejection/);
  });
});
