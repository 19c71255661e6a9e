/** What routes, selectors and shared connections must not switch off, on two real agents. */

import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import * as http from "node:http";
import type { Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { ServiceDetail } from "../../observe/contract.ts";
import { type AgentProcess, Fleet, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

let front: AgentProcess;
let back: AgentProcess;

beforeAll(async () => {
  front = await fleet.agent("front", {
    args: ["--dns", "127.0.0.1:0", "--vip", "127.93.0.0/16", "--label", "gateway=true"],
  });
  back = await fleet.agent("back", { join: front.bind, args: ["--data-threads", "1"] });
});

const until = async (what: string, ask: () => Promise<boolean>) =>
  void (await eventually(what, 10_000, ask, (isSo) => isSo));
const statusOf = async (host: string, path = "/") =>
  (await get(front, `http://${host}.mesh${path}`)).status;

async function checked(to: string, path: string): Promise<string> {
  const args = ["access", "check", "--from", "node:front", "--to", to, "GET", path];
  return (await fleet.command(front, args)).stdout;
}

async function register(name: string, id: string, handler?: http.RequestListener, more = {}) {
  const port = await fleet.server(handler ?? ((_, response) => response.end(id)));
  await fleet.api(back, "PUT", `/v1/services/default/${name}/${id}`, {
    ports: [{ port }],
    ...more,
  });
  await until(`${id} of ${name}`, async () => (await statusOf(`${id}.${name}.default`)) < 404);
}

async function apply(...objects: object[]): Promise<string> {
  const answer = await fleet.api(front, "PUT", "/v1/policies", { objects });
  expect(answer).toMatchObject({ unconfirmed: [] });
  return JSON.stringify(answer);
}

const own = (kind: string, name: string, spec: object) => ({
  apiVersion: "grapevine.dev/v1",
  kind,
  metadata: { name },
  spec: { targetRefs: [{ name }], ...spec },
});
const route = (name: string, ...rules: object[]) => ({
  apiVersion: "gateway.networking.k8s.io/v1",
  kind: "HTTPRoute",
  metadata: { name },
  spec: { parentRefs: [{ group: "", kind: "Service", name }], rules },
});
const to = (...names: string[]) => ({ backendRefs: names.map((name) => ({ name, port: 80 })) });
const NO_ADMIN = { deny: [{ paths: ["/admin/*"] }], allow: [{ from: ["*"] }] };

describe("the policies of a route's parent", () => {
  it("refuse callers by the path that they sent, as do those of the backend", async () => {
    await register("shop-v2", "a");
    const urlRewrite = { path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/v2" } };
    const rule = { ...to("shop-v2"), filters: [{ type: "URLRewrite", urlRewrite }] };
    const warnings = await apply(route("shop", rule), own("AccessPolicy", "shop", NO_ADMIN));
    expect(warnings).toMatch(/default\/shop-v2 can be called directly.*AccessPolicy default\/shop/);
    expect([await statusOf("shop", "/"), await statusOf("shop", "/admin")]).toEqual([200, 403]);
    await apply(own("AccessPolicy", "shop-v2", { allow: [{ paths: ["/v2/open"] }] }));
    expect([await statusOf("shop", "/open"), await statusOf("shop", "/")]).toEqual([200, 403]);
    expect([await checked("shop", "/open"), await checked("shop", "/")]).toEqual([
      "admitted: AccessPolicy default/shop, allow 1\n",
      "refused: no rule admits it (at default/shop-v2)\n",
    ]);
  });

  it("keep refused requests from a mirror, whose copies use up no limit", async () => {
    const copies: unknown[] = [];
    await register("live", "a");
    await register("shadow", "a", ({ url }, response) => response.end(String(copies.push(url))));
    const requestMirror = { backendRef: { name: "shadow", port: 80 } };
    await apply(
      route("live", { ...to("live"), filters: [{ type: "RequestMirror", requestMirror }] }),
      own("AccessPolicy", "live", NO_ADMIN),
      own("RateLimit", "live", { limit: { requests: 2, interval: "1h" } }),
    );
    const statuses = [];
    for (const path of ["/admin", "/1", "/2", "/3"]) statuses.push(await statusOf("live", path));
    expect(statuses).toEqual([403, 200, 200, 429]);
    await until("the copies", async () => copies.includes("/2"));
    expect(copies).not.toContain("/admin");
  });

  it("limit the rate over all backends together", async () => {
    await Promise.all([register("rate-v1", "a"), register("rate-v2", "a")]);
    const limit = { requests: 5, interval: "1h" };
    await apply(route("rate", to("rate-v1", "rate-v2")), own("RateLimit", "rate", { limit }));
    const statuses = [];
    for (let sent = 0; sent < 8; sent += 1) statuses.push(await statusOf("rate"));
    expect(statuses).toEqual([200, 200, 200, 200, 200, 429, 429, 429]);
    expect(await statusOf("rate-v2")).toBe(200);
  });

  it("limit concurrent requests", async () => {
    const held: http.ServerResponse[] = [];
    await register("few-v2", "a", ({ url }, response) => {
      if (url === "/hold") held.push(response);
      else response.end();
    });
    await apply(route("few", to("few-v2")), own("RateLimit", "few", { limit: { concurrent: 1 } }));
    const first = statusOf("few", "/hold");
    await until("the first request", async () => held.length === 1);
    expect(await statusOf("few")).toBe(429);
    held[0]?.end();
    expect([await first, await statusOf("few")]).toEqual([200, 200]);
  });

  it("inject faults", async () => {
    await register("drill-v2", "a");
    await apply(
      route("drill", to("drill-v2")),
      own("Fault", "drill", { abort: 418, expires: "1m" }),
    );
    expect([await statusOf("drill"), await statusOf("drill-v2")]).toEqual([418, 200]);
  });

  it("choose the balancing", async () => {
    await Promise.all(["a", "b", "c"].map((id) => register("hash-v2", id)));
    const settings = { balancing: "Hash", hashKey: { header: "x-user" } };
    await apply(route("hash", to("hash-v2")), own("ServicePolicy", "hash", settings));
    const ask = () => get(front, "http://hash.mesh/", { "x-user": "ann" });
    const answers = await Promise.all(Array.from({ length: 30 }, ask));
    expect(new Set(answers.map(({ text }) => text)).size).toBe(1);
  });
});

describe("a service", () => {
  it("shows the policies that are in force for it, and for calls of its parent", async () => {
    const settings = { balancing: "Hash", hashKey: { header: "x-user" }, ejection: "Off" };
    const backendRefs = [3, 1].map((weight, at) => ({
      name: `shown-v${at + 1}`,
      port: 80,
      weight,
    }));
    await register("shown-v2", "a");
    await apply(
      route("shown", { backendRefs }),
      own("ServicePolicy", "shown", { ...settings, retryBudget: { percent: 0, minPerSecond: 0 } }),
      own("AccessPolicy", "shown", { allow: [{ from: ["shop/web"], methods: ["GET"] }] }),
      own("RateLimit", "shown", { limit: { requests: 7 }, dryRun: true }),
      own("Fault", "shown", { abort: 503, percent: 5, expires: "1m" }),
    );
    const shown = async (name: string) => {
      const detail = await fleet.api(back, "GET", `/v1/mesh/services/default/${name}`);
      return (detail as ServiceDetail).policies.map((row) => `${row.name}: ${row.value}`);
    };
    expect(await shown("shown")).toEqual(
      expect.arrayContaining([
        "Route: HTTPRoute default/shown, rule 1: shown-v1 75%, shown-v2 25%",
        "Access: AccessPolicy default/shown, allow 1: from shop/web; methods GET",
        "Limit: RateLimit default/shown: 7 requests per 1s (dry run)",
        "Fault: Fault default/shown: 5% of the attempts answered with 503",
        "Balancing: by a hash of the header x-user",
        "Breaker: off: no instance is ejected",
        "Retry budget: 0% of the requests, plus 0 a second",
      ]),
    );
    expect(await shown("shown-v2")).toEqual(
      expect.arrayContaining([
        "Balancing: for calls of shown: by a hash of the header x-user",
        "Retry budget: 20% of the requests, plus 10 a second",
      ]),
    );
  });

  it("is still called by name once its route leads elsewhere and its instances are gone", async () => {
    const servicePort = await freePort();
    await register("green", "green");
    await register("blue", "blue");
    const switched = route("blue", to("green"));
    Object.assign(switched.spec.parentRefs[0] ?? {}, { port: servicePort });
    await apply(switched);
    await fleet.api(back, "DELETE", "/v1/services/default/blue/blue");
    await until("no instance", async () => (await statusOf("blue")) === 503);
    const resolver = new Resolver();
    resolver.setServers([front.dns]);
    const [host] = await resolver.resolve4("blue.mesh");
    const answer = await request({ host, port: servicePort, headers: { host: "blue.mesh" } });
    expect(answer.text).toBe("green");
  });

  it("keeps its name while a Gateway has the same port on all addresses", async () => {
    const port = await freePort();
    const local = await fleet.server((_, response) => response.end("by name"));
    const ports = [{ port: local, servicePort: port }];
    await fleet.api(front, "PUT", "/v1/services/default/shared/a", { ports });
    const resolver = new Resolver();
    resolver.setServers([front.dns]);
    const ask = (host?: string) =>
      request({ host, port, agent: false, headers: { host: "shared.mesh" } }).then(
        ({ status, text }) => (status === 200 ? text : status),
        () => "refused",
      );
    const both = async () =>
      `${await ask((await resolver.resolve4("shared.mesh"))[0])} ${await ask("127.0.0.1")}`;
    await until("the name", async () => (await both().catch(() => "")) === "by name refused");
    const listeners = [{ name: "http", port, protocol: "HTTP" }];
    const gateway = {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "Gateway",
      metadata: { name: "edge" },
      spec: { gatewayClassName: "grapevine", addresses: [{ value: "0.0.0.0" }], listeners },
    };
    await apply(gateway);
    await until("both", async () => (await both()) === "by name 404");
    expect((await fleet.command(front, ["status"])).stdout).not.toContain("reserved for a program");
    const file = join(fleet.directory, "gateway.json");
    writeFileSync(file, JSON.stringify(gateway));
    await fleet.command(front, ["policy", "delete", "-f", file]);
    await until("the name alone", async () => (await both()) === "by name refused");
  });

  it("takes the instances that its selector matches, with the policies of both", async () => {
    await register("reviews", "r1", undefined, { version: "v1" });
    await register("reviews", "r2", undefined, { version: "v2" });
    const version = (name: string) => ({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: `reviews-${name}` },
      spec: { selector: { app: "reviews", version: name }, ports: [{ port: 9080 }] },
    });
    const warnings = await apply(
      ...[version("v2"), version("v3"), own("AccessPolicy", "reviews", NO_ADMIN)],
      route("reviews", { backendRefs: [{ name: "reviews-v2", port: 9080 }] }),
      own("AccessPolicy", "reviews-v2", { allow: [{ paths: ["/", "/admin"] }] }),
    );
    expect(warnings.match(/matches no instance/g)).toHaveLength(1);
    const answers = await Promise.all([1, 2, 3, 4].map(() => get(front, "http://reviews.mesh/")));
    expect(answers.map(({ text }) => text)).toEqual(["r2", "r2", "r2", "r2"]);
    expect((await get(front, "http://reviews-v2.mesh:9080/admin")).status).toBe(403);
    expect(await statusOf("reviews", "/other")).toBe(403);
    expect(await checked("reviews-v2", "/admin")).toMatch(/^refused: .* \(at default\/reviews\)/);
  });
});

describe("a login that is tied to its connection", () => {
  const users = new Map<Socket, string>();
  const challenged = new WeakSet<Socket>();
  /** The three steps of NTLM: the answer only counts on the connection that got the challenge. */
  const server: http.RequestListener = ({ socket, headers }, response) => {
    const [, token] = headers.authorization?.split(" ") ?? [];
    if (token === "hello") challenged.add(socket);
    else if (token !== undefined && challenged.has(socket)) {
      users.set(socket, token);
      socket.once("close", () => users.delete(socket));
    }
    response.writeHead(users.has(socket) ? 200 : 401).end(users.get(socket) ?? "anonymous");
  };

  it.each(["NTLM", "Negotiate"])("works, serves nobody else, and ends: %s", async (scheme) => {
    const name = scheme.toLowerCase();
    for (const id of ["a", "b", "c"]) await register(`${name}-v1`, id, server);
    await register(`${name}-v2`, "a", server);
    await apply(route(name, to(`${name}-v1`, `${name}-v2`)));
    const ask = async (connection?: http.Agent, token?: string, from = front) => {
      const headers = token === undefined ? {} : { authorization: `${scheme} ${token}` };
      return (await get(from, `http://${name}.mesh/`, headers, connection)).text;
    };
    const clients = ["ann", "bob", "eve"].map((user) => {
      return { user, connection: new http.Agent({ keepAlive: true, maxSockets: 1 }) };
    });
    for (const { connection } of clients) await ask(connection, "hello");
    for (const { user, connection } of clients) expect(await ask(connection, user)).toBe(user);
    for (let round = 0; round < 10; round += 1) {
      expect([await ask(), await ask(undefined, undefined, back)]).toEqual([
        "anonymous",
        "anonymous",
      ]);
      for (const { user, connection } of clients) expect(await ask(connection)).toBe(user);
    }
    for (const { connection } of clients) connection.destroy();
    await until("the end of the logins", async () => users.size === 0);
  });
});
