import { describe, expect, it } from "vitest";
import type { PolicyDocument } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { NodeId, WallMillis } from "../../../core/types.ts";
import { FaultInjection } from "../../../policies/faults/injection.ts";
import { front, instance, meshView } from "../../core/router/fakes.ts";
import { RouterFixture } from "../../core/router/router-fixture.ts";

/** Two instances of default/web, and a Fault that affects them. */
function troubled(spec: object) {
  const mesh = new RouterFixture(meshView([instance("a", "n1"), instance("b", "n2")]));
  const { clock } = mesh;
  const faults = new FaultInjection({
    random: new SeededRandom(1),
    wall: () => clock.wall(),
    carrierTo: (accept) =>
      new Loopback("self" as NodeId, (turn) => clock.at(clock.now(), turn), accept),
  });
  const targetRefs = [{ kind: "Service", name: "web" }];
  const name = { namespace: "default", name: "drill" };
  const now = clock.wall();
  const document: PolicyDocument = {
    group: "grapevine.dev",
    kind: "Fault",
    ...name,
    createdAt: now,
    acceptedAt: now,
    generation: 1,
    object: {
      apiVersion: "grapevine.dev/v1",
      kind: "Fault",
      metadata: name,
      spec: { targetRefs, expires: "1m", ...spec },
    },
  };
  faults.compile([document]);
  mesh.faultAt = (...attempt) => faults.faultAt(...attempt);
  mesh.faultsMatching = (header) => faults.matching(header);
  return { mesh, faults, document };
}

describe("an injected fault", () => {
  it("answers for one instance, and the request is retried at the other", () => {
    const { mesh } = troubled({ abort: 503, instances: ["a"] });
    for (let round = 0; round < 10; round += 1) {
      const { observer } = mesh.open(front());
      mesh.clock.advance(0);
      expect(mesh.backends.last.instance).toBe("b");
      mesh.backends.last.answer();
      expect(observer.lines).toEqual(["head 200", "body 2", "end"]);
    }
    const struck = mesh.records.flatMap(({ attempts }) => attempts).filter(({ fault }) => fault);
    expect(struck[0]).toMatchObject({ instance: "a", status: 503 });
    expect(struck[0]?.fault).toBe("Fault default/drill: answered with 503");
    mesh.expectQuiet(10);
  });

  it("knows an instance by the name of its pod", () => {
    const { faults } = troubled({ abort: 503, instances: ["db-1"] });
    const strikes = (pod: string) =>
      faults.faultAt(instance("x", "n1", { tags: { pod } })) !== undefined;
    expect([strikes("db-1"), strikes("db-2")]).toEqual([true, false]);
  });

  it("with headers strikes one user on every attempt, and ejects nothing for the others", () => {
    const headers = [{ name: "X-User", type: "RegularExpression", value: "test-\\d+" }];
    const { mesh, faults } = troubled({ abort: 503, headers });
    const as = (user: string) =>
      mesh.open(front({ headers: ["Host", "web.mesh", "x-user", user] }));
    for (let round = 0; round < 30; round += 1) {
      const { observer } = as("test-7");
      mesh.clock.advance(1_000);
      expect(observer.lines[0]).toBe("head 503");
    }
    expect(mesh.requests.snapshot().targets.map(({ breaker }) => breaker)).toEqual([
      "closed",
      "closed",
    ]);
    for (const open of [() => as("ada"), () => mesh.open(front())]) {
      const { observer } = open();
      mesh.backends.last.answer();
      expect(observer.lines[0]).toBe("head 200");
    }
    expect(faults.active[0]?.effect).toBe(
      "100% of the attempts with a matching x-user answered with 503",
    );
    mesh.expectQuiet(32);
  });

  it("delays what the instance answers", () => {
    const { mesh } = troubled({ delay: "300ms" });
    const { observer } = mesh.open(front({ method: "POST" }));
    mesh.clock.advance(10);
    mesh.backends.last.answer(200, "hello");
    mesh.clock.advance(289);
    expect(observer.lines).toEqual([]);
    mesh.clock.advance(1);
    expect(observer.lines).toEqual(["head 200", "body 5", "end"]);
    expect(mesh.record).toMatchObject({ headMs: 300, attempts: [{ headMs: 300 }] });
    mesh.expectQuiet(1);
  });

  it("closes connections, or never answers", () => {
    const reset = troubled({ reset: true }).mesh;
    expect(reset.open(front({ method: "POST" })).observer.lines).toEqual(["error upstream_reset"]);
    reset.expectQuiet(1);
    const silent = troubled({ blackhole: true }).mesh;
    const { observer } = silent.open(front({ method: "POST" }));
    silent.clock.advance(60_000);
    expect(observer.lines).toEqual([]);
    silent.clock.advance(10_000);
    expect(observer.lines).toEqual(["error idle_timeout"]);
    silent.expectQuiet(1);
  });

  it("strikes the given share of all attempts", () => {
    const { faults } = troubled({ percent: 10, reset: true });
    const target = instance("a", "n1");
    const struck = Array.from({ length: 10_000 }, () => faults.faultAt(target)).filter(Boolean);
    expect(struck.length).toBeGreaterThan(900);
    expect(struck.length).toBeLessThan(1_100);
  });

  it("expires, and is not compiled again afterwards", () => {
    const { mesh, faults, document } = troubled({ reset: true });
    const target = instance("a", "n1");
    expect(faults.active).toMatchObject([
      { name: "default/drill", effect: "100% of the attempts reset" },
    ]);
    mesh.clock.advance(59_999);
    expect(faults.faultAt(target)).toBeDefined();
    mesh.clock.advance(1);
    expect(faults.faultAt(target)).toBeUndefined();
    faults.compile([{ ...document, acceptedAt: mesh.clock.wall() as WallMillis }]);
    expect(faults.active).toEqual([]);
  });
});
