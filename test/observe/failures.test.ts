/** The verdict agrees with what clients saw, and its remedies do no harm. */
import { describe, expect, it } from "vitest";
import type { InstanceView } from "../../core/view.ts";
import { CLIENTS } from "../../observe/history.ts";
import { type Hit, SimulatedMesh } from "./simulated-mesh.ts";

const NODES = ["a", "b"];

function meshOf(...services: readonly (readonly [name: string, nodes: readonly string[]])[]) {
  return new SimulatedMesh(
    NODES,
    services.map(([name, nodes]) => ({ name, nodes })),
  );
}

function answersTo(hit: Partial<Hit>, nodes = NODES) {
  const mesh = meshOf(["shop", nodes]);
  mesh.run(30, 20, () => hit);
  return mesh.answers();
}

describe("the verdict", () => {
  it("counts failed gRPC calls, and names their method and code", () => {
    const answers = answersTo({ record: { grpcStatus: 13, path: "/shop.Orders/Get" } });
    const { summary, findings } = answers.verdict;
    expect(summary).toContain("errors on 100%");
    expect(findings).toMatchObject([{ title: "shop fails 100% of its requests" }]);
    expect(findings[0]?.reason).toContain("gRPC INTERNAL. Failing methods: shop.Orders/Get (100%)");
    expect(answers.service("default/shop")?.methods).toMatchObject([
      { method: "shop.Orders/Get", endings: [{ ending: "gRPC INTERNAL", share: 1 }] },
    ]);
  });

  it.each([
    [403, "access_denied", "refused_caller"],
    [429, "rate_limited", "limit"],
  ])(
    "counts a %i of a policy as an error, and does not blame the service",
    (status, error, rule) => {
      const { summary, findings } = answersTo({ status, error }).verdict;
      expect(summary).toContain("errors on 100%");
      expect(findings).toMatchObject([{ rule }]);
      expect(findings[0]?.remedy).not.toContain("add instances");
    },
  );

  it("does not send the operator to a service's log for a port that it does not offer", () => {
    const { findings } = answersTo({ status: 404, error: "unknown_service" }).verdict;
    expect(findings.map(({ remedy }) => remedy)).toEqual([
      expect.stringMatching(/^Correct the caller/),
    ]);
  });

  it.each([
    [400, "bad_request"],
    [404, "no_route"],
    [500, "invalid_route"],
  ])("counts a Gateway's own %i against all of its requests", (status, error) => {
    const mesh = meshOf(["shop", NODES]);
    const note = { rule: null, nextBest: null, why: null, headers: {} };
    const service = "default/edge";
    const refused = { service, attempts: [], route: { ...note, backend: null } };
    const routed = { service, route: { ...note, backend: "default/shop" } };
    let sent = 0;
    mesh.run(30, 40, () =>
      sent++ % 40 === 0 ? { status, error, record: refused } : { record: routed },
    );
    expect(mesh.answers().verdict.findings).toMatchObject([
      { level: "warning", title: "edge fails 2.5% of its requests" },
    ]);
  });

  it.each([
    [400, "--check-host"],
    [503, "gets HTTP 503"],
    [undefined, "start the server"],
  ])("fits its advice to a check that gets the status %s", (status, advice) => {
    const mesh = meshOf(["shop", NODES]);
    const [instance] = mesh.instances.splice(0, 1) as [InstanceView];
    mesh.instances.push({ ...instance, health: "failing" });
    mesh.changeView();
    const failedChecks = status ? [{ service: "default/shop", instance: "shop-a", status }] : [];
    mesh.change("a", { failedChecks });
    mesh.run(30, 0);
    expect(mesh.answers().verdict.findings).toMatchObject([
      { rule: "failing_check", remedy: expect.stringContaining(advice) },
    ]);
  });

  it("names the setting that lets a long poll outlast the minute", () => {
    const { findings } = answersTo({ status: 504, error: "idle_timeout" }).verdict;
    expect(findings.map(({ remedy }) => remedy)).toEqual([
      expect.stringContaining("timeouts.request"),
    ]);
  });

  it("mentions that a service itself rejects every request", () => {
    expect(answersTo({ status: 403 }).verdict.summary).toContain(
      "Services reject 100% of their clients' requests, mostly with 403.",
    );
  });

  it("advises maintenance only if another instance can take over", () => {
    const [alone] = answersTo({ status: 500 }, ["a"]).verdict.findings;
    expect(alone?.remedy).toMatch(/^Read the log of shop on a/);
    const mesh = meshOf(["shop", NODES]);
    mesh.run(30, 20, ({ agent }) => (agent === "a" ? { status: 500 } : {}));
    expect(mesh.answers().verdict.findings[0]?.remedy).toContain(
      "maintenance on shop --instance shop-a",
    );
  });

  it("does not count on instances that a DataPolicy shuts out", () => {
    const mesh = meshOf(["shop", NODES]);
    mesh.shutOut.add("shop-b");
    mesh.run(30, 20, ({ agent }) => (agent === "a" ? { status: 500 } : {}));
    expect(mesh.answers().verdict.findings[0]?.remedy).toContain("Keep it in service");
    mesh.shutOut.add("shop-a");
    expect(mesh.answers().verdict.findings[0]?.reason).toContain("DataPolicy shuts out shop-a");
  });

  it("shows the errors of a canary at the service that callers addressed", () => {
    const mesh = meshOf(["shop", NODES], ["shop-v2", ["a"]]);
    const rule = "HTTPRoute default/shop, rule 1";
    const send = (name: string, status: number) => {
      const route = { rule, backend: `default/${name}`, nextBest: null, why: null, headers: {} };
      mesh.call(CLIENTS, name, "a", () => ({ status, record: { service: "default/shop", route } }));
    };
    for (let second = 0; second < 30; second += 1) {
      mesh.run(1, 0);
      for (const name of ["shop", "shop", "shop"]) send(name, 200);
      send("shop-v2", 500);
    }
    const { services, findings } = mesh.answers().overview();
    expect(services.find(({ name }) => name === "shop")).toMatchObject({
      signals: { errors: 0.25 },
      passesOn: "default/shop-v2",
    });
    expect(findings).toMatchObject([
      { remedy: `Set the weight of shop-v2 to 0 in ${rule}, and apply it again` },
    ]);
  });

  it("names instances with their service, because ids repeat across services", () => {
    const mesh = meshOf(["shop", ["b"]], ["cart", ["b"]]);
    mesh.instances.push(...mesh.instances.splice(0).map((each) => ({ ...each, id: "b-8080" })));
    mesh.changeView();
    for (const [name, member] of mesh.members) {
      if (name === "b") mesh.members.set(name, { ...member, state: "dead" });
    }
    mesh.changeView();
    const dead = mesh.answers().verdict.findings.find(({ rule }) => rule === "dead_node");
    expect(dead?.reason).toContain("shop/b-8080 and cart/b-8080 went down with it.");
  });
});
