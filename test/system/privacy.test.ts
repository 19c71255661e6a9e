/** DataPolicy on real agents, with the example of docs/guides/privacy.md. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, renameSync, statSync } from "node:fs";
import type { IncomingHttpHeaders, RequestListener } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { connect, defineActor, tell, withOptions } from "../../index.ts";
import { type AgentProcess, Fleet, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

const PATIENT = { timeout: 30_000, interval: 100 };
const GUIDE = readFileSync(new URL("../../docs/guides/privacy.md", import.meta.url), "utf8");
const EXAMPLE = parse(GUIDE.split("```yaml\n")[1]?.split("```")[0] ?? "");
const EMAIL = "jane.doe@example.org";
const CREDENTIALS = { authorization: "Bearer tok3n-s3cret", cookie: "session=c00kie-s3cret" };
const QUERY = "?access=qu3ry-s3cret";
const ALWAYS_SECRET = /.{0,80}s3cret.{0,40}/g;
const PERSONAL = /.{0,80}(?:s3cret|jane).{0,40}/g;

const objectOf = (apiVersion: string) => (kind: string, name: string, spec: object) => ({
  apiVersion,
  kind,
  metadata: { name, namespace: "shop" },
  spec,
});
const own = objectOf("grapevine.dev/v1");
const gatewayApi = objectOf("gateway.networking.k8s.io/v1");
const targeting = (name: string, kind = "Service") => ({ targetRefs: [{ kind, name }] });
const routeOf = (name: string, ...rules: object[]) =>
  gatewayApi("HTTPRoute", name, { parentRefs: [{ group: "", kind: "Service", name }], rules });
const mirrorTo = (name: string) => ({
  type: "RequestMirror",
  requestMirror: { backendRef: { name, port: 80 } },
});

async function apply(fleet: Fleet, agent: AgentProcess, ...objects: object[]): Promise<void> {
  expect(await fleet.api(agent, "PUT", "/v1/policies", { objects })).toMatchObject({
    unconfirmed: [],
  });
}

async function serve(
  fleet: Fleet,
  agent: AgentProcess,
  name: string,
  handler: RequestListener,
  from: AgentProcess,
) {
  const ports = [{ port: await fleet.server(handler) }];
  await fleet.api(agent, "PUT", `/v1/services/shop/${name}/${agent.name}`, { ports });
  const url = `http://${agent.name}.${name}.shop.mesh/ready`;
  await expect.poll(async () => (await get(from, url)).status, PATIENT).toBe(200);
}

const Profile = defineActor(
  "shop/profile",
  (ctx) => ({
    read: async () => "fine",
    async fail() {
      throw new Error(`${ctx.self.key} is unknown`);
    },
    hang: () => new Promise(() => {}),
  }),
  { http: ["read", "fail"], stuckMs: 1 },
);

/** Everything that the agents show, send or keep. */
async function outputsOf(fleet: Fleet, agents: readonly AgentProcess[]) {
  const outputs: Record<string, string> = {};
  for (const agent of agents) {
    const note = (name: string, content: unknown) => {
      outputs[`${agent.name} ${name}`] =
        typeof content === "string" ? content : JSON.stringify(content);
    };
    const records = (await fleet.api(agent, "GET", "/v1/requests?last=200")) as { id: string }[];
    note("records", records);
    const pages = ["overview", "nodes", "events", "timeline", "requests", "requests?which=all"];
    pages.push(...["accounts", "front", "actor--profile"].map((name) => `services/shop/${name}`));
    pages.push(...records.slice(0, 30).map(({ id }) => `requests/${id}`));
    for (const page of pages) note(page, await fleet.api(agent, "GET", `/v1/mesh/${page}`));
    const headers = { accept: "application/openmetrics-text" };
    note("metrics", await (await fetch(`http://${agent.admin}/metrics`, { headers })).text());
    note("explain", (await fleet.command(agent, ["explain", "--last", "100"])).stdout);
    const bundle = join(fleet.directory, `${agent.name}.json.gz`);
    await fleet.command(agent, ["debug", "bundle", "--out", bundle]);
    note("bundle", String(gunzipSync(readFileSync(bundle))));
  }
  for (const agent of agents) {
    agent.child.kill("SIGTERM");
    await agent.exited;
    outputs[`${agent.name} log`] = agent.log();
    for (const name of readdirSync(agent.dataDir, { recursive: true, encoding: "utf8" })) {
      const file = join(agent.dataDir, name);
      if (statSync(file).isFile()) outputs[file] = readFileSync(file, "latin1");
    }
  }
  return outputs;
}

function findIn(outputs: Record<string, string>, pattern: RegExp): string[] {
  return Object.entries(outputs).flatMap(([name, content]) =>
    (content.match(pattern) ?? []).slice(0, 1).map((found) => `${name}: ${found}`),
  );
}

async function plantedMesh(fleet: Fleet) {
  const exported: string[] = [];
  const collector = await fleet.server(async (request, response) => {
    exported.push(await text(request));
    response.end("{}");
  });
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_LOGS_EXPORTER: "otlp",
  };
  const args = ["--region", "eu-west-1", "--log-level", "trace", "--label", "gateway=true"];
  const a = await fleet.agent("a", {
    env,
    args: [...args, "--data-threads", "1", "--access-log", join(fleet.directory, "access.log")],
  });
  const b = await fleet.agent("b", {
    env,
    join: a.bind,
    args: [...args.slice(0, 4), "--data-threads", "0"],
  });
  const handler: RequestListener = ({ url = "", socket }, response) => {
    if (url.includes("/reset")) socket.destroy();
    else if (url.includes("/garbage")) socket.end(`HTTP/1.1 200 OK\r\n${url}\r\n\r\n`);
    else response.writeHead(url.includes("/broken") ? 500 : 200).end(url);
  };
  await serve(fleet, b, "accounts", handler, a);
  await serve(fleet, b, "copies", handler, a);
  const headers = ["x-user-email", "authorization", "cookie"].map((name) => ({ name, value: "x" }));
  const backendRefs = [{ name: "accounts", port: 80 }];
  const users = { path: { type: "PathPrefix", value: "/users" } };
  const gatewayPort = await freePort();
  const listeners = [{ name: "http", protocol: "HTTP", port: gatewayPort }];
  const addresses = [{ value: "127.0.0.1" }];
  await apply(
    fleet,
    a,
    routeOf(
      "front",
      {
        matches: [{ ...users, headers, queryParams: [{ name: "access", value: "x" }] }],
        backendRefs,
      },
      { matches: [users], backendRefs, filters: [mirrorTo("copies")] },
    ),
    gatewayApi("Gateway", "edge", { gatewayClassName: "grapevine", listeners, addresses }),
    gatewayApi("HTTPRoute", "edge", {
      parentRefs: [{ name: "edge" }],
      rules: [{ matches: [users], backendRefs }],
    }),
    own("ServicePolicy", "accounts", {
      ...targeting("accounts"),
      balancing: "Hash",
      hashKey: { cookie: "session" },
    }),
    own("AccessPolicy", "accounts", {
      ...targeting("accounts"),
      allow: [{ from: ["*"] }],
      deny: [{ paths: ["/users/*/admin"] }],
    }),
  );
  const edge = (path: string, headers = {}) =>
    request({ host: "127.0.0.1", port: gatewayPort, path, headers });
  await expect
    .poll(async () => (await edge("/users/0").catch(() => undefined))?.status, PATIENT)
    .toBe(200);
  return { a, b, exported, edge };
}

it("finds no planted value in any output, and without a policy no credential", async () => {
  await using fleet = new Fleet();
  const { a, b, exported, edge } = await plantedMesh(fleet);
  const plant = async (user: string) => {
    const headers = { ...CREDENTIALS, "x-user-email": user };
    const statuses: number[] = [];
    for (const [agent, name] of [
      [a, "accounts"],
      [a, "front"],
      [b, "accounts"],
    ] as const) {
      for (const rest of ["", "/orders/7", "/admin", "/broken", "/reset", "/garbage"]) {
        const url = `http://${name}.shop.mesh/users/${user}${rest}${QUERY}`;
        statuses.push((await get(agent, url, headers)).status);
      }
    }
    await get(a, `http://accounts.shop.mesh/${user}`, { ...headers, "grapevine-key": user });
    await get(a, `http://front.shop.mesh/unrouted/${user}${QUERY}`, headers);
    await get(a, `http://accounts.mesh/users/${user}`, headers);
    await edge(`/users/${user}${QUERY}`, headers);
    await edge(`/unrouted/${user}${QUERY}`, headers);
    expect(statuses.slice(0, 6)).toEqual([200, 200, 403, 500, 502, 502]);
  };
  await plant("visible@example.org");
  await apply(fleet, a, EXAMPLE, own("DataPolicy", "profiles", targeting("profile", "Actor")));
  const isApplied = async (agent: AgentProcess) => {
    await get(agent, "http://accounts.shop.mesh/users/0");
    return JSON.stringify(await fleet.api(agent, "GET", "/v1/requests?last=3"));
  };
  for (const agent of [a, b])
    await expect.poll(() => isApplied(agent), PATIENT).toContain("/users/{id}");
  await plant(EMAIL);

  const seen: IncomingHttpHeaders[] = [];
  const vendor = await fleet.server(({ headers }, response) =>
    response.end(`${seen.push(headers)}`),
  );
  await get(b, `http://127.0.0.1:${vendor}/${EMAIL}`, { "X-User-Email": EMAIL, "x-other": "kept" });
  // Node's fetch sends both requests through one CONNECT tunnel.
  const headers = JSON.stringify({ "x-user-email": EMAIL, "x-other": "kept" });
  const fetching = `await (await fetch("http://127.0.0.1:${vendor}/", { headers: ${headers} })).text();`;
  await promisify(execFile)(process.execPath, ["--input-type=module", "-e", fetching.repeat(2)], {
    env: { http_proxy: `http://${b.proxy}`, NODE_USE_ENV_PROXY: "1" },
  });
  expect(seen.map((each) => [each["x-user-email"], each["x-other"]])).toEqual(
    Array(3).fill([undefined, "kept"]),
  );
  {
    await using _host = await connect({ socket: b.socket, actors: [Profile], onProblem() {} });
    await using caller = await connect({ socket: a.socket, onProblem() {} });
    const profile = caller.actor(Profile, EMAIL);
    await expect.poll(() => profile.read().catch(String), PATIENT).toBe("fine");
    profile[tell].fail();
    await expect(profile.fail()).rejects.toThrow(EMAIL);
    await expect(profile[withOptions]({ timeoutMs: 100 }).hang()).rejects.toThrow();
    const [host, port] = a.proxy.split(":");
    const headers = { host: "actor--profile.shop.mesh" };
    for (const path of [`/${EMAIL}/read`, `/${EMAIL}/fail`, "/x/jane"]) {
      await request({ host, port, method: "POST", path, headers });
    }
  }
  const methods = async () =>
    JSON.stringify(await fleet.api(b, "GET", "/v1/mesh/services/shop/accounts"));
  await expect.poll(methods, PATIENT).toContain("GET /users/{id}/orders/{order}");

  const outputs = await outputsOf(fleet, [a, b]);
  outputs["access log"] = readFileSync(join(fleet.directory, "access.log"), "utf8");
  outputs["collector"] = exported.join("\n");
  expect(findIn(outputs, ALWAYS_SECRET)).toEqual([]);
  expect(findIn(outputs, PERSONAL)).toEqual([]);
  // The search finds what was sent before the policy, so it looks in the right places.
  const places = findIn(outputs, /visible@example/g).map((found) => found.split(":")[0]);
  expect(places).toEqual(
    expect.arrayContaining(["a records", "a explain", "a log", "b log", "collector", "access log"]),
  );
  expect(outputs["collector"]).toContain('"name":"GET /users/{id}"');
  expect(outputs["a explain"]).toMatch(/key "#[0-9a-f]{16}"/);
  expect(outputs["a explain"]).toContain("/{key}/read");
  expect(outputs["b log"]).toContain("the data directory has format 3");
}, 180_000);

it("keeps requests, copies, actors and records inside the certified regions", async () => {
  await using fleet = new Fleet();
  const file = (name: string) => join(fleet.directory, name);
  const ca = (...args: string[]) =>
    fleet.command(undefined, ["ca", ...args], { GRAPEVINE_CA_PASSPHRASE: "" });
  await ca("init", file("ca"), "--trust-domain", "example.org");
  const start = async (name: string, certified: string[], args: string[]) => {
    const rights = ["--any-service", "--policies", "*/*", "--observe", "*/*"];
    await ca(
      "issue",
      "--ca",
      file("ca"),
      "--name",
      name,
      ...rights,
      ...certified,
      "-o",
      file(`${name}.id`),
    );
    return await fleet.agent(name, { args: ["--identity", file(`${name}.id`), ...args] });
  };
  const eu = await start("eu", ["--region", "eu-west-1"], ["--data-threads", "1"]);
  const [us, liar] = await Promise.all([
    start("us", ["--region", "us-east-1"], ["--join", eu.bind]),
    start("liar", [], ["--join", eu.bind, "--region", "eu-west-1"]),
  ]);
  const reached: string[] = [];
  for (const agent of [eu, us, liar]) {
    for (const name of agent === eu ? ["accounts"] : ["accounts", "copies"]) {
      const handler: RequestListener = ({ url }, response) => {
        if (url !== "/ready") reached.push(`${name} on ${agent.name}`);
        response.end();
      };
      await serve(fleet, agent, name, handler, eu);
    }
  }
  const Where = (place: string) => defineActor("shop/where", () => ({ ask: async () => place }));
  await using near = await connect({ socket: eu.socket, actors: [Where("eu")] });
  await using far = await connect({ socket: us.socket, actors: [Where("us")] });
  const owners = async () => {
    const keys = Array.from({ length: 40 }, (_, at) => `${Math.random()}-${at}`);
    const places = await Promise.all(
      keys.map((key) => near.actor(Where(""), key).ask().catch(String)),
    );
    return [...new Set(places)].sort();
  };
  await expect.poll(owners, PATIENT).toEqual(["eu", "us"]);
  const backendRefs = [{ name: "accounts", port: 80 }];
  const alias = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "alias", namespace: "shop" },
  };
  await apply(
    fleet,
    eu,
    EXAMPLE,
    own("DataPolicy", "where", { ...targeting("where", "Actor"), regions: ["eu-*"] }),
    routeOf("front", { backendRefs, filters: [mirrorTo("copies")] }),
    { ...alias, spec: { selector: { app: "accounts" }, ports: [{ port: 80 }] } },
  );
  const statusAt = async (agent: AgentProcess, name: string, path = "/users/7") =>
    (await get(agent, `http://${name}.shop.mesh${path}`)).status;
  for (const agent of [us, liar])
    await expect.poll(() => statusAt(agent, "accounts", "/ready"), PATIENT).toBe(403);
  await expect.poll(() => statusAt(eu, "alias", "/ready"), PATIENT).toBe(200);

  const NAMES = ["accounts", "front", "alias"];
  for (let round = 0; round < 10; round += 1) {
    for (const name of NAMES) expect(await statusAt(eu, name)).toBe(200);
  }
  for (const name of NAMES) expect(await statusAt(us, name)).toBeGreaterThan(400);
  expect(await statusAt(eu, "us.accounts")).toBe(503);
  await expect.poll(owners, PATIENT).toEqual(["eu"]);
  await expect(far.actor(Where(""), "k").ask()).rejects.toMatchObject({ short: "access_denied" });

  await statusAt(eu, "copies", "/ready");
  const observed = async (agent: AgentProcess) => {
    const { rows } = (await fleet.api(agent, "GET", "/v1/mesh/requests?which=all")) as {
      rows: { agent: string; service: string; path: string }[];
    };
    return [
      ...new Set(
        rows.filter((row) => row.agent === "eu").map(({ service, path }) => service + path),
      ),
    ];
  };
  await expect.poll(() => observed(eu), PATIENT).toContain("shop/accounts/users/{id}");
  for (const agent of [us, liar]) {
    await expect.poll(() => observed(agent), PATIENT).toContain("shop/copies/ready");
    expect((await observed(agent)).filter((row) => /accounts|front|users/.test(row))).toEqual([]);
  }
  const { stdout } = await fleet.command(eu, ["policy", "get", "datapolicy/customers"]);
  expect(stdout).toMatch(/customers +InstancesOutside /);
  expect(stdout).not.toContain("upgrade");
  const listed = await fleet.command(eu, ["policy", "get", "datapolicy/customers", "--json"]);
  expect(listed.stdout).toContain("shop/copies/us on us");
  expect(await observed(eu)).not.toContain("shop/copies/users/{id}");

  await fleet.api(eu, "DELETE", "/v1/services/shop/accounts/eu");
  for (const name of NAMES) await expect.poll(() => statusAt(eu, name), PATIENT).toBe(503);
  expect([...new Set(reached)]).toEqual(["accounts on eu"]);
}, 180_000);

it("lets a confined request out of the mesh only to a server that its policy names", async () => {
  await using fleet = new Fleet();
  const a = await fleet.agent("a", { args: ["--region", "eu-west-1"] });
  const number = await fleet.server(({ headers }, response) =>
    response.end(`${headers["x-user-email"]}`),
  );
  const group = "gateway.networking.x-k8s.io";
  const server = {
    type: "ExternalHostname",
    externalHostname: { hostname: "localhost" },
    port: { number },
  };
  const vendor = { group, kind: "XBackend", name: "vendor" };
  await apply(
    fleet,
    a,
    objectOf(`${group}/v1alpha1`)("XBackend", "vendor", server),
    routeOf("accounts", { backendRefs: [vendor] }),
  );
  const answer = async () => {
    const { status, text } = await get(a, "http://accounts.shop.mesh/", { "x-user-email": EMAIL });
    return status === 200 ? text : status;
  };
  await expect.poll(answer, PATIENT).toBe(EMAIL);
  await apply(fleet, a, EXAMPLE);
  await expect.poll(answer, PATIENT).toBe(503);
  const targetRefs = [...EXAMPLE.spec.targetRefs, vendor];
  await apply(fleet, a, { ...EXAMPLE, spec: { ...EXAMPLE.spec, targetRefs } });
  await expect.poll(answer, PATIENT).toBe("undefined");
}, 90_000);

it("logs each request with its proven caller, across a rotation, and never waits for a reader", async () => {
  await using fleet = new Fleet();
  const path = join(fleet.directory, "access.log");
  const a = await fleet.agent("a", { args: ["--access-log", path] });
  const b = await fleet.agent("b", { join: a.bind, args: ["--access-log", "stdout"] });
  await serve(fleet, b, "accounts", (_request, response) => response.end(), a);
  const added = await fleet.command(a, ["workload", "add", "shop/web", "--json"]);
  const as = (password: string) => ({
    "proxy-authorization": `Basic ${btoa(`shop.web:${password}`)}`,
  });
  const lastIn = async (file: string) =>
    JSON.parse(readFileSync(file, "utf8").trimEnd().split("\n").at(-1) || "{}");
  await get(
    a,
    "http://accounts.shop.mesh/proven",
    as(new URL(JSON.parse(added.stdout).proxy).password),
  );
  await expect
    .poll(() => lastIn(path), PATIENT)
    .toMatchObject({
      path: "/proven",
      caller: expect.stringMatching(/\/ns\/shop\/sa\/web$/),
      agent: "b",
      status: 200,
    });
  const documented = JSON.parse(GUIDE.split("```json\n")[1]?.split("```")[0] ?? "");
  expect(Object.keys(await lastIn(path))).toEqual(Object.keys(documented));

  renameSync(path, `${path}.1`);
  await fleet.command(a, ["reload"]);
  await get(a, "http://accounts.shop.mesh/claimed", as("guess"));
  await expect
    .poll(() => lastIn(path), PATIENT)
    .toMatchObject({
      path: "/claimed",
      caller: expect.stringMatching(/\/node\/a$/),
      claimedCaller: "shop/web",
    });

  b.child.stdout?.pause();
  const long = `http://accounts.shop.mesh/${"x".repeat(1_000)}`;
  const metrics = async () => {
    const answers = await Promise.all(Array.from({ length: 100 }, () => get(b, long)));
    expect(answers.filter(({ status }) => status !== 200)).toEqual([]);
    return await (await fetch(`http://${b.admin}/metrics`)).text();
  };
  await eventually("dropped lines", 90_000, metrics, (all) =>
    /^grapevine_access_log_dropped_total [1-9]/m.test(all),
  );
  await expect.poll(() => b.log(), PATIENT).toContain("the access log drops lines");
  b.child.kill("SIGTERM");
  expect(await b.exited).toBe(0);
  await expect(fleet.agent("c", { args: ["--access-log", join(path, "below")] })).rejects.toThrow(
    /--access-log: cannot open/,
  );
}, 180_000);
