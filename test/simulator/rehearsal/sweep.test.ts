import { expect, it } from "vitest";
import { largeMesh } from "../../../bench/rehearsal/large-mesh.ts";
import { readMeshText } from "../../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../../rehearsal/mesh.ts";
import { type RunOrder, type RunResult, run } from "../../../rehearsal/run.ts";
import { Runner } from "../../../rehearsal/runner.ts";
import { extrapolated, shortened } from "../../../rehearsal/screening.ts";
import { sweep } from "../../../rehearsal/sweep.ts";
import { orderOf } from "../../rehearsal/fixture.ts";

/** Takes every batch for a long one. */
class Hurried extends Runner {
  override secondsFor(): number {
    return 1_000;
  }
}

/** As if retries had begun only after the short runs. */
class Surprised extends Hurried {
  override async runAll(what: string, orders: readonly RunOrder[]): Promise<RunResult[]> {
    const runs = await super.runAll(what, orders);
    return what === "screening" ? runs.map((each) => ({ ...each, strained: [] })) : runs;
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
    expect(screened[at]?.failure).toBe(failure);
    expect(Math.abs(Number(screened[at]?.harmed?.mean) - Number(harmed?.mean))).toBeLessThan(0.03);
  }

  const order = orderOf(JSON.stringify(spec), { do: "power z0" });
  expect(await runner.runAll("one", [order])).toEqual([run(order)]);
});

it("sees retries overload a service from which no call leads to the failure", async () => {
  const text = `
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
`;
  const options = { file: readMeshText(text, "mesh"), seeds: [1], forMs: 30_000 };
  await using runner = new Hurried({ threads: 1 });
  const errorsOf = async (isFull: boolean, by = runner) => {
    const { failures } = await sweep({ ...options, isFull }, by);
    return failures.find(({ failure }) => failure === "slow prices 10x")?.errors?.mean;
  };
  const errors = await errorsOf(true);
  // The client of `web` sends only half of the requests.
  expect(errors).toBeGreaterThan(0.65);
  expect(await errorsOf(false)).toBe(errors);
  await using surprised = new Surprised({ threads: 1 });
  expect(await errorsOf(false, surprised)).toBe(errors);
});

it("sees that a zone which is cut off loses the services outside it", async () => {
  const text = `
zones: { east: [a], west: [b] }
clients: [{ to: web, rate: 5, timeout: 2s }, { to: web, name: rare, rate: 0.0001 }]
services:
  web: { hosts: [a], time: 1ms, calls: [stock] }
  stock: { hosts: [b], time: 1ms }`;
  const options = { file: readMeshText(text, "mesh"), seeds: [1], forMs: 8_000, isFull: false };
  await using runner = new Hurried({ threads: 1 });
  const { failures, warnings } = await sweep(options, runner);
  expect(failures.find(({ failure }) => failure === "cut east")?.errors?.mean).toBe(1);
  expect(warnings).toEqual([expect.stringMatching(/^rare .* never count as late/)]);
});

it("does not take the moment in which a host is lost for lasting harm", () => {
  const mesh = `
zones: { z: [a, b, c] }
clients: [{ to: web, via: [a], rate: 500, writes: 100%, timeout: 1s }]
services: { web: { hosts: [b, c], time: 200ms } }`;
  const order = orderOf(mesh, { do: "kill b", for: "30s" });
  const short = run(shortened(order, new Mesh(order.file)));
  const errorsOf = ({ scores }: RunResult) => Number(scores["all"]?.errors);
  const whole = errorsOf(run(order));
  expect(errorsOf(short) / whole).toBeGreaterThan(5);
  expect(Math.abs(errorsOf(extrapolated(short, 30_000)) / whole - 1)).toBeLessThan(0.3);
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
