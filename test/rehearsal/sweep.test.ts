import { expect, it } from "vitest";
import { largeMesh } from "../../bench/rehearsal/large-mesh.ts";
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { run } from "../../rehearsal/run.ts";
import { Runner } from "../../rehearsal/runner.ts";
import { extrapolated, shortened } from "../../rehearsal/screening.ts";
import { sweep } from "../../rehearsal/sweep.ts";
import { orderOf } from "./fixture.ts";

/** Takes every batch for a long one. */
class Hurried extends Runner {
  override secondsFor(): number {
    return 1_000;
  }
}

it("screening finds the worst failures of the full sweep, and threads change no result", async () => {
  const spec = largeMesh(8, 100);
  const options = { file: { spec, policies: [] }, seeds: [1], forMs: 8_000, isFull: false };
  await using runner = new Hurried({ threads: 2 });
  const { failures: screened } = await sweep(options, runner);
  const { failures: full } = await sweep({ ...options, isFull: true }, runner);
  expect(screened.filter(({ isScreened }) => !isScreened)).toHaveLength(10);
  for (const [at, { failure, harmed }] of full.slice(0, 4).entries()) {
    expect(screened[at].failure).toBe(failure);
    expect(Math.abs(screened[at].harmed.mean - harmed.mean)).toBeLessThan(0.03);
  }

  const order = orderOf(JSON.stringify(spec), { do: "power z0" });
  expect(await runner.runAll("one", [order])).toEqual([run(order)]);
});

async function sweepBothWays(text: string) {
  const options = { file: readMeshText(text, "mesh"), seeds: [1], forMs: 30_000 };
  const runner = new Runner({ threads: 1 });
  const hurried = { secondsFor: () => 1_000, runAll: runner.runAll.bind(runner) };
  const rowsOf = ({ failures }) => new Map(failures.map((row) => [row.failure, row]));
  return {
    screened: rowsOf(await sweep({ ...options, isFull: false }, hurried)),
    full: rowsOf(await sweep({ ...options, isFull: true }, runner)),
  };
}

it("sees retries overload a service from which no call leads to the failure", async () => {
  const { screened, full } = await sweepBothWays(`
zones: { z: [a] }
clients: [{ to: web, rate: 8, timeout: 2s }, { to: stock, rate: 8, timeout: 2s }]
services:
  web: { hosts: [a], time: 1ms, calls: [stock, prices] }
  stock: { hosts: [a], time: 50ms, workers: 1 }
  prices: { hosts: [a], time: 100ms }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: web }
spec:
  parentRefs: [{ group: "", kind: Service, name: web }]
  rules:
    - timeouts: { backendRequest: 600ms }
      retry: { codes: [504], attempts: 2, backoff: 1ms }
      backendRefs: [{ name: web, port: 80 }]
`);
  const errors = (rows) => rows.get("slow prices 10x").errors.mean;
  expect(errors(full)).toBeGreaterThan(0.55);
  expect(errors(screened)).toBe(errors(full));
});

it("does not take the moment in which a host is lost for lasting harm", () => {
  const mesh = `
zones: { z: [a, b, c] }
clients: [{ to: web, via: [a], rate: 500, writes: 100%, timeout: 1s }]
services: { web: { hosts: [b, c], time: 200ms } }`;
  const order = orderOf(mesh, { do: "kill b", for: "30s" });
  const short = run(shortened(order, new Mesh(order.file)));
  const [seen, estimated, whole] = [short, extrapolated(short, 30_000), run(order)].map(
    ({ scores }) => scores.all.errors,
  );
  expect(seen / whole).toBeGreaterThan(5);
  expect(Math.abs(estimated / whole - 1)).toBeLessThan(0.3);
});

it("knows beforehand that half an hour of a busy mesh takes over ten minutes", () => {
  const order = orderOf(
    `zones: { z: [${Array.from({ length: 50 }, (_, at) => `h${at}`)}] }
clients: [{ to: web, rate: 5000 }]
services: { web: { hosts: [z], time: 5ms } }`,
    { for: "30m" },
  );
  expect(new Runner({ threads: 1 }).secondsFor([order])).toBeGreaterThan(600);
});
