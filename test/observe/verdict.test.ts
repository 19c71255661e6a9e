import { beforeEach, describe, expect, it } from "vitest";
import type { Millis } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import { CLIENTS } from "../../observe/history.ts";
import { type Call, type Hit, SimulatedMesh } from "./simulated-mesh.ts";

const NODES = ["fra-1", "fra-2", "ams-1"];
const SERVICES = [
  { name: "web", nodes: NODES, calls: ["cart", "search"] },
  { name: "cart", nodes: NODES },
  { name: "search", nodes: NODES },
];

let mesh: SimulatedMesh;
beforeEach(() => {
  mesh = new SimulatedMesh(NODES, SERVICES);
  mesh.run(60, 20);
});

const titles = () => mesh.answers().verdict.findings.map(({ title }) => title);
const at = (instance: string, hit: Partial<Hit>) => (call: Call) =>
  call.instance === instance ? hit : {};

function changeMember(name: string, changes: Partial<MemberView>): void {
  mesh.members.set(name, { ...(mesh.members.get(name) as MemberView), ...changes });
  mesh.changeView();
}

describe("the verdict", () => {
  it("finds nothing in calm minutes", () => {
    for (let minute = 0; minute < 10; minute += 1) {
      mesh.run(60, 20);
      expect(mesh.answers().verdict).toMatchObject({
        level: "ok",
        headline: "The mesh is healthy",
        summary: "Clients see no errors. They send 20/s.",
        findings: [],
      });
    }
  });

  it("raises no alarm for a single failed request, nor calls it health if there is no other", () => {
    mesh.run(120, 0);
    mesh.run(1, 1, () => ({ status: 500 }));
    mesh.run(5, 0);
    expect(mesh.answers().verdict).toMatchObject({
      level: "ok",
      headline: "Some requests have failed",
    });
    mesh.run(5, 20);
    expect(mesh.answers().verdict.headline).toBe("The mesh is healthy");
  });

  it("does not call it health if all requests to a quiet service fail, beside a busy one", () => {
    mesh = new SimulatedMesh(NODES, [...SERVICES, { name: "mail", nodes: NODES }]);
    mesh.run(60, 20);
    mesh.call("default/web", "mail", "fra-1", () => ({ status: 500 }));
    mesh.run(5, 20);
    expect(mesh.answers().verdict).toMatchObject({
      level: "ok",
      headline: "Some requests have failed",
      summary: expect.stringContaining("Failed requests: 1 of 1 to mail."),
    });
  });

  it("names a slow instance within ten seconds, and since when it is slow", () => {
    const since = mesh.nowMs;
    mesh.run(10, 20, at("cart-ams-1", { latencyMs: 300 }));
    const { findings } = mesh.answers().verdict;
    expect(findings).toMatchObject([{ rule: "slow_instance", service: "default/cart" }]);
    expect(findings[0]?.title).toMatch(/^cart-ams-1 is slow: [23]\d\d ms, the others \d/);
    expect(Math.abs((findings[0]?.since ?? 0) - since)).toBeLessThanOrEqual(4_000);
  });

  it("keeps naming a slow instance that callers have begun to avoid", () => {
    const slow = at("cart-ams-1", { latencyMs: 300 });
    mesh.run(6, 20, slow);
    const route = (...nodes: readonly string[]) => {
      for (const [name, member] of mesh.members) {
        mesh.members.set(name, { ...member, state: nodes.includes(name) ? "alive" : "suspect" });
      }
    };
    for (let round = 0; round < 12; round += 1) {
      route("fra-1", "fra-2");
      mesh.run(2, 20);
      route("ams-1");
      mesh.call("clients", "cart", "fra-1", slow);
      expect(titles()).toEqual([expect.stringMatching(/^cart-ams-1 is slow: [23]\d\d ms/)]);
    }
  });

  it("names the failing instance and its version, but not the services that pass on its errors", () => {
    mesh.instances.splice(
      0,
      0,
      ...mesh.instances
        .splice(0)
        .map((instance) =>
          instance.id === "search-fra-1" ? { ...instance, version: "2.0.0" } : instance,
        ),
    );
    mesh.changeView();
    mesh.run(10, 20, at("search-fra-1", { status: 500 }));
    const answers = mesh.answers();
    expect(titles()).toEqual([expect.stringMatching(/^search-fra-1 fails \d+% of its requests$/)]);
    expect(answers.verdict.findings[0]?.reason).toContain(
      "Only this one runs 2.0.0; the rest run 1.0.0.",
    );
    expect(answers.verdict.headline).toBe("Requests are failing");
    const rows = new Map(answers.overview().services.map((row) => [row.name, row]));
    expect(rows.get("web")).toMatchObject({ passesOn: "default/search", level: "warning" });
    expect(rows.get("search")).toMatchObject({ passesOn: null, level: "critical" });
  });

  it("does not say that an instance fails 0% if its breaker opens first", () => {
    const breakers = [{ service: "default/cart", instance: "cart-ams-1", state: "open" }] as const;
    mesh.change("fra-1", { breakers });
    const { findings } = mesh.answers().verdict;
    expect(findings).toMatchObject([{ rule: "instance_errors" }]);
    expect(findings[0]?.title).toBe("cart-ams-1 is avoided: it failed, or did not answer in time");
    expect(findings[0]?.reason).toContain("1 agent avoids it.");
  });

  it("blames a service as a whole if all its instances fail alike", () => {
    mesh.run(10, 20, ({ to }) => (to === "default/cart" ? { status: 500 } : {}));
    expect(titles()).toEqual(["cart fails 33% of its requests"]);
  });

  it("says since when a service has no healthy instance, even if it has no callers", () => {
    mesh.run(10, 0);
    for (const node of NODES)
      mesh.event("fra-1", "instance.failing", `cart-${node}`, "default/cart");
    const since = mesh.nowMs;
    const down = mesh.instances.splice(0).map((instance) => {
      const isDown = instance.id.startsWith("cart-");
      return isDown ? { ...instance, health: "failing" as const } : instance;
    });
    mesh.instances.push(...down);
    mesh.changeView();
    for (let round = 0; round < 3; round += 1) {
      mesh.run(40, 0);
      const [finding] = mesh.answers().verdict.findings;
      expect(finding).toMatchObject({ rule: "no_instance", service: "default/cart", since });
    }
  });

  it("names a killed node once, with the instances that went down with it", () => {
    // What it reported before does not count.
    mesh.change("ams-1", { delayMs: 9_000 });
    mesh.answers();
    changeMember("ams-1", { state: "dead", since: (mesh.nowMs - 1_800_000_000_000) as Millis });
    for (const node of ["fra-1", "fra-2"]) {
      mesh.change(node, { doubts: [{ name: "ams-1", state: "dead" }] });
    }
    mesh.run(10, 20);
    const [finding, ...others] = mesh.answers().verdict.findings;
    expect(others).toEqual([]);
    expect(finding).toMatchObject({
      rule: "dead_node",
      title: "Node ams-1 is dead",
      node: "ams-1",
    });
    expect(finding?.reason).toBe(
      "web-ams-1, cart-ams-1 and search-ams-1 went down with it. All other nodes agree.",
    );
  });

  it("names a frozen node that all others consider alive, and the requests that wait for it", () => {
    mesh.answers();
    mesh.silent.add("ams-1");
    mesh.change("fra-1", { waiting: [{ agent: "ams-1", count: 7 }] });
    expect(titles()).toEqual([]);
    expect(titles()).toEqual(["ams-1 does not answer"]);
    expect(mesh.answers().verdict).toMatchObject({
      headline: "Requests hang",
      findings: [
        { reason: "7 requests are waiting for it. The other nodes still consider it alive." },
      ],
    });
  });

  it("distinguishes a node that only some can reach from one that is down", () => {
    mesh.run(10, 20, ({ via, agent }) =>
      via === "fra-1" && agent === "ams-1" ? { status: 0, error: "unreachable" } : {},
    );
    const found = mesh.answers().verdict.findings.find(({ rule }) => rule === "unreachable_node");
    expect(found?.title).toBe("fra-1 cannot reach ams-1");
    expect(found?.reason).toContain("fra-2 gets through.");
    // Its instances are not to blame.
    expect(titles().join()).not.toMatch(/\w+-ams-1 fails/);
  });

  it("names two nodes that only others reach, without any request, and blames neither", () => {
    const detour = (agent: string, ms: number) => ({ detours: [{ agent, ms }] });
    mesh.change("fra-1", detour("ams-1", 4_000));
    expect(titles()).toEqual([]);
    mesh.change("fra-1", detour("ams-1", 9_000));
    mesh.change("ams-1", detour("fra-1", 12_000));
    const [finding, ...others] = mesh.answers().verdict.findings;
    expect(others).toEqual([]);
    expect(finding).toMatchObject({ rule: "unreachable_node", since: mesh.nowMs - 12_000 });
    expect(finding?.title).toBe("fra-1 cannot reach ams-1");
    // The node that is asked cannot ask it, either.
    mesh.silent.add("ams-1");
    mesh.answers();
    expect(titles()).toEqual(["fra-1 cannot reach ams-1"]);
  });

  it("passes on the address and the remedy of a node that its peers cannot dial", () => {
    const remedy = "open TCP port 7947";
    const unreached = [{ address: "10.0.0.1:7947", from: "fra-1", why: "no answer", remedy }];
    mesh.change("ams-1", { unreached });
    mesh.change("fra-1", { detours: [{ agent: "ams-1", ms: 9_000 }] });
    expect(mesh.answers().verdict.findings).toMatchObject([
      {
        title: "fra-1 cannot reach ams-1",
        reason: expect.stringContaining("10.0.0.1:7947 (no answer)"),
        remedy: `On ams-1: ${remedy}`,
      },
    ]);
  });

  it("reports once that a node is cut off from several others", () => {
    for (const node of ["fra-1", "fra-2"]) {
      mesh.change(node, { detours: [{ agent: "ams-1", ms: 9_000 }] });
    }
    const detours = ["fra-1", "fra-2"].map((agent) => ({ agent, ms: 20_000 }));
    mesh.change("ams-1", { detours });
    expect(titles()).toEqual(["fra-1 and fra-2 cannot reach ams-1"]);
  });

  it("reports that nodes disagree, once they have had time to agree", () => {
    mesh.event("fra-1", "member.dead", "ams-1");
    mesh.change("fra-1", { doubts: [{ name: "ams-1", state: "dead" }] });
    expect(titles()).toEqual([]);
    mesh.run(20, 20);
    expect(titles()).toEqual(["Nodes disagree about who is alive"]);
  });

  it("names a service that no agent offers, unless routes answer for it", () => {
    const callEdge = (hit: Partial<Hit>) => {
      for (let sent = 0; sent < 20; sent += 1) mesh.call(CLIENTS, "edge", "fra-1", () => hit);
      mesh.run(4, 20);
    };
    callEdge({ status: 301 });
    expect(titles()).toEqual([]);
    callEdge({ status: 404, error: "unknown_service" });
    expect(titles()).toEqual(["No agent offers edge"]);
  });

  it("names injected faults until they end", () => {
    mesh.drills.push({
      name: "default/drill",
      services: ["default/cart"],
      effect: "5% of the attempts answered with 503",
      since: mesh.nowMs,
      until: mesh.nowMs + 120_000,
    });
    const { findings } = mesh.answers().verdict;
    expect(findings).toMatchObject([
      {
        title: "cart has an injected fault",
        reason: "Fault default/drill: 5% of the attempts answered with 503. It ends in 2 min 0 s.",
        remedy: "To end it now: grapevine policy delete fault/drill --namespace default",
      },
    ]);
    mesh.run(120, 20);
    expect(titles()).toEqual([]);
  });

  it("blames an injected fault for the errors that it causes", () => {
    mesh.drills.push({
      name: "default/drill",
      services: ["default/cart"],
      effect: "50% of the attempts answered with 503",
      since: mesh.nowMs,
      until: mesh.nowMs + 120_000,
    });
    mesh.run(20, 20, ({ to }) => (to === "default/cart" ? { status: 503 } : {}));
    const { findings } = mesh.answers().verdict;
    expect(findings.find(({ rule }) => rule === "service_errors")).toMatchObject({
      reason: "Fault default/drill is the likely cause: 50% of the attempts answered with 503.",
      remedy: "To end it now: grapevine policy delete fault/drill --namespace default",
    });
  });

  it("warns of a certificate in its last quarter, and of one that has expired", () => {
    const day = 86_400_000;
    const validity = { notBefore: mesh.nowMs - 80 * day, notAfter: mesh.nowMs + 10 * day };
    mesh.certificates.set("fra-2", validity);
    mesh.certificates.set("ams-1", { ...validity, notAfter: mesh.nowMs - 1 });
    expect(titles()).toEqual([
      "The certificate of ams-1 has expired",
      "The certificate of fra-2 expires in 10 days",
    ]);
  });

  it("tells whether a node is down because its certificate has expired", () => {
    const notBefore = mesh.nowMs - 100_000;
    mesh.certificates.set("ams-1", { notBefore, notAfter: mesh.nowMs - 20_000 });
    const dieAgo = (ms: number) =>
      changeMember("ams-1", {
        state: "dead",
        since: (mesh.nowMs - 1_800_000_000_000 - ms) as Millis,
      });
    dieAgo(10_000);
    expect(titles()).toEqual(["The certificate of ams-1 has expired"]);
    dieAgo(50_000);
    expect(titles()).toEqual(["Node ams-1 is dead"]);
  });

  it("names both nodes of an instance that is registered twice", () => {
    const [first] = mesh.instances;
    if (first === undefined) throw new Error("no instances");
    const agent = { agent: "id-fra-2" as never, agentName: "fra-2", conflict: true };
    mesh.instances.push({ ...first, ...agent });
    mesh.changeView();
    const { findings } = mesh.answers().verdict;
    expect(findings).toMatchObject([{ title: "web-fra-1 is registered on two nodes" }]);
    expect(findings[0]?.reason).toContain("fra-1 has the same instance id and gets the requests");
  });

  it("combines many alike, and marks the service that they concern", () => {
    for (const first of mesh.instances.filter(({ id }) => id.startsWith("cart-"))) {
      for (const [at, agentName] of ["fra-1", "fra-2"].entries()) {
        const id = `${first.id}-${at}`;
        mesh.instances.push({ ...first, id });
        mesh.instances.push({
          ...first,
          id,
          agent: `id-${agentName}` as never,
          agentName,
          conflict: true,
        });
      }
    }
    mesh.changeView();
    const { findings, services } = mesh.answers().overview();
    expect(findings).toMatchObject([
      { title: "6 instances are registered on two nodes", service: "default/cart" },
    ]);
    expect(findings[0]?.remedy).toMatch(/^On \S+: grapevine deregister cart/);
    expect(services.find(({ name }) => name === "cart")?.level).toBe("warning");
  });

  it("does not call a mesh idle whose agents have not reported yet", () => {
    const quiet = new SimulatedMesh(NODES, SERVICES);
    quiet.run(10, 0);
    quiet.silent.add("fra-2");
    expect(quiet.answers().verdict.summary).toBe(
      "Clients are unknown: fra-2 has not reported any traffic yet.",
    );
    quiet.silent.clear();
    expect(quiet.answers().verdict.summary).toBe("No clients are sending requests.");
  });

  it("names starved, unready and exhausted nodes", () => {
    mesh.change("fra-2", { delayMs: 9_000 });
    mesh.change("ams-1", { unready: "cannot write to the data directory: disk full" });
    mesh.change("fra-1", { descriptors: 1_000 });
    expect(titles()).toEqual([
      "fra-1 runs out of file descriptors",
      "ams-1 is not ready",
      "fra-2 is short of CPU time",
    ]);
  });

  it("is the same for a past moment, whatever has happened since", () => {
    mesh.run(10, 20, at("cart-ams-1", { latencyMs: 300 }));
    const moment = mesh.nowMs;
    mesh.run(120, 20);
    expect(titles()).toEqual([]);
    const { findings } = mesh.answers(moment).verdict;
    expect(findings.map(({ rule }) => rule)).toEqual(["slow_instance"]);
  });
});

describe("services", () => {
  it("show their callers, and the results of each caller at each instance", () => {
    const detail = mesh.answers().service("default/cart");
    expect(detail).toMatchObject({
      protocol: "http",
      callers: [{ from: "default/web", to: "default/cart" }],
      callees: [],
      callerAgents: ["ams-1", "fra-1", "fra-2"],
    });
    expect(detail?.sights).toHaveLength(9);
    expect(detail?.series.rate.at(-5)).toBe(20);
    expect(mesh.answers().service("default/nothing")).toBeUndefined();
  });
});

describe("nodes", () => {
  it("are grouped by their view of the others", () => {
    mesh.change("fra-1", { doubts: [{ name: "ams-1", state: "suspect" }] });
    const { views, nodes, silent } = mesh.answers().nodes();
    expect(views).toEqual([
      { agents: ["ams-1", "fra-2"], doubts: [] },
      { agents: ["fra-1"], doubts: [{ name: "ams-1", state: "suspect" }] },
    ]);
    expect(nodes.map(({ name, instances }) => [name, instances])).toEqual([
      ["ams-1", 3],
      ["fra-1", 3],
      ["fra-2", 3],
    ]);
    expect(silent).toEqual([]);
  });
});

describe("changes", () => {
  it("are one row, however many nodes saw them", () => {
    for (const node of NODES) mesh.event(node, "member.dead", "lon-1");
    mesh.run(20, 1);
    mesh.event("fra-1", "member.alive", "lon-1");
    expect(mesh.answers().changes()).toMatchObject([
      { type: "dead", subject: "lon-1", level: "critical", seen: [{}, {}, {}] },
      { type: "alive again", seen: [{ agent: "fra-1", afterMs: 0 }] },
    ]);
  });
});
