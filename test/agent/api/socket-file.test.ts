import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, afterEach, beforeEach, describe, expect, it } from "vitest";
import { route } from "../../../agent/api/route.ts";
import { LocalApi } from "../../../agent/api/server.ts";
import type { NodeStatus } from "../../../agent/api/status.ts";
import { findSocket } from "../../../agent/config/paths.ts";
import { bareApi, call } from "./client.ts";

const folder = mkdtempSync(join(tmpdir(), "gv-sock-"));
const routes = [route("GET /v1/status", () => ({ name: "a", pid: process.pid }) as NodeStatus)];
const apis: LocalApi[] = [];
afterEach(async () => {
  for (const api of apis.splice(0)) await api.close();
});
afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

async function start(socketPath: string, socketGroup?: string): Promise<LocalApi> {
  const api = new LocalApi({ ...bareApi(routes), socketPath, socketGroup });
  await api.start();
  apis.push(api);
  return api;
}

const mode = (path: string) => (statSync(path).mode & 0o777).toString(8);

describe("the socket's file", () => {
  it("is accessible only to its owner, and removed on close", async () => {
    const path = join(folder, "new", "deep", "agent.sock");
    const api = await start(path);
    expect([mode(path), mode(join(folder, "new", "deep"))]).toEqual(["600", "700"]);
    expect(readdirSync(join(folder, "new", "deep"))).toEqual(["agent.sock"]);
    await api.close();
    expect(existsSync(path)).toBe(false);
  });

  it("can be made accessible to a group", async () => {
    const path = join(folder, "group", "agent.sock");
    await start(path, `${process.getgid?.()}`);
    expect([mode(path), mode(join(folder, "group"))]).toEqual(["660", "750"]);
    await expect(start(join(folder, "g.sock"), "no-such-group")).rejects.toThrow("does not exist");
  });

  describe("in the world-writable temporary directory", () => {
    const before = process.env["TMPDIR"];
    const uid = process.getuid?.() ?? 0;
    let home: string;
    let path: string;
    beforeEach(() => {
      process.env["TMPDIR"] = mkdtempSync(join(folder, "tmp-"));
      home = join(tmpdir(), `grapevine-${uid}`);
      path = join(home, "agent.sock");
    });
    afterEach(() => {
      if (before === undefined) delete process.env["TMPDIR"];
      else process.env["TMPDIR"] = before;
    });

    it("is created and found in a directory that only its user can access", async () => {
      await start(path);
      expect(mode(home)).toBe("700");
      expect(findSocket(path, {})).toBe(path);
    });

    it.each([
      ["is a symbolic link", "is not a directory", () => symlinkSync(folder, home)],
      ["is accessible to others", "is accessible to other users", () => mkdirSync(home)],
    ])("is neither created nor used if the directory %s", async (_what, why, prepare) => {
      prepare();
      if (!lstatSync(home).isSymbolicLink()) chmodSync(home, 0o755);
      writeFileSync(path, "");
      const refusal = { short: "forbidden", message: expect.stringContaining(why) };
      await expect(start(path)).rejects.toMatchObject(refusal);
      expect(() => findSocket(path, {})).toThrow(expect.objectContaining(refusal));
    });

    it("is not used if the directory belongs to another user", () => {
      const host = { uid: uid + 1, home: "/", temporary: tmpdir() };
      const foreign = join(tmpdir(), `grapevine-${uid + 1}`, "agent.sock");
      mkdirSync(dirname(foreign), { mode: 0o700 });
      writeFileSync(foreign, "");
      expect(() => findSocket(foreign, {}, host)).toThrow(/belongs to another user/);
    });
  });

  it("is not taken from a running agent, which the error names", async () => {
    const path = join(folder, "live.sock");
    await start(path);
    await expect(start(path)).rejects.toMatchObject({
      short: "socket_in_use",
      message: expect.stringContaining(`a running agent (a, pid ${process.pid})`),
    });
    expect((await call(path, "GET", "/v1/status")).status).toBe(200);
  });

  it("is not taken from another running program", async () => {
    const path = join(folder, "other.sock");
    const other = createServer((socket) => socket.on("error", () => undefined).end("hello"));
    await new Promise<void>((resolve) => other.listen(path, resolve));
    await expect(start(path)).rejects.toThrow("another process");
    other.close();
  });

  it("is taken over from an agent that was killed", async () => {
    const path = join(folder, "killed.sock");
    const source = `
      require("node:net").createServer().listen(${JSON.stringify(path)}, () => console.log("up"));
    `;
    const child = spawn(process.execPath, ["-e", source], { stdio: ["ignore", "pipe", "inherit"] });
    await once(child.stdout, "data");
    child.kill("SIGKILL");
    await once(child, "exit");
    expect(existsSync(path)).toBe(true);
    await start(path);
    expect((await call(path, "GET", "/v1/status")).status).toBe(200);
  });

  it("goes to exactly one of many agents that start at the same time", async () => {
    const path = join(folder, "race.sock");
    const results = await Promise.allSettled(Array.from({ length: 8 }, () => start(path)));
    expect(results.filter((result) => result.status === "fulfilled")).toHaveLength(1);
    expect((await call(path, "GET", "/v1/status")).status).toBe(200);
    expect(readdirSync(folder).filter((name) => name.startsWith("."))).toEqual([]);
  });

  it("is not removed if another file has replaced it", async () => {
    const path = join(folder, "replaced.sock");
    const api = await start(path);
    rmSync(path);
    writeFileSync(path, "precious");
    await api.close();
    expect(statSync(path).isFile()).toBe(true);
    await expect(start(path)).rejects.toMatchObject({
      short: "socket_in_use",
      message: expect.stringContaining("is not a socket"),
    });
  });

  it.each(["file/agent.sock", "/proc/nowhere/agent.sock", "/proc/agent.sock"])(
    "in a place where it cannot be created, %s, is an error with a remedy",
    async (place) => {
      writeFileSync(join(folder, "file"), "");
      const path = place.startsWith("/") ? place : join(folder, place);
      await expect(start(path)).rejects.toMatchObject({
        short: "invalid_argument",
        message: expect.stringMatching(
          /^cannot create the socket .*; choose another path with --socket$/,
        ),
      });
    },
  );

  it("has a path within the system's length limit", async () => {
    await expect(start(join(folder, "x".repeat(120)))).rejects.toMatchObject({
      short: "invalid_argument",
      message: expect.stringContaining("too long"),
    });
    const longest = join(folder, "y".repeat(107 - folder.length - 1));
    await start(longest);
    expect((await call(longest, "GET", "/v1/status")).status).toBe(200);
  });
});
