/** Actors over HTTP on real agents, with the examples of docs/guides/actors.md. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import {
  type AnyActorDefinition,
  connect,
  createNode,
  defineActor,
  withOptions,
} from "../../index.ts";
import { type AgentProcess, Fleet, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { Hosts } from "./hosts.ts";

const pathOf = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url));
const GUIDE = readFileSync(pathOf("docs/guides/actors.md"), "utf8").split("\n## HTTP\n")[1] ?? "";
const blockOf = (language: string) => GUIDE.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";

async function stockOfGuide({ directory }: Fleet): Promise<AnyActorDefinition> {
  const file = join(directory, "stock.ts");
  writeFileSync(file, blockOf("ts").replace('"grapevine"', JSON.stringify(pathOf("index.ts"))));
  return (await import(file)).Stock;
}

async function apply(fleet: Fleet, agent: AgentProcess, yaml: string): Promise<void> {
  const file = join(fleet.directory, "policy.yaml");
  writeFileSync(file, yaml);
  expect(await fleet.command(agent, ["policy", "apply", "-f", file])).toMatchObject({ code: 0 });
}

function post(proxy: string, url: string, body = "", headers: Record<string, string> = {}) {
  const [host, port] = proxy.split(":");
  const [, , authority] = url.split("/");
  const all = { host: authority, ...headers };
  return request({ host, port, method: "POST", path: url, headers: all, body });
}

function answers(status: number, ...call: Parameters<typeof post>) {
  const ask = () => post(...call);
  return eventually(`${call[1]} gives ${status}`, 20_000, ask, (got) => got.status === status);
}

const closed: string[] = [];
const Echo = defineActor(
  "echo",
  (ctx) => ({
    echo: async (...args: unknown[]) => ({ key: ctx.self.key, args }),
    nothing: async () => {},
    hidden: async () => "secret",
    hang: () => new Promise(() => {}),
    async fail() {
      throw new TypeError("broken");
    },
    count: async (last: number) =>
      ctx.stream(async function* () {
        try {
          for (let at = 1; at <= last; at += 1) yield { at };
        } finally {
          closed.push(ctx.self.key);
        }
      }),
  }),
  { http: ["echo", "nothing", "fail", "count", "hang", "missing"], stuckMs: 1_000 },
);

it("runs the guide's commands and route against a program on another host", async () => {
  await using fleet = new Fleet();
  const a = await fleet.agent("a", { args: ["--data-threads", "1"] });
  const b = await fleet.agent("b", { join: a.bind });
  const store = join(fleet.directory, "actors.db");
  await using _host = await connect({
    socket: b.socket,
    actors: [await stockOfGuide(fleet)],
    store,
  });
  await answers(422, a.proxy, "http://actor--stock.mesh/tea/take");
  const env = { PATH: process.env["PATH"], http_proxy: `http://${a.proxy}` };
  const steps = [...blockOf("sh").matchAll(/^\$ (curl .*)\n(.*\n)/gm)];
  expect(steps).toHaveLength(4);
  for (const [, command = "", output] of steps) {
    expect((await promisify(execFile)("sh", ["-c", command], { env })).stdout).toBe(output);
  }
  const key = { "idempotency-key": '"order-17"' };
  const reused = await post(a.proxy, "http://actor--stock.mesh/tea/take", "[1]", key);
  expect([reused.status, JSON.parse(reused.text).error]).toEqual([422, "idempotency_conflict"]);

  await apply(fleet, a, blockOf("yaml"));
  const routed = "http://store.mesh/stock/tea/take";
  expect((await answers(200, a.proxy, routed, "[1]")).value.text).toBe('{"left":4}\n');

  const policy = (kind: string, name: string, spec: object) =>
    JSON.stringify({ apiVersion: "grapevine.dev/v1", kind, metadata: { name }, spec });
  const added = await fleet.command(a, ["workload", "add", "default/till", "--json"]);
  const { password } = new URL(JSON.parse(added.stdout).proxy);
  const till = { "proxy-authorization": `Basic ${btoa(`default.till:${password}`)}` };
  const allow = [{ from: ["default/till"], methods: ["take"] }];
  const targetRefs = [{ kind: "Actor", name: "stock" }];
  await apply(fleet, a, policy("AccessPolicy", "stock", { targetRefs, allow }));
  const denied = (await answers(403, a.proxy, routed)).value;
  expect(denied.headers["grapevine-error"]).toMatch(/^access_denied/);
  // A name without its password proves nothing.
  const claimed = { "proxy-authorization": `Basic ${btoa("default.till:")}` };
  expect((await post(a.proxy, routed, "[1]", claimed)).status).toBe(403);
  expect((await post(a.proxy, routed, "[1]", till)).text).toBe('{"left":3}\n');

  const front = { targetRefs: [{ name: "store" }] };
  const rules = { allow: [{ from: ["default/till"] }], deny: [{ paths: ["/stock/gold/*"] }] };
  await apply(fleet, a, policy("AccessPolicy", "store", { ...front, ...rules }));
  await answers(403, a.proxy, "http://store.mesh/stock/gold/take", "", till);
  await answers(422, a.proxy, routed, "", till);
  await apply(
    fleet,
    a,
    policy("RateLimit", "store", { ...front, limit: { requests: 4, interval: "1m" } }),
  );
  await answers(429, a.proxy, routed, "", till);
}, 90_000);

it("answers odd requests clearly, for actors in an embedded node", async () => {
  await using fleet = new Fleet();
  const a = await fleet.agent("a", { args: ["--data-threads", "0", "--label", "gateway=true"] });
  const options = { dev: true, name: "node", join: [a.bind], httpProxy: "127.0.0.1:0" };
  await using node = await createNode({ ...options, actors: [Echo] });
  const base = "http://actor--echo.mesh";
  await answers(204, a.proxy, `${base}/k/nothing`);
  const large = JSON.stringify(["x".repeat(300_000)]);
  const chunked = { "transfer-encoding": "chunked" };
  const cases: [
    path: string,
    body: string,
    status: number,
    text: RegExp,
    Record<string, string>?,
  ][] = [
    [
      "/a%2Fb%20%E2%82%AC%00/echo",
      '[1,{"a":null}]',
      200,
      /^{"key":"a\/b €\\u0000","args":\[1,{"a":null}\]}/,
    ],
    [
      "/k/echo",
      JSON.stringify(["x".repeat(200_000)]),
      200,
      /x{200000}/,
      { expect: "100-continue" },
    ],
    ["/k/echo", "[1", 400, /not JSON/],
    ["/k/echo", "{}", 400, /array of arguments/],
    ["/k/echo", "[".repeat(5_000) + "]".repeat(5_000), 400, /cannot be sent/],
    ["/k/echo", '[{"__proto__":{"a":1}}]', 200, /{"__proto__":{"a":1}}/],
    ["/k/echo?a=1", "", 400, /query/],
    ["/%ff/echo", "", 400, /UTF-8/],
    [`/${"k".repeat(1_025)}/echo`, "", 400, /1024 bytes/],
    ["/k/echo", "", 400, /no state/, { "idempotency-key": "1" }],
    ["/k/echo", "", 400, /Idempotency-Key/, { "idempotency-key": "" }],
    ["/k/echo", large, 413, /262144 bytes/],
    ["/k/echo", large, 413, /262144 bytes/, chunked],
    ["/k/echo", "[]", 415, /compressed/, { "content-encoding": "gzip" }],
    ["/a/b/echo", "", 404, /%2F/],
    ["/k/hidden", "", 404, /option http/],
    ["/k/missing", "", 404, /unknown_method/],
    ["/k/fail", "", 500, /"name":"TypeError","message":"broken"/],
    ["/k/count", "[2]", 200, /^{"at":1}\n{"at":2}\n$/],
  ];
  for (const proxy of [a.proxy, node.addresses.proxy]) {
    for (const [path, body, status, text, headers] of cases) {
      const answer = await post(proxy, base + path, body, headers);
      const expected = { path, status, text: expect.stringMatching(text) };
      expect({ path, status: answer.status, text: answer.text }).toEqual(expected);
    }
  }
  const [host, port] = a.proxy.split(":");
  const headers = { host: "actor--echo.mesh" };
  const got = await request({ host, port, path: `${base}/k/echo`, headers });
  expect([got.status, got.headers.allow]).toEqual([405, "POST"]);
  const absent = await post(a.proxy, "http://actor--nobody.mesh/k/echo");
  expect([absent.status, absent.text]).toEqual([503, expect.stringMatching(/no live agent/)]);

  const edge = await freePort();
  const listeners = [{ name: "http", protocol: "HTTP", port: edge }];
  const specs = {
    Gateway: { gatewayClassName: "grapevine", listeners, addresses: [{ value: "127.0.0.1" }] },
    HTTPRoute: {
      parentRefs: [{ name: "edge" }],
      rules: [{ backendRefs: [{ group: "grapevine.dev", kind: "Actor", name: "echo" }] }],
    },
  };
  const apiVersion = "gateway.networking.k8s.io/v1";
  const objects = Object.entries(specs).map(([kind, spec]) => ({
    apiVersion,
    kind,
    metadata: { name: "edge" },
    spec,
  }));
  await fleet.api(a, "PUT", "/v1/policies", { objects });
  const fromOutside = () =>
    request({ host, port: edge, method: "POST", path: "/k/echo", body: "[1]" }).catch(String);
  await expect
    .poll(fromOutside, { timeout: 20_000 })
    .toMatchObject({ text: '{"key":"k","args":[1]}\n' });

  const endless = http.request({ host, port, method: "POST", path: `${base}/left/count`, headers });
  const [response] = await once(endless.end("[1e15]"), "response");
  await once(response, "data");
  endless.destroy();
  await expect.poll(() => closed, { timeout: 20_000 }).toContain("left");
  const late = await post(a.proxy, `${base}/stuck/hang`);
  expect([late.status, JSON.parse(late.text)]).toMatchObject([504, { saved: "unknown" }]);
}, 90_000);

it("counts no failure for a subscriber that leaves, and answers 503 once the only host's agent is dead", async () => {
  const Room = defineActor(
    "room",
    (ctx) => ({ watch: async () => ctx.topic("lines").subscribe(), ping: async () => {} }),
    { http: ["watch", "ping"] },
  );
  await using fleet = new Fleet();
  const a = await fleet.agent("a");
  const b = await fleet.agent("b", { join: a.bind });
  await using _host = await connect({ socket: b.socket, actors: [Room], onProblem() {} });
  const base = "http://actor--room.mesh/k";
  await answers(204, a.proxy, `${base}/ping`);
  await using caller = await connect({ socket: a.socket, onProblem() {} });
  const stop = new AbortController();
  const lines = await caller.actor(Room, "k")[withOptions]({ signal: stop.signal }).watch();
  const waiting = lines[Symbol.asyncIterator]().next();
  await sleep(300);
  stop.abort();
  await expect(waiting).rejects.toMatchObject({ short: "canceled" });
  await sleep(1_000);
  const metrics = await (await fetch(`http://${a.admin}/metrics`)).text();
  expect(metrics).toMatch(/grapevine_actor_calls_total.*outcome="ok"/);
  expect(metrics).not.toContain('outcome="actor_moved"');

  b.child.kill("SIGKILL");
  const status = () => fleet.api(a, "GET", "/v1/status");
  await expect.poll(status, { timeout: 30_000 }).toMatchObject({ members: { dead: 1 } });
  const { status: code, text } = await post(a.proxy, `${base}/ping`);
  expect([code, text]).toEqual([503, expect.stringMatching(/no live agent/)]);
}, 90_000);

it.skipIf(process.getuid?.() !== 0)(
  "is called by name, and through a tunnel",
  async () => {
    await using hosts = new Hosts("a");
    hosts.ip("a", "addr add 10.9.0.1/24 dev eth0");
    const flags = ["--dns", "127.0.0.1:53", "--dns-forward", "off", "--vip", "127.77.0.0/16"];
    const { socket } = await hosts.start("a", flags);
    await using _host = await connect({ socket, actors: [Echo] });
    const name = "actor--echo.mesh";
    const lookUp = `dns.setServers(["127.0.0.1"]); dns.resolve4("${name}", (_, all = []) => console.log(all.join()))`;
    const resolve = () => hosts.run("a", process.execPath, "--eval", lookUp);
    const address = await hosts.until("an address", 20_000, resolve, (text) => text.trim() !== "");
    const curl = (...flags: string[]) =>
      hosts.run("a", "curl", "-sm", "10", "-d", "[1]", ...flags, `http://${name}/k/echo`);
    const byName = ["--noproxy", "*", "--resolve", `${name}:80:${address.trim()}`];
    const expected = '{"key":"k","args":[1]}\n';
    expect(await curl(...byName)).toBe(expected);
    expect(await curl(...byName, "--http2-prior-knowledge")).toBe(expected);
    expect(await curl("--noproxy", "", "--proxytunnel", "-x", "127.0.0.1:15001")).toBe(expected);
  },
  90_000,
);
