/** `sim try`, `sim check` and `sim sweep`, with the commands of docs/guides/rehearsal.md. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { grapevine } from "../../cli/terminal.ts";

const folder = fileURLToPath(new URL("../../../examples/shop", import.meta.url));
const sim = (...args: string[]) => grapevine(["sim", ...args], { folder, columns: 200 });
const QUICK = ["--seeds", "2", "--for", "10s"];
const attempt = (...args: string[]) => sim("try", "mesh.yaml", ...QUICK, ...args);

it("finds the weak point of the shop, and a placement that removes it", async () => {
  const { code, out } = await sim("try", "mesh.yaml", "power west", "--expect", "errors < 5%");
  expect(code).toBe(1);
  expect(out).toMatch(/web +\d+ +100.0% .*FAIL errors < 5%: missed by web\n/s);
  expect(out).toContain("! shop/reviews has no healthy instance");
  expect(out).toMatch(/runs only on c. With --place reviews@a\n.*web +\d+ +0.0% .*PASS/s);
  const placed = await attempt("power west", "--place", "reviews@a", "--expect", "web errors < 5%");
  expect(placed).toMatchObject({
    code: 0,
    out: expect.stringMatching(/Before.*FAIL.*After.*PASS/s),
  });
});

describe("the exit code", () => {
  it("is 3 if the result depends on a guess, which is named", async () => {
    const { code, out } = await attempt("load orders 4x", "--expect", "orders p99 < 1s");
    expect(out).toContain("Guess: if payments.workers is 1 and not 4, orders has");
    expect(out).toMatch(/UNSURE orders p99 < 1s: .*depends on payments.workers/);
    expect(code).toBe(3);
  });

  it("is 3 if it depends on the seed", async () => {
    const { result } = JSON.parse((await attempt("--json")).out);
    const { code, out } = await attempt("--expect", `web p50 < ${result.clients[0].p50.mean}ms`);
    expect([code, out]).toEqual([3, expect.stringContaining("holds for 1 of 2 seeds")]);
  });

  it("is 1 if a latency cannot be measured", async () => {
    expect((await attempt("kill web", "--expect", "web p99 < 1s")).code).toBe(1);
  });

  it.each([
    [["try", "missing.yaml"], "missing.yaml cannot be read"],
    [["try", "patient.yaml"], "describes no mesh"],
    [
      ["try", "mesh.yaml", "power wset"],
      '"power wset": there is no host or zone "wset"; did you mean "west"?',
    ],
    [["try", "mesh.yaml", "power", "west"], "quote the whole phrase"],
    [["try", "mesh.yaml", "--policy", "missing.yaml"], "missing.yaml"],
    [["try", "mesh.yaml", "--place", "reviews@c"], "runs there already"],
    [["try", "mesh.yaml", "--html", "no/folder/page.html"], "cannot write the page"],
    [["try", "mesh.yaml", "load all 1000x", "--for", "1h"], "the limits are"],
    [["try", "mesh.yaml", "scale web 1", "--real"], "--real does not support"],
    [["check", "mesh.yaml", "patient.yaml"], "patient.yaml:2:1: a policy belongs in the mesh file"],
  ])("is 2 for %j", async (args, message) => {
    expect(await sim(...args)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
  });
});

it("refuses a mesh that fails a scenario, and accepts the policy that mends it", async () => {
  const check = (...args: string[]) =>
    sim("check", "mesh.yaml", "scenarios.yaml", "--seeds", "2", ...args);
  expect((await check()).code).not.toBe(0);
  const { code, out } = await check("--policy", "patient.yaml");
  expect([code, out]).toEqual([
    0,
    expect.stringMatching(/2 scenarios: 2 passed, 0 failed, 0 unsure\n$/),
  ]);
});

it("gives identical runs for a policy that changes nothing", async () => {
  const other = mkdtempSync(`${tmpdir()}/grapevine-rehearsal-`);
  writeFileSync(
    `${other}/same.yaml`,
    `${readFileSync(`${folder}/mesh.yaml`, "utf8").split("---")[1]}`,
  );
  const { out } = await attempt("slow catalog 10x", "--policy", `${other}/same.yaml`, "--json");
  rmSync(other, { recursive: true });
  const { before, result } = JSON.parse(out);
  expect(result.hashes).toHaveLength(2);
  expect(before).toEqual(result);
});

it("ranks the failures that need the only instance first", async () => {
  const one = JSON.parse((await sim("sweep", "mesh.yaml", ...QUICK, "--json")).out);
  expect(
    one.failures
      .slice(0, 4)
      .map(({ failure }: { failure: string }) => failure)
      .sort(),
  ).toEqual(["hang reviews@c", "power c", "power west", "slow reviews 10x"]);
});
