/** Simulated meshes are captured, and must come back as they were. */
import { describe, expect, it } from "vitest";
import { Pseudonyms } from "../../../rehearsal/capture/pseudonyms.ts";
import { type Call, Mesh, type Service } from "../../../rehearsal/mesh.ts";
import { Draws } from "../../../sim/engine/draws.ts";
import { FakeAgent } from "../../cli/terminal.ts";
import { orderOf, play } from "../../rehearsal/fixture.ts";
import { captureOf } from "../../rehearsal/simulated-capture.ts";

const SEEDS = Number(process.env["GRAPEVINE_TEST_SEEDS"] ?? 3);

/** Each service calls some of those after it; every one is called. */
function randomMesh(seed: number): string {
  const draws = new Draws(seed, 0xca97);
  const count = draws.between(2, 6);
  const callers = Array.from({ length: count }, (_, at) => draws.distinct(draws.between(1, 2), at));
  const services = callers.map((_, at) => {
    const steps: object[][] = [];
    for (const [callee, own] of callers.entries()) {
      if (!own.includes(at)) continue;
      if (steps.length === 0 || draws.chance(0.5)) steps.push([]);
      steps
        .at(-1)
        ?.push({ to: `s${callee}`, times: draws.pick([1, 1, 0.6]), writes: draws.pick([0, 1]) });
    }
    const ms = draws.between(5, 60);
    const service = {
      hosts: draws.distinct(draws.between(1, 3), 4).map((host) => `h${host}`),
      time: { p50: `${ms}ms`, p99: `${ms * draws.between(1, 3)}ms` },
      traceparent: true,
      calls: steps.map((parallel) => ({ parallel })),
    };
    return [`s${at}`, service];
  });
  return JSON.stringify({
    zones: { east: ["h0", "h1"], west: ["h2", "h3"] },
    clients: [{ to: "s0", rate: 15 }],
    services: Object.fromEntries(services),
  });
}

const callsOf = (step: readonly Call[]) => step.map(({ to, writes }) => `${to} ${writes}`).sort();
const graphOf = ({ services }: Mesh) =>
  [...services.values()].map(({ name, hosts, steps }) => [name, hosts, steps.map(callsOf)]);
const quantileOf = ({ timesUs }: Service, share: number) =>
  Number(timesUs[Math.floor(share * timesUs.length)]);

// In mesh 30, a trace is at one instance twice at the same time.
it.each([...new Set([30, ...Array.from({ length: SEEDS }, (_, at) => at + 1)])])(
  "a random mesh comes back: seed %i",
  (seed) => {
    const text = randomMesh(seed);
    const [real, captured] = [new Mesh(orderOf(text).file), new Mesh(captureOf(text))];
    expect(graphOf(captured)).toEqual(graphOf(real));
    for (const [name, service] of real.services) {
      const other = captured.services.get(name) as Service;
      const times = (each: Service) => each.steps.flat().toSorted((a, b) => (a.to < b.to ? -1 : 1));
      const ratios = [
        ...[0.5, 0.9].map((share) => quantileOf(other, share) / quantileOf(service, share)),
        ...times(other).map((call, at) => call.times / Number(times(service)[at]?.times)),
      ];
      for (const ratio of ratios) expect(Math.abs(ratio - 1)).toBeLessThan(0.15);
    }
  },
);

const shop = (web: string, back = "time: 50ms") => `
zones: { z: [a, b] }
clients: [{ to: web, rate: 15, timeout: 5s }]
services:
  web: { hosts: [a], time: 10ms, ${web} }
  back: { hosts: [b], ${back} }
  other: { hosts: [b], time: 30ms }
`;

describe("what traffic has not shown is a guess", () => {
  const text = shop("traceparent: true, calls: [{ to: back, optional: true, timeout: 300ms }]");

  it("until calls have timed out", () => {
    expect(captureOf(text).spec.services["web"]?.calls).toEqual([
      { to: "back", optional: "false or true?", timeout: "none or 1s?" },
    ]);
    expect(
      captureOf(text, { do: "slow back 10x for 5s", for: "20s" }).spec.services["web"]?.calls,
    ).toEqual([{ to: "back", optional: true, timeout: "300ms" }]);
  });

  it("and a queue stays one, but is not counted as the service's own time", () => {
    const { back } = captureOf(shop("traceparent: true, calls: [back]", "time: 100ms, workers: 2"))
      .spec.services;
    expect(back).toMatchObject({
      workers: "2 or unlimited?",
      time: { p50: "100ms", p99: "100ms" },
    });
  });

  it("such as the order of calls without traces", () => {
    const { spec, notes, text: captured, real } = captureOf(shop("calls: [back, other]"));
    expect(spec.services["web"]?.calls).toMatchObject([{ sequential: "true or false?" }]);
    expect(notes).toEqual([expect.stringContaining("no traceparent")]);
    expect(Number(play(captured).all.p50) / Number(real.all.p50)).toBeCloseTo(1, 1);
  });
});

it("routes keep their shares, without a path or header value of requests or policies", () => {
  const route = `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: web, annotations: { note: planted } }
spec:
  parentRefs: [{ group: "", kind: Service, name: web }]
  rules:
    - matches:
        - path: { value: /planted/admin }
          headers: [{ name: x-user, type: RegularExpression, value: planted.* }]
      filters:
        - type: RequestHeaderModifier
          requestHeaderModifier: { set: [{ name: authorization, value: planted }] }
      backendRefs: [{ name: back, port: 80 }]
    - backendRefs: [{ name: web, port: 80 }]`;
  const admin =
    "{ to: web, rate: 5, path: /planted/admin/7?planted, headers: { x-user: planted-1 } }, ";
  const text = `${shop("").replace("clients: [", `clients: [${admin}`)}---\n${route}`;
  const captured = captureOf(text);
  expect(captured.text + JSON.stringify(captured.profile)).not.toContain("planted");
  const { all } = play(captured.text, { do: "kill back", for: "200s" });
  const [routed = 0, other = 0] = captured.spec.clients.map(({ rate }) => Number(rate));
  expect([routed / 5, other / 15]).toEqual([expect.closeTo(1, 0.5), expect.closeTo(1, 0.5)]);
  expect(all.errors).toBeCloseTo(routed / (routed + other), 1);
  const again = new Pseudonyms("key").policy(orderOf(text).file.policies[0] ?? {});
  expect(captured.policies[0]?.["spec"]).toEqual(again["spec"]);
});

it("an actor type comes back if its calls are traced, and is named in a note if not", () => {
  const withCart = (isTraced: boolean) =>
    shop(
      `traceparent: ${isTraced}, calls: [back, other]`,
      "time: 20ms, actor: { keys: 200, hottest: 30% }",
    );
  const captured = captureOf(withCart(true));
  const { services } = new Mesh(captured);
  const [web, back] = [services.get("web"), services.get("back")] as [Service, Service];
  expect(web.steps.map(callsOf)).toEqual([["back 0"], ["other 0"]]);
  expect(back).toMatchObject({ protocol: "actor", hosts: ["b"] });
  for (const ratio of [
    quantileOf(back, 0.5) / 20_000,
    quantileOf(web, 0.5) / 10_000,
    back.keys / 200,
    back.hottest / 0.3,
  ]) {
    expect(Math.abs(ratio - 1)).toBeLessThan(0.15);
  }
  expect(captured.text).not.toMatch(/\bk\d/);
  expect(captureOf(withCart(false)).notes.join()).toContain(
    "in no trace, are left out: default/back",
  );
});

it("several instances on one host come back, as the pods of a node are", () => {
  const text = shop("traceparent: true, calls: [back]").replace(
    "back: { hosts: [b]",
    "back: { hosts: [a, b, b]",
  );
  expect(captureOf(text, { for: "10s" }).spec.services["back"]?.hosts).toEqual(["a", "b", "b"]);
});

it("writes a file that cannot be replayed, with a warning, since its traffic has passed", async () => {
  const { profile } = captureOf(shop("traceparent: true, calls: [back]"), { for: "5s" });
  const toWeb = {
    apiVersion: "gateway.networking.k8s.io/v1",
    kind: "HTTPRoute",
    metadata: { name: "back", namespace: "default" },
    spec: {
      parentRefs: [{ group: "", kind: "Service", name: "back" }],
      rules: [{ backendRefs: [{ name: "web", port: 80 }] }],
    },
  };
  await using agent = await FakeAgent.start({
    "GET /v1/mesh/profile?lastMs=300000": { body: profile },
    "GET /v1/policies": { body: [toWeb] },
  });
  const { code, out } = await agent.run(["sim", "capture"]);
  expect(out).toMatch(/^# Warning: the file cannot be replayed as it is: with the routes in force/);
  expect([code, out]).toEqual([0, expect.stringContaining("to: back")]);
});
