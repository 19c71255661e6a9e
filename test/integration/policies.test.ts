import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

const agents: AgentProcess[] = [];

const file = (name: string) => join(fleet.directory, name);

beforeAll(async () => {
  const first = await fleet.agent("shop", { args: ["--namespace", "shop"] });
  const join = first.bind;
  agents.push(
    first,
    await fleet.agent("web", { join, args: ["--namespace", "web"] }),
    await fleet.agent("other", { join }),
  );
});

const ROUTE = `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: orders, namespace: shop }
spec:
  parentRefs: [{ group: "", kind: Service, name: orders }]
  rules:
    - backendRefs: [{ name: orders-v2, port: 80 }]
---
`;

async function policy(agent: AgentProcess, ...args: string[]) {
  const { code, stdout, stderr } = await fleet.command(agent, ["policy", ...args]);
  return { code, stdout, stderr, json: () => JSON.parse(stdout) as Shown[] };
}

function storedPolicies({ dataDir }: AgentProcess): string {
  const database = new DatabaseSync(join(dataDir, "state.db"), { readOnly: true, timeout: 1_000 });
  const rows = database.prepare("SELECT hash FROM policies ORDER BY hash").all();
  database.close();
  return JSON.stringify(rows);
}

interface Shown {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly generation: number };
  readonly status: { readonly parents: { readonly conditions: object[] }[] };
}

describe("policies", () => {
  it("are in force on every agent soon after one has accepted them", async () => {
    writeFileSync(file("route.yaml"), ROUTE);
    const applied = await policy(agents[0] as AgentProcess, "apply", "-f", file("route.yaml"));
    expect([applied.code, applied.stdout]).toEqual([0, "HTTPRoute shop/orders created\n"]);
    expect(applied.stderr).toMatch(/no agent offers shop\/orders/);
    for (const agent of agents) {
      const { value: shown } = await eventually(
        "the route",
        5_000,
        async () => (await policy(agent, "get", "--json")).json(),
        (policies) => policies.length === 1,
      );
      expect(shown[0]).toMatchObject({
        kind: "HTTPRoute",
        metadata: { name: "orders", namespace: "shop", generation: 1 },
        status: { parents: [{ conditions: [{ type: "Accepted" }, { type: "ResolvedRefs" }] }] },
      });
    }
  });

  it("that have not changed are judged with those that have", async () => {
    const [first] = agents as [AgentProcess];
    const services = ["orders", "orders-v2"].map((name) => {
      const metadata = { name, namespace: "shop" };
      const object = {
        apiVersion: "v1",
        kind: "Service",
        metadata,
        spec: { ports: [{ port: 80 }] },
      };
      return `${JSON.stringify(object)}\n`;
    });
    writeFileSync(file("services.yaml"), services.join("---\n"));
    writeFileSync(file("all.yaml"), ROUTE + services.join("---\n"));
    const applied = await policy(first, "apply", "-f", file("all.yaml"));
    expect(applied.stdout).toMatch(/^HTTPRoute shop\/orders unchanged\n/);
    expect(applied.stderr).toBe("");
    await policy(first, "delete", "-f", file("services.yaml"));
  });

  it("survive a restart", async () => {
    const [first, , last] = agents as [AgentProcess, AgentProcess, AgentProcess];
    // What an agent learns from others is written once per second.
    await expect.poll(() => storedPolicies(last) === storedPolicies(first)).toBe(true);
    last.child.kill("SIGKILL");
    await last.exited;
    const again = await fleet.agent("other", { dataDir: last.dataDir });
    agents[2] = again;
    expect((await policy(again, "get", "--json")).json()).toHaveLength(1);
    const deleted = await policy(first, "delete", "-f", file("route.yaml"));
    expect([deleted.code, deleted.stdout]).toEqual([0, "HTTPRoute shop/orders deleted\n"]);
    expect((await policy(first, "delete", "httproute/orders")).code).toBe(0);
    expect((await policy(first, "get", "--json")).json()).toEqual([]);
  });

  it("with a mistake are refused as a whole, with the place", async () => {
    const wrong = `${ROUTE}${ROUTE.replace("backendRefs", "backendRef")}`;
    writeFileSync(file("wrong.yaml"), wrong);
    const [agent] = agents as [AgentProcess];
    const { code, stderr } = await policy(agent, "apply", "-f", file("wrong.yaml"));
    expect(code).toBe(2);
    expect(stderr.trim().split("\n").at(-1)).toMatch(
      /wrong\.yaml:17:7: spec\.rules\[0\]\.backendRef: unknown field; did you mean "backendRefs"\?$/,
    );
    expect((await policy(agent, "get", "--json")).json()).toEqual([]);
  });
});

describe("requests", () => {
  const seen: string[] = [];

  beforeAll(async () => {
    for (const [at, name] of ["orders", "orders-v2", "shadow"].entries()) {
      const port = await fleet.server((request, response) => {
        seen.push(`${name} ${request.method} ${request.url}`);
        const status = Number(request.headers["x-status"] ?? 200);
        const delayMs = Number(request.headers["x-delay"] ?? 0);
        const echo = { name, url: request.url, headers: request.headers };
        setTimeout(() => {
          response.writeHead(status, { "x-server": name });
          response.end(JSON.stringify(echo));
        }, delayMs);
      });
      const agent = agents[at % 2] as AgentProcess;
      await fleet.api(agent, "PUT", `/v1/services/shop/${name}/${name}`, { ports: [{ port }] });
    }
  });

  const rules = (...list: readonly object[]) => {
    const parentRefs = [{ group: "", kind: "Service", name: "orders" }];
    return {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "HTTPRoute",
      metadata: { name: "orders", namespace: "shop" },
      spec: { parentRefs, rules: list },
    };
  };
  const apply = async (object: object) => {
    writeFileSync(file("rules.json"), JSON.stringify(object));
    const { code } = await policy(agents[0] as AgentProcess, "apply", "-f", file("rules.json"));
    expect(code).toBe(0);
  };
  const ask = (agent: number, path = "/", headers: Record<string, string> = {}) =>
    get(agents[agent] as AgentProcess, `http://orders.shop.mesh${path}`, headers);

  it("follow their routes through every agent", async () => {
    const prefix = (value: string) => [{ path: { type: "PathPrefix", value } }];
    const to = (name: string) => ({ backendRefs: [{ name, port: 80 }] });
    const set = [{ name: "x-set", value: "1" }];
    await apply(
      rules(
        {
          matches: prefix("/v2"),
          ...to("orders-v2"),
          filters: [
            { type: "RequestHeaderModifier", requestHeaderModifier: { set } },
            {
              type: "ResponseHeaderModifier",
              responseHeaderModifier: { set, remove: ["x-server"] },
            },
            {
              type: "URLRewrite",
              urlRewrite: {
                hostname: "example.org",
                path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/" },
              },
            },
          ],
        },
        {
          matches: prefix("/old"),
          filters: [{ type: "RequestRedirect", requestRedirect: { port: 81 } }],
        },
        { matches: prefix("/gone"), ...to("missing") },
        { matches: prefix("/slow"), ...to("orders"), timeouts: { request: "1s" } },
        {
          matches: prefix("/mirror"),
          ...to("orders"),
          filters: [
            { type: "RequestMirror", requestMirror: { backendRef: { name: "shadow", port: 80 } } },
          ],
        },
      ),
    );
    for (const agent of [0, 1, 2]) {
      await eventually(
        "the route",
        5_000,
        () => ask(agent, "/none"),
        ({ status }) => status === 404,
      );
      const rewritten = await ask(agent, "/v2/a?b=c");
      const { name, url, headers } = JSON.parse(rewritten.text);
      expect([name, url, headers.host, headers["x-set"]]).toEqual([
        "orders-v2",
        "/a?b=c",
        "example.org",
        "1",
      ]);
      expect([rewritten.headers["x-set"], rewritten.headers["x-server"]]).toEqual(["1", undefined]);
      const moved = await ask(agent, "/old?x");
      expect([moved.status, moved.headers.location]).toEqual([
        302,
        "http://orders.shop.mesh:81/old?x",
      ]);
      expect((await ask(agent, "/gone")).status).toBe(500);
      expect((await ask(agent, "/slow", { "x-delay": "3000" })).status).toBe(504);
      expect((await ask(agent, "/slow")).status).toBe(200);
      seen.length = 0;
      expect((await ask(agent, "/mirror")).status).toBe(200);
      await eventually(
        "the copy",
        5_000,
        async () => [...seen].sort(),
        (all) => all.length === 2,
      );
      expect([...seen].sort()).toEqual(["orders GET /mirror", "shadow GET /mirror"]);
    }
  });

  it("go on as they began while their route changes", async () => {
    const to = (name: string) => rules({ backendRefs: [{ name, port: 80 }] });
    await apply(to("orders"));
    const underWay = ask(1, "/", { "x-delay": "1500" });
    await eventually(
      "the request at its server",
      5_000,
      async () => seen.at(-1),
      (last) => last === "orders GET /",
    );
    await apply(to("orders-v2"));
    expect(JSON.parse((await ask(1)).text)).toMatchObject({ name: "orders-v2" });
    expect(JSON.parse((await underWay).text)).toMatchObject({ name: "orders" });
  });

  it("are explained, also before they are sent", async () => {
    const agent = agents[1] as AgentProcess;
    const supposed = await fleet.command(agent, [
      ...["explain", "--host", "orders.shop.mesh", "--path", "/v2/x"],
    ]);
    expect(supposed.stdout).toBe("shop/orders-v2 100%, by HTTPRoute shop/orders, rule 1\n");
    const { headers } = await ask(1, "/v2/x");
    const id = String(headers["grapevine-request-id"]);
    const { stdout } = await fleet.command(agent, ["explain", id]);
    expect(stdout).toContain("by HTTPRoute shop/orders, rule 1, to shop/orders-v2");
    writeFileSync(
      file("next.json"),
      JSON.stringify(rules({ backendRefs: [{ name: "shadow", port: 80 }] })),
    );
    const replayed = await policy(agent, "check", "-f", file("next.json"), "--replay", "--json");
    expect(replayed.json()).toContainEqual(
      expect.objectContaining({ id, before: "shop/orders-v2 100%", after: "shop/shadow 100%" }),
    );
  });

  it("get no all-clear from a replay that does not judge their kind", async () => {
    const agent = agents[1] as AgentProcess;
    const object = (kind: string, spec: object) => ({
      apiVersion: "grapevine.dev/v1",
      kind,
      metadata: { name: "orders", namespace: "shop" },
      spec: { targetRefs: [{ name: "orders" }], ...spec },
    });
    const access = object("AccessPolicy", { allow: [{ from: ["shop/wbe"] }] });
    writeFileSync(file("access.json"), JSON.stringify(access));
    const check = (...args: string[]) => policy(agent, "check", "-f", file("access.json"), ...args);
    const [alone, withRoute, replayed, checked] = await Promise.all([
      check("--replay"),
      check("--replay", "-f", file("next.json")),
      check("--replay", "--json"),
      check("--json"),
    ]);
    const notice = /not replayed: AccessPolicy\b.*grapevine access check/s;
    expect(alone.stdout).not.toContain("would change");
    expect(alone.stdout).toMatch(notice);
    expect(withRoute.stdout).toContain("shop/shadow 100%");
    expect(withRoute.stdout).toMatch(notice);
    expect(replayed.json()).toEqual([]);
    expect(replayed.stderr).toMatch(notice);
    expect(checked.json()).toMatchObject({ notReplayed: ["AccessPolicy"] });
  });

  it("stay with an instance if their rule says so", async () => {
    const [agent] = agents as [AgentProcess];
    for (const id of ["b", "c", "d"]) {
      const port = await fleet.server((_, response) => response.end(id));
      await fleet.api(agent, "PUT", `/v1/services/shop/many/${id}`, { ports: [{ port }] });
    }
    const sessionPersistence = { sessionName: "stay" };
    await apply(rules({ backendRefs: [{ name: "many", port: 80 }], sessionPersistence }));
    const first = await ask(0);
    const cookie = String(first.headers["set-cookie"]).split(";")[0] ?? "";
    expect(cookie).toMatch(/^stay=/);
    for (let left = 10; left > 0; left -= 1) {
      const next = await ask(0, "/", { cookie });
      expect([next.text, next.headers["set-cookie"]]).toEqual([first.text, undefined]);
    }
  });

  it("are retried as their rule says", async () => {
    const [agent] = agents as [AgentProcess];
    let calls = 0;
    const port = await fleet.server((_, response) => {
      calls += 1;
      response.writeHead(calls % 3 === 0 ? 200 : 503).end();
    });
    await fleet.api(agent, "PUT", "/v1/services/shop/moody/one", { ports: [{ port }] });
    const backendRefs = [{ name: "moody", port: 80 }];
    await apply(rules({ backendRefs, retry: { codes: [503], attempts: 2, backoff: "10ms" } }));
    expect([(await ask(0)).status, calls]).toEqual([200, 3]);
    await apply(rules({ backendRefs, retry: { codes: [503], attempts: 1, backoff: "10ms" } }));
    expect([(await ask(0)).status, calls]).toEqual([503, 5]);
  });
});
