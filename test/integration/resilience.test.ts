/**
 * Agents under adverse conditions: no file descriptors, a full disk, no CPU time for seconds, an
 * instance that only fails. An agent must keep running, report the problem, and lose nothing that it
 * has acknowledged.
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import { type Answer, Fleet, get } from "../support/fleet.ts";
import { eventually, until } from "../support/polling.ts";
import { latencyMs, offer, pair, raw, served } from "./service-under-pressure.ts";

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe("an agent without file descriptors", () => {
  it("keeps running, warns, and recovers when clients release them", async () => {
    await using fleet = new Fleet();
    const a = await fleet.agent("a", { descriptorsMax: 80 });
    await offer(fleet, a, (_request, response) => response.end("ok"));
    await served(a);
    const clients = Array.from({ length: 200 }, () => raw(a));
    await eventually(
      "the operator is notified",
      15_000,
      async () => a.log(),
      (log) => /80 file descriptors are in use/.test(log),
    );
    expect(a.child.exitCode).toBeNull();
    for (const client of clients) client.destroy();
    await served(a);
    expect(await fleet.api(a, "GET", "/v1/status")).toMatchObject({ ready: true });
  });
});

const canMount = (() => {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return false;
  const probe = `/tmp/grapevine-mount-${process.pid}`;
  try {
    mkdirSync(probe);
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=64k", "tmpfs", probe], { stdio: "ignore" });
    execFileSync("umount", [probe]);
    return true;
  } catch {
    return false;
  } finally {
    rmSync(probe, { recursive: true, force: true });
  }
})();

describe("a full disk", () => {
  // Mounts a small file system, which requires root on Linux, outside of unprivileged containers.
  it.runIf(canMount)("leads to clear refusals, without the loss of acknowledged data", async () => {
    await using fleet = new Fleet();
    const disk = join(fleet.directory, "disk");
    mkdirSync(disk);
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=2m", "tmpfs", disk]);
    try {
      const dataDir = join(disk, "data");
      const a = await fleet.agent("a", { dataDir });
      await offer(fleet, a, (_request, response) => response.end("ok"));
      await served(a);
      fill(disk);
      const kept: string[] = ["a"];
      let refusal = "";
      for (let at = 0; at < 60; at += 1) {
        const args = ["register", "web", "--port", "9", "--instance", `i${at}`];
        const { code, stderr } = await fleet.command(a, [...args, "--tag", `k=${"x".repeat(200)}`]);
        if (code === 0) kept.push(`i${at}`);
        else {
          refusal = stderr;
          break;
        }
      }
      expect(refusal).toMatch(/disk|full|space/i);
      expect((await get(a, "http://web.mesh/")).status).toBeGreaterThan(0);
      expect(a.child.exitCode).toBeNull();
      rmSync(join(disk, "ballast"));
      await eventually(
        "registering works again",
        5_000,
        () => fleet.command(a, ["register", "web", "--port", "9", "--instance", "later"]),
        ({ code }) => code === 0,
      );
      kept.push("later");
      a.child.kill("SIGKILL");
      await a.exited;
      const again = await fleet.agent("a", { dataDir });
      const services = (await fleet.api(again, "GET", "/v1/services/default/web")) as {
        instances: { id: string }[];
      };
      expect(services.instances.map(({ id }) => id).sort()).toEqual(kept.sort());
      again.child.kill("SIGKILL");
      await again.exited;
    } finally {
      execFileSync("umount", ["-l", disk]);
    }
  });
});

/** Writes until nothing more goes. */
function fill(disk: string): void {
  for (let size = 1024 * 1024; size >= 512; size /= 2) {
    for (;;) {
      try {
        writeFileSync(join(disk, "ballast"), Buffer.alloc(size), { flag: "a" });
      } catch {
        break;
      }
    }
  }
}

describe("an agent that the system stops for 5 s", () => {
  it("rejoins immediately, without losing acknowledged responses", async () => {
    await using fleet = new Fleet();
    const written = new Set<string>();
    const [a, b] = await pair(fleet, (request, response) => {
      written.add(request.url ?? "");
      response.end(request.url);
    });
    let serial = 0;
    const outcomes: Promise<{ path: string; answer: Answer | undefined }>[] = [];
    const timer = setInterval(() => {
      serial += 1;
      const path = `/${serial}`;
      const answer = get(a, `http://web.mesh${path}`).catch(() => undefined);
      outcomes.push(answer.then((value) => ({ path, answer: value })));
    }, 20);
    await until(() => written.size >= 25);
    b.child.kill("SIGSTOP");
    await sleep(5_000);
    b.child.kill("SIGCONT");
    const atResume = serial;
    await until(() => [...written].some((path) => Number(path.slice(1)) > atResume + 25));
    clearInterval(timer);
    for (const { path, answer } of await Promise.all(outcomes)) {
      expect(answer).toBeDefined();
      if (answer?.status !== 200) continue;
      expect(answer.text).toBe(path);
      expect(written.has(path)).toBe(true);
    }
    for (const agent of [a, b]) {
      await eventually(
        "both are alive",
        10_000,
        () => fleet.api(agent, "GET", "/v1/members") as Promise<{ status: string }[]>,
        (members) => members.filter(({ status }) => status === "alive").length === 2,
      );
    }
    await latencyMs(a);
  });
});

describe("an instance that returns only errors", () => {
  it("is ejected without affecting callers, and returns, both reported as events", async () => {
    await using fleet = new Fleet();
    const a = await fleet.agent("a");
    let isSick = true;
    const ports = await Promise.all(
      [true, false].map((maybeSick) =>
        fleet.server((_request, response) => {
          response.writeHead(maybeSick && isSick ? 500 : 200).end();
        }),
      ),
    );
    for (const [at, port] of ports.entries()) {
      await fleet.api(a, "PUT", `/v1/services/default/web/w${at}`, { ports: [{ port }] });
    }
    await served(a);
    const events: { type: string; instance?: string }[] = [];
    const stream = new WebSocket(`ws+unix://${a.socket}:/v1/events`);
    stream.on("message", (data) => events.push(JSON.parse(String(data))));
    await once(stream, "open");
    const statuses = new Set<number>();
    const announced = (type: string) =>
      eventually(
        type,
        15_000,
        async () => {
          // By name, because the agent would soon choose other instances.
          await get(a, "http://w0.web.default.mesh/");
          statuses.add((await get(a, "http://web.mesh/")).status);
          return events.map((event) => event.type);
        },
        (types) => types.includes(type),
      );
    await announced("breaker.open");
    isSick = false;
    await announced("breaker.closed");
    stream.terminate();
    expect([...statuses]).toEqual([200]);
    expect(events.map(({ type }) => type)).toEqual([
      "breaker.open",
      "breaker.half-open",
      "breaker.closed",
    ]);
    expect(events[0]).toMatchObject({ service: "default/web", instance: "w0", agent: "a" });
  });
});
