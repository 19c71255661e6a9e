/** The model of applications, against what arithmetic says. */
import { describe, expect, it } from "vitest";
import { run } from "../../../rehearsal/run.ts";
import { orderOf, play } from "../../rehearsal/fixture.ts";

const mesh = (services: string, client = "to: web, rate: 50, timeout: 2s", policies = "") => `
zones: { east: [a, b], west: [c] }
network: { sameZone: 0ms, otherZone: 0ms }
clients: [{ ${client} }]
services: { ${services} }
${policies}`;
const WEB = "web: { hosts: [a, c], time: 10ms }";
const calling = (calls: string) =>
  mesh(`web: { hosts: [a], time: 10ms, calls: ${calls} },
    one: { hosts: [b], time: 20ms }, two: { hosts: [c], time: 40ms }`);
const policy = (kind: string, spec: string, name = "web") => `---
apiVersion: ${/Route|Gateway/.test(kind) ? "gateway.networking.k8s.io" : "grapevine.dev"}/v1
kind: ${kind}
metadata: { name: ${name} }
spec: ${spec}
`;
const route = (rules: string) =>
  policy("HTTPRoute", `{ parentRefs: [{ group: "", kind: Service, name: web }], rules: ${rules} }`);
const to = (name: string) => `backendRefs: [{ name: ${name}, port: 80 }]`;

describe("a service", () => {
  it.each([
    ["[one, two]", 70],
    ["[{ parallel: [one, two] }]", 50],
    ["[{ parallel: [one, two], sequential: true }]", 70],
    ["[{ to: one, times: 3 }]", 30],
    ["[{ to: two, timeout: 5ms, optional: true }]", 15],
  ])("that calls %s takes %i ms", (calls, ms) => {
    expect(play(calling(calls)).all).toMatchObject({ errors: 0, p50: expect.closeTo(ms, 0) });
  });

  it("has the percentiles of its file", () => {
    const time = "{ p50: 8ms, p95: 30ms }";
    const { all } = play(mesh(`web: { hosts: [a], time: ${time} }`, "to: web, rate: 800"));
    expect(all.requests / 8_000).toBeCloseTo(1, 1);
    expect([Number(all.p50) / 8, Number(all.p95) / 30]).toEqual(
      [1, 1].map((one) => expect.closeTo(one, 1)),
    );
  });

  it("has an instance, with workers of its own, for each time that a host is named", () => {
    const errorsOf = (hosts: string, ...faults: string[]) => {
      const text = mesh(
        `web: { hosts: ${hosts}, time: 100ms, workers: 2 }`,
        "to: web, via: [a], rate: 45, timeout: 2s",
      );
      return Number(play(text, { do: faults, for: "30s", before: "0s" }).all.errors);
    };
    expect([errorsOf("[a, a, a, a]"), errorsOf("[east, east]")]).toEqual([0, 0]);
    expect(errorsOf("[a]", "scale web 7")).toBeLessThan(0.02);
    expect(errorsOf("[a, a, a, a]", "scale web 1")).toBeGreaterThan(0.4);
    expect(errorsOf("[a, a]", "kill web@a")).toBe(1);
  });

  it("answers no more than its workers can", () => {
    const { all, causes } = play(mesh("web: { hosts: [a], time: 100ms, workers: 2 }"), {
      for: "30s",
    });
    expect(all.requests * (1 - Number(all.errors))).toBeLessThan(20 * 33);
    expect(Object.keys(causes).join()).toMatch(/web: (overloaded|waiting for a worker)/);
  });

  it("fails with a call that it needs, and the cause names where that began", () => {
    const { all, causes } = play(calling("[one, { to: two, writes: 100% }]"), { do: "hang two" });
    expect(all.errors).toBeGreaterThan(0.95);
    expect(causes["two: too slow"]).toBeGreaterThan(50);
  });
});

describe("faults", () => {
  it("count the requests that were lost with their host", () => {
    const slow = mesh("web: { hosts: [a, c], time: 1s }", "to: web, via: [c], rate: 50");
    const { causes } = play(slow, { do: "power west" });
    expect(causes["web: no answer"]).toBeGreaterThan(30);
    expect(causes["web: no host to enter by"]).toBeGreaterThan(400);
  });

  it.each(["restart a", "kill web@a", "scale web 1", "cut west"])("%s fails no read", (fault) => {
    const { all } = play(mesh(WEB, "to: web, via: [b], rate: 20"), { do: fault });
    expect(all).toMatchObject({ errors: 0, requests: expect.closeTo(200, -2) });
  });

  it("begin and end when they say, and overlap", () => {
    const faults = ["slow web 2x for 6s", "slow web 3x at 3s", "load all 0x at 9s"];
    const { seconds } = play(mesh(WEB), { do: faults, after: "2s" });
    const ms = [1, 3, 6, 9, 11, 13].map((at) => Math.round(seconds[at]?.p99Ms ?? 0));
    expect(ms).toEqual([10, 20, 60, 30, 0, 10]);
  });

  it("have a time of recovery", () => {
    const { all } = play(mesh(WEB), { do: "kill web", after: "20s" });
    expect(all).toMatchObject({ errors: 1, hasRecovered: true });
    expect(play(mesh(WEB), { do: "kill web" }).all).toMatchObject({ hasRecovered: null });
  });
});

describe("the production code", () => {
  it("retries reads, and not writes", () => {
    const errors = (writes: string) =>
      play(mesh(WEB, `to: web, rate: 20, writes: ${writes}`), { do: "fail web 20%" }).all.errors;
    expect(errors("0%")).toBeLessThan(0.05);
    expect(errors("100%")).toBeGreaterThan(0.1);
  });

  it("routes by path and header", () => {
    const services =
      "web: { hosts: [] }, old: { hosts: [a], time: 10ms }, new: { hosts: [b], time: 50ms }";
    const match = "{ path: { value: /v2 }, headers: [{ name: x-beta, value: yes }] }";
    const rules = route(`[{ matches: [${match}], ${to("new")} }, { ${to("old")} }]`);
    const p50 = (request: string) =>
      play(mesh(services, `to: web, rate: 5, ${request}`, rules)).all.p50;
    expect(p50("path: /v2/x, headers: { x-beta: yes }")).toBeCloseTo(50, 0);
    expect(p50("path: /v2/x")).toBeCloseTo(10, 0);
  });

  it("enforces access policies and rate limits", () => {
    const target = "targetRefs: [{ kind: Service, name: web }]";
    const access = policy("AccessPolicy", `{ ${target}, allow: [{ from: [default/app] }] }`);
    const errors = (client: string, object: string) =>
      play(mesh(WEB, `to: web, rate: 50${client}`, object)).all.errors;
    expect([errors("", access), errors(", workload: app", access)]).toEqual([1, 0]);
    expect(errors("", policy("RateLimit", `{ ${target}, limit: { requests: 25 } }`))).toBeCloseTo(
      0.5,
      0.7,
    );
  });

  it("takes clients through a Gateway, also one with TLS", () => {
    const listener =
      "{ name: s, port: 443, protocol: HTTPS, tls: { certificateRefs: [{ name: c }] } }";
    const objects =
      policy("Gateway", `{ gatewayClassName: grapevine, listeners: [${listener}] }`, "edge") +
      policy(
        "HTTPRoute",
        `{ parentRefs: [{ name: edge }], hostnames: [shop.test], rules: [{ ${to("web")} }] }`,
      );
    const through = (host: string) =>
      play(mesh(WEB, `gateway: edge, host: ${host}, rate: 5`, objects));
    expect(through("shop.test")).toMatchObject({ all: { errors: 0 }, warnings: [] });
    expect(through("other.test").all.errors).toBe(1);
    expect(() => play(mesh(WEB, "gateway: edge, rate: 5"))).toThrow("no Gateway default/edge");
  });

  it("reads the status of gRPC calls", () => {
    const { all } = play(mesh("web: { hosts: [a], time: 5ms, protocol: grpc, errors: 10% }"));
    expect(all.errors).toBeCloseTo(0.1, 1);
  });

  it("runs the calls of one actor in turn, and moves actors when their host is killed", () => {
    const actors = (hottest: string) =>
      mesh(`web: { hosts: [a, b], time: 30ms, actor: { keys: 1000, hottest: ${hottest} } }`);
    expect(play(actors("0%")).all).toMatchObject({ errors: 0, p50: expect.closeTo(30, 0) });
    expect(play(actors("100%")).all.errors).toBeGreaterThan(0.3);
    expect(play(actors("0%"), { do: "kill b" }).all.errors).toBeLessThan(0.05);
    expect(play(actors("0%"), { do: "kill a,b" }).all.errors).toBeGreaterThan(0.99);
  });
});

it("a policy without effect earns a warning, and a cycle through a route an error", () => {
  expect(play(mesh(WEB, undefined, route(`[{ ${to("wbe")} }]`))).warnings).toEqual([
    expect.stringMatching(/^HTTPRoute default.web: .*wbe/),
  ]);
  const services = "web: { hosts: [] }, app: { hosts: [a], time: 1ms, calls: [web] }";
  expect(() => play(mesh(services, undefined, route(`[{ ${to("app")} }]`)))).toThrow("app > app");
});

it("a run depends on its seed alone, and watching does not change it", () => {
  const order = orderOf(calling("[one, two]"), { do: "freeze b for 5s" });
  const { hash } = run(order);
  expect(run({ ...order, watch: "dashboard" }).hash).toBe(hash);
  expect(run({ ...order, seed: 2 }).hash).not.toBe(hash);
});

it("a guess that a run has not touched would not have changed it", () => {
  const calls = "[{ to: one, optional: false or true?, timeout: none or 100ms? }]";
  const text = calling(calls).replace("time: 20ms", "time: 20ms, workers: unlimited or 9?");
  const touched = ["slow one 1x", "slow one 6x", "kill one"].map((fault) => {
    const order = orderOf(text, { do: fault });
    const { scores, touched: names } = run(order);
    for (const flipped of ["web>one.optional", "web>one.timeout", "one.workers"]) {
      if (!names.includes(flipped)) expect(run({ ...order, flipped }).scores).toEqual(scores);
    }
    return names.length;
  });
  expect(touched[0]).toBe(0);
  expect(touched.slice(1)).not.toContain(0);
});

it("a short fault is measured over its own time, and recovery from its end", () => {
  const text = calling("[one]");
  const { all } = play(text, { do: ["kill one at 20s for 1s"], for: "30s" });
  expect(all.requests).toBeLessThan(80);
  expect(all.errors).toBeGreaterThan(0.9);
  const early = play(text, { do: ["kill b at 1s for 8s"], for: "30s" }).all;
  expect(early).toMatchObject({ hasRecovered: true, recovery: expect.closeTo(1_000, -4) });
});

it("a route whose parent is misspelled earns a warning, unlike one for a name without hosts", () => {
  const routed = route(`[{ ${to("one")} }]`);
  const warningsWith = (services: string) =>
    play(mesh(services, "to: one, rate: 5", routed)).warnings.filter((text) =>
      text.includes("parent"),
    );
  const one = "one: { hosts: [a], time: 1ms }";
  expect(warningsWith(one)).toEqual([expect.stringContaining("HTTPRoute default/web")]);
  expect(warningsWith(`${one}, web: { hosts: [] }`)).toEqual([]);
});

it("a rule that no request matches earns a warning", () => {
  const rules = route(`[{ matches: [{ path: { value: /new } }], ${to("web")} }, { ${to("web")} }]`);
  expect(play(mesh(WEB, undefined, rules)).warnings).toEqual([
    expect.stringContaining("HTTPRoute default/web, rule 1 matches no request"),
  ]);
});

it("what would have no effect, or two, is refused", () => {
  const actors = "cart: { hosts: [a], time: 1ms, actor: { keys: 5 } }";
  expect(() => play(mesh(actors, "to: cart, rate: 1, path: /a"))).toThrow("path: has no effect");
  expect(() => play(mesh(WEB), { do: ["cut east,west"] })).toThrow("must not name all");
  const twice = mesh("b: { hosts: [a], time: 1ms }", "to: b, rate: 20");
  expect(() => play(twice, { do: ["kill b"] })).toThrow("both a place and a service");
  expect(
    ["kill b@a", "kill b,b"].map((fault) => play(twice, { do: [fault] }).all.errors === 1),
  ).toEqual([true, false]);
});
