/** Clients and services that are slow or greedy: an agent must serve the others meanwhile. */
import { readFileSync } from "node:fs";
import * as http from "node:http";
import type { Socket } from "node:net";
import { describe, expect, it } from "vitest";
import { latencyMs, offer, pair, raw } from "../../integration/service-under-pressure.ts";
import { type AgentProcess, type Answer, Fleet, get } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

function residentMiB({ pid }: AgentProcess): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

/** The longest median under pressure, given that of a quiet agent on this machine. */
const patienceMs = (quietMs: number) => Math.max(500, 50 * quietMs);

/** Everything that the client receives until its connection ends. */
function answerTo(client: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    client.on("data", (chunk) => {
      text += chunk;
    });
    client.on("close", () => resolve(text));
  });
}

describe("clients and services that are slow or greedy", () => {
  it("affect only their own connections, and use little memory", async () => {
    await using fleet = new Fleet();
    const piece = Buffer.alloc(64 * 1024);
    const [a, b] = await pair(fleet, (request, response) => {
      if (request.url !== "/endless") {
        response.end("ok");
        return;
      }
      const more = () => {
        while (!response.destroyed && response.write(piece));
      };
      response.on("drain", more);
      more();
    });
    const quietMs = await latencyMs(a);
    const before = [residentMiB(a), residentMiB(b)];
    const loris = Array.from({ length: 300 }, () => raw(a));
    const answers = loris.map(answerTo);
    for (const client of loris) client.write("GET / HTTP/1.1\r\nHost: web.mesh\r\nX: ");
    const drip = setInterval(() => {
      // Writing to a client that was answered would reset its connection, and lose the answer.
      for (const client of loris) if (client.bytesRead === 0) client.write("y");
    }, 500);
    const unread = Array.from({ length: 100 }, () => raw(a).pause());
    for (const client of unread) client.write("GET /endless HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
    await sleep(2_000);
    const busyMs = await latencyMs(a);
    const after = [residentMiB(a), residentMiB(b)];
    clearInterval(drip);
    expect((await Promise.all(answers)).every((text) => text.includes(" 408 "))).toBe(true);
    for (const client of unread) client.destroy();
    expect(busyMs).toBeLessThan(patienceMs(quietMs));
    for (const [at, now] of after.entries()) expect(now - (before[at] ?? 0)).toBeLessThan(250);
  });

  it("can pipeline 5,000 requests, which are answered in order while others are served", async () => {
    await using fleet = new Fleet();
    const [a] = await pair(fleet, (request, response) => response.end(request.url));
    const quietMs = await latencyMs(a);
    const count = 5_000;
    const client = raw(a);
    let seen = 0;
    let rest = "";
    let inOrder = true;
    const done = new Promise<void>((resolve) => {
      client.on("data", (chunk) => {
        rest += chunk.toString("latin1");
        const pattern = /\r\n\r\n\/(\d+)/g;
        let end = 0;
        for (let match = pattern.exec(rest); match !== null; match = pattern.exec(rest)) {
          if (pattern.lastIndex === rest.length) break;
          inOrder &&= Number(match[1]) === seen;
          seen += 1;
          end = pattern.lastIndex;
        }
        rest = rest.slice(end);
        if (seen >= count - 1) resolve();
      });
    });
    const requests = Array.from(
      { length: count },
      (_, at) => `GET /${at} HTTP/1.1\r\nHost: web.mesh\r\n\r\n`,
    );
    client.write(requests.join(""));
    const busyMs = await latencyMs(a, 50);
    const seenMeanwhile = seen;
    await done;
    client.destroy();
    expect(inOrder).toBe(true);
    expect(seenMeanwhile).toBeLessThan(count);
    expect(busyMs).toBeLessThan(patienceMs(quietMs));
  }, 120_000);

  it("can send headers of nearly 64 KiB over a link, and get an error beyond the limit", async () => {
    await using fleet = new Fleet();
    const [a] = await pair(fleet, (request, response) => {
      response.end(String(JSON.stringify(request.rawHeaders).length));
    });
    const ask = async (bytes: number) => {
      const client = raw(a);
      const answer = answerTo(client);
      client.write(
        `GET / HTTP/1.1\r\nHost: web.mesh\r\nConnection: close\r\nX: ${"a".repeat(bytes)}\r\n\r\n`,
      );
      return await answer;
    };
    expect(await ask(15_000)).toContain(" 200 ");
    // Node's own server accepts 16 KiB: the agent forwards the headers, and the instance refuses
    // them.
    expect(await ask(64_000)).toContain(" 431 ");
    const refused = await ask(65_536);
    expect(refused).toContain(" 431 ");
    expect(refused).toContain("grapevine-error: header_too_large");
  });

  it("can exceed the streams of a link: further ones are refused, the others are served", async () => {
    await using fleet = new Fleet();
    const held: http.ServerResponse[] = [];
    const [a, b] = await pair(fleet, (_request, response) => response.end("ok"));
    const hold: http.RequestListener = (_request, response) => void held.push(response);
    await offer(fleet, b, hold, "slow");
    await offer(fleet, b, hold, "slower");
    for (const name of ["slow", "slower"]) {
      await eventually(
        `${name} is known`,
        10_000,
        () => fleet.api(a, "GET", "/v1/services") as Promise<{ name: string }[]>,
        (services) => services.some((service) => service.name === name),
      );
    }
    const connections = new http.Agent({ maxSockets: 8_000 });
    const early: Answer[] = [];
    const all: Promise<Answer>[] = [];
    const ask = async (name: string, count: number, settled: number) => {
      for (let at = 0; at < count; at += 1) {
        const answer = get(a, `http://${name}.mesh/`, {}, connections);
        answer.then((first) => early.push(first));
        all.push(answer);
      }
      await eventually(
        `${settled} are held or refused`,
        30_000,
        async () => held.length + early.length,
        (sum) => sum >= settled,
      );
    };
    // One instance cannot use all streams of its link, so others behind it are served.
    await ask("slow", 5_000, 5_000);
    expect(held).toHaveLength(1_536);
    await latencyMs(a);
    await ask("slower", 1_000, 6_000);
    expect(held).toHaveLength(2_048);
    for (const { status, headers } of early) {
      expect(status).toBe(503);
      expect(headers["grapevine-error"]).toContain("overloaded");
    }
    for (const response of held) response.end("late");
    const answers = await Promise.all(all);
    expect(answers.filter(({ status }) => status === 200)).toHaveLength(2_048);
    await latencyMs(a);
  }, 120_000);

  it("can transfer 128 MiB in each direction through both agents with constant memory", async () => {
    await using fleet = new Fleet();
    const total = 128 * 1024 * 1024;
    const piece = Buffer.alloc(64 * 1024, 7);
    const [a, b] = await pair(fleet, (request, response) => {
      if (request.method === "GET" && request.url !== "/big") {
        response.end("ok");
        return;
      }
      if (request.method === "GET") {
        void pour(response, piece, total);
        return;
      }
      let bytes = 0;
      request.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
      });
      request.on("end", () => response.end(String(bytes)));
    });
    const before = [residentMiB(a), residentMiB(b)];
    let most = [0, 0];
    const watch = setInterval(() => {
      most = [a, b].map((agent, at) => Math.max(most[at] ?? 0, residentMiB(agent)));
    }, 50);
    const [host, port] = a.proxy.split(":");
    const common = { host, port, headers: { host: "web.mesh" } };
    const down = await new Promise<number>((resolve, reject) => {
      http.get({ ...common, path: "http://web.mesh/big" }, (response) => {
        let bytes = 0;
        response.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
        });
        response.on("end", () => resolve(bytes)).on("error", reject);
      });
    });
    const up = await new Promise<string>((resolve, reject) => {
      const outgoing = http.request({ ...common, method: "POST", path: "http://web.mesh/up" });
      outgoing.on("response", (response) => {
        response.setEncoding("utf8").on("data", resolve);
      });
      outgoing.on("error", reject);
      void pour(outgoing, piece, total);
    });
    clearInterval(watch);
    expect([down, up]).toEqual([total, String(total)]);
    for (const [at, peak] of most.entries()) expect(peak - (before[at] ?? 0)).toBeLessThan(160);
  }, 120_000);
});

/** Writes `total` bytes as fast as possible, and ends. */
async function pour(
  to: http.ServerResponse | http.ClientRequest,
  piece: Buffer,
  total: number,
): Promise<void> {
  for (let sent = 0; sent < total; sent += piece.length) {
    if (!to.write(piece)) await new Promise((resolve) => to.once("drain", resolve));
  }
  to.end();
}
