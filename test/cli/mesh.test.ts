import { describe, expect, it } from "vitest";
import { SimulatedMesh } from "../observe/simulated-mesh.ts";
import { STATUS } from "./rows.ts";
import { FakeAgent } from "./terminal.ts";

const NODES = ["fra-1", "fra-2", "ams-1"];
const mesh = new SimulatedMesh(NODES, [
  { name: "web", nodes: NODES, calls: ["cart"] },
  { name: "cart", nodes: NODES },
]);
mesh.run(60, 20);
mesh.run(10, 20, ({ instance }) => (instance === "cart-ams-1" ? { status: 500 } : {}));
const routes = {
  "GET /v1/status": { body: STATUS },
  "GET /v1/mesh/verdict": { body: mesh.answers().verdict },
  "GET /v1/mesh/overview": { body: mesh.answers().overview() },
};

describe("status", () => {
  it("begins with the verdict, and fails on demand", async () => {
    await using agent = await FakeAgent.start(routes);
    const { code, out, err } = await agent.run(["status"]);
    expect([code, err]).toEqual([0, ""]);
    expect(out).toMatch(/^Requests are failing\. Clients see errors on \d/);
    expect(out).toMatch(/^! cart-ams-1 fails \d+% of its requests +since 08:01:\d\d$/m);
    expect(out).toContain("fix: On ams-1: grapevine maintenance on cart --instance cart-ams-1");
    expect(out).toContain("\n  see: docs/guides/troubleshooting.md#instance_errors\n");
    for (const line of out.split("\n")) expect(line.length).toBeLessThanOrEqual(80);
    expect((await agent.run(["status", "--fail-on", "critical"])).code).toBe(1);
    expect((await agent.run(["status", "--fail-on", "doom"])).code).toBe(2);
    const json = JSON.parse((await agent.run(["status", "--json"])).out);
    expect(json.mesh.findings[0].rule).toBe("instance_errors");
    expect(json.mesh.findings[0].docs).toBe("docs/guides/troubleshooting.md#instance_errors");
  });
});

describe("a result without the answers of some agents", () => {
  const unheard = { silent: ["fra-2"], notAsked: ["ams-1", "ams-2"] };
  const who = "no answer from fra-2; ams-1 and ams-2 were not asked";
  const partial = {
    ...routes,
    "GET /v1/mesh/verdict": { body: { ...mesh.answers().verdict, unheard } },
    "GET /v1/mesh/overview": { body: { ...mesh.answers().overview(), unheard } },
    "GET /v1/mesh/callers?namespace=shop": { body: { callers: [], ...unheard } },
    "GET /v1/audit/verification": { body: unheard },
    "POST /v1/audit/heads": { body: { witnesses: [], ...unheard } },
    "GET /v1/policies/history?group=&kind=Secret&namespace=shop&name=key": {
      body: { versions: [], missing: 1, ...unheard },
    },
  };

  it.each([
    ["status", `${who}; the verdict lacks their reports`],
    ["top", `${who}; their requests are not counted`],
    ["access suggest shop", `${who}; callers may be missing`],
    ["audit verify", `${who}; heads may be missing`],
    ["audit publish", "ams-1 and ams-2 were not asked"],
    ["policy history secret/key --namespace shop", `${who}; earlier versions may be missing`],
  ])("comes with a warning from %s", async (line, warning) => {
    await using agent = await FakeAgent.start(partial);
    const { err } = await agent.run([...line.split(" "), "--json"]);
    expect(err).toContain(`grapevine: warning: ${warning}`);
  });
});

describe("top", () => {
  it("lists services with problems first, with the cause", async () => {
    await using agent = await FakeAgent.start(routes);
    for (const columns of [80, 120]) {
      const { out } = await agent.run(["top", "--once"], { columns });
      const rows = out.split("\n").filter((line) => / 20\/s /.test(line));
      expect(rows.map((row) => row.split(/\s+/)[1])).toEqual(["cart", "web"]);
      expect(rows[0]).toMatch(/^! .* cart-ams-1: \d+% errors$/);
      expect(rows[1]).toMatch(/^~ .* errors from cart$/);
      for (const line of out.split("\n")) expect(line.length).toBeLessThanOrEqual(columns);
    }
  });

  it("refreshes until a key ends it", async () => {
    await using agent = await FakeAgent.start(routes);
    const keys = ["s", "s", "q"];
    let press = (_key: string) => {};
    const { code, out } = await agent.run(["top"], {
      rows: 40,
      onKeys: (onKey) => {
        press = onKey;
        return () => {};
      },
      onOut: (text) => {
        if (text.includes("q quit")) setImmediate(() => press(keys.shift() ?? "q"));
      },
    });
    expect(code).toBe(0);
    for (const order of ["trouble", "rate", "errors"]) expect(out).toContain(`order: ${order}`);
  });
});

describe("dashboard", () => {
  it("prints a link, or explains why there is none", async () => {
    const address = "http://127.0.0.1:15000/";
    const bodies = [
      { address, link: `${address}login?code=a` },
      { address: "", link: "" },
    ];
    await using agent = await FakeAgent.start({
      "POST /v1/dashboard/link": () => ({ body: bodies.shift() }),
    });
    expect((await agent.run(["dashboard"])).out).toBe(`${address}login?code=a\n`);
    expect((await agent.run(["dashboard"])).err).toContain("--admin HOST:PORT");
  });
});
