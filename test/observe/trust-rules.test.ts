import { beforeEach, expect, it } from "vitest";
import { SimulatedMesh } from "./simulated-mesh.ts";

const HOUR_MS = 3_600_000;
const NODES = ["a", "b", "c"];
const CALM = { problem: "", issuers: 1, forgers: [] };

let mesh: SimulatedMesh;
beforeEach(() => {
  mesh = new SimulatedMesh(NODES, [{ name: "web", nodes: NODES }]);
  mesh.run(10, 1);
  for (const [at, name] of NODES.entries()) {
    const notAfter = mesh.nowMs + (20 - at) * HOUR_MS;
    mesh.certificates.set(name, { notBefore: notAfter - 24 * HOUR_MS, notAfter, delegation: {} });
    mesh.change(name, { trust: CALM });
  }
});

const findings = () => mesh.answers().verdict.findings;

it("reports a failed renewal at once", () => {
  expect(findings()).toEqual([]);
  mesh.change("b", { trust: { ...CALM, problem: "issuer a: it is starting" } });
  expect(findings()).toMatchObject([
    { rule: "renewal", node: "b", reason: "It says: issuer a: it is starting." },
  ]);
});

it("says once that no issuer is up, and how long the mesh serves", () => {
  for (const name of NODES)
    mesh.change(name, { trust: { ...CALM, issuers: 0, problem: "refused" } });
  expect(findings()).toMatchObject([
    {
      title: expect.stringMatching(/serves for another 18/),
      reason: expect.stringContaining("certificate of c ends"),
    },
  ]);
  mesh.certificates.clear();
  expect(findings()).toEqual([]);
});

it("makes a missing issuer critical in the last eighth of a certificate's life", () => {
  for (const name of NODES) mesh.change(name, { trust: { ...CALM, issuers: 0 } });
  const levels = [4, 2].map((hours) => {
    const notAfter = mesh.nowMs + hours * HOUR_MS;
    mesh.certificates.set("c", { notBefore: notAfter - 24 * HOUR_MS, notAfter, delegation: {} });
    mesh.run(2, 1);
    return findings().find(({ rule }) => rule === "no_issuer")?.level;
  });
  expect(levels).toEqual(["warning", "critical"]);
});

it("names a forger and its witnesses", () => {
  for (const name of ["a", "b"])
    mesh.change(name, { trust: { ...CALM, forgers: [{ agent: "c", count: 21 }] } });
  expect(findings()).toMatchObject([
    { title: "c sends bad signatures", reason: expect.stringMatching(/^a and b got 42 bad/) },
  ]);
});
