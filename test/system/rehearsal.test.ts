/** `sim capture` and `sim try --real` with real agents. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Mesh } from "../../rehearsal/mesh.ts";
import { playForReal } from "../../rehearsal/real/play.ts";
import { grapevine } from "../cli/terminal.ts";
import { SHOP, startShop, TILL_LAYOUT } from "../fidelity/real-shop.ts";
import { orderOf } from "../rehearsal/fixture.ts";
import { Fleet } from "../support/fleet.ts";

it("a real shop is captured without its paths and headers, and can be rehearsed", async () => {
  await using fleet = new Fleet();
  await using real = await startShop();
  const env = { GRAPEVINE_SOCKET: real.client.socket };
  const sim = (...args: string[]) => grapevine(["sim", ...args], { env, folder: fleet.directory });
  expect((await sim("capture")).err).toContain("capture while there is traffic");

  await playForReal(real, orderOf(JSON.stringify(SHOP.spec)).scenario, 1);
  expect(await sim("capture", "-o", "mesh.yaml")).toMatchObject({ code: 0 });
  const text = readFileSync(join(fleet.directory, "mesh.yaml"), "utf8");
  const profile = await real.client.request("GET", "/v1/mesh/profile");
  expect(text + JSON.stringify(profile)).not.toContain("planted");
  const { services, zones, policies } = new Mesh(orderOf(text).file);
  const callsOf = (name: string) =>
    services.get(name)?.steps.map((step) => step.map(({ to }) => to).sort());
  expect([callsOf("web"), callsOf("orders")]).toEqual([
    [["catalog", "reviews"]],
    [["catalog"], ["payments"]],
  ]);
  expect([...zones, policies.length]).toEqual([["east", ["a", "b"]], ["west", ["c"]], 1]);

  const { code, out } = await sim(
    "try",
    "mesh.yaml",
    "kill c",
    "--seeds",
    "1",
    "--expect",
    "web errors < 50%",
  );
  expect([code, out]).toEqual([3, expect.stringContaining("web>reviews.optional")]);
}, 240_000);

it("--real shows with real agents that web needs the only instance of reviews", async () => {
  const args = [
    "examples/shop/mesh.yaml",
    "power west",
    "--for",
    "4s",
    "--seeds",
    "1",
    "--real",
    "--json",
  ];
  const { out } = await grapevine(["sim", "try", ...args], { folder: process.cwd() });
  const { result, real } = JSON.parse(out);
  expect(Math.min(result.clients[0].errors.mean, real.clients[0].errors.mean)).toBeGreaterThan(0.8);
}, 240_000);

it("--real carries calls through a Gateway, by gRPC and to actors", async () => {
  await using fleet = new Fleet();
  const mesh = join(fleet.directory, "mesh.yaml");
  const clients = "  - { to: tax, rate: 5 }\n  - { to: basket, rate: 5 }\nservices:";
  writeFileSync(mesh, TILL_LAYOUT.replace("services:", clients));
  const errorsUnder = async (fault: string) => {
    const args = [mesh, fault, "--for", "4s", "--seeds", "1", "--real", "--json"];
    const { out } = await grapevine(["sim", "try", ...args], { folder: fleet.directory });
    const clients: { client: string; errors: { mean: number } }[] = JSON.parse(out).real.clients;
    return clients
      .filter(({ client, errors }) => client !== "all" && errors.mean > 0.5)
      .map(({ client }) => client);
  };
  const failing = await Promise.all(["slow checkout 2x", "fail tax 100%"].map(errorsUnder));
  expect(failing.map((names) => names.sort())).toEqual([[], ["edge", "tax"]]);
}, 240_000);
