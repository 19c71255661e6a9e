import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, describe, expect, it } from "vitest";
import { drawPlan } from "../../sim/plans/profiles.ts";
import { grapevine } from "./terminal.ts";

const folder = mkdtempSync(join(tmpdir(), "grapevine-sim-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const sim = (args: string) => grapevine(["sim", ...args.split(" ")], { folder });

/** This plan always fails: it leaves no time to converge. */
const drawn = drawPlan({ profile: "calm", seed: 1, nodes: 4, minutes: 0.1 });
const down = { atMs: 1_000, kind: "crash", node: 1, forMs: 0, how: "kill", disk: "kept" } as const;
const slow = { ...drawn.network.sameZone, baseUs: 200_000 };
const network = { ...drawn.network, sameZone: slow, otherZone: slow };
const failing = { ...drawn, joinMs: 1_000, convergeMs: 0, network, events: [down] };

describe("sim run", () => {
  it("prints the documented report, the same each time", async () => {
    const args = "run --profile crash --nodes 4 --seed 9 --minutes 0.2 --json";
    const { code, out } = await sim(args);
    expect(code).toBe(0);
    const report = JSON.parse(out);
    expect(Object.keys(report)).toEqual(
      "seed profile nodes virtualMs wallMs events hash faults violations marks metrics".split(" "),
    );
    expect(report).toMatchObject({ seed: 9, profile: "crash", nodes: 4, violations: [] });
    expect(JSON.parse((await sim(args)).out).hash).toBe(report.hash);
  });

  it("exits with 1, names the disagreement, and shrinks", async () => {
    writeFileSync(join(folder, "failing.json"), JSON.stringify(failing));
    const run = await sim("run failing.json --trace failing.trace --json");
    expect(run.code).toBe(1);
    const violations = JSON.parse(run.out).violations as { checker: string; detail: string }[];
    const disagreement = violations.find(({ checker }) => checker === "L-M8");
    expect(disagreement?.detail).toMatch(
      /n0 believes n1 dead \(.*\), which is running; n1 does not know n0/,
    );

    expect((await sim("replay failing.trace -o page.html")).code).toBe(0);
    const page = readFileSync(join(folder, "page.html"), "utf8");
    const [, packed = ""] = /id="data">([^<]*)</.exec(page) ?? [];
    const trace = gunzipSync(Buffer.from(packed, "base64")).toString();
    expect(trace).toContain('"kind":"healed"');
    expect(page).not.toContain("GRAPEVINE_TRACE");

    const shrunk = await sim("shrink failing.json --invariant L-M8 -o small.json --json");
    expect(shrunk.code).toBe(0);
    expect(JSON.parse(shrunk.out)).toMatchObject({ plan: "small.json", nodes: 2, events: 1 });
    expect(readFileSync(join(folder, "small.md"), "utf8")).toContain("crash node 0");
  });

  it("names the invalid argument", async () => {
    expect((await sim("run --profile storm")).err).toContain('no profile "storm"');
    expect((await sim("run --nodes 0")).code).toBe(2);
    expect((await sim("run absent.json")).err).toContain("cannot read the plan absent.json");
    expect((await sim("run failing.json --seed 3")).code).toBe(2);
    expect((await sim("replay absent -o x.html")).err).toContain("cannot read the trace absent");
  });
});

describe("plans and traces", () => {
  const plan = JSON.stringify(failing, null, 2);
  const trace = `${JSON.stringify({ plan: failing })}\n{"kind":"healed","atMs":1}\n`;
  const deep = `${"[".repeat(100_000)}${"]".repeat(100_000)}`;
  const runOn = (command: string, content: string | Buffer) => {
    writeFileSync(join(folder, "input"), content);
    return sim(command);
  };
  const replayed = async (content: string | Buffer) => {
    expect(await runOn("replay input -o input.html", content)).toMatchObject({ code: 0 });
    const page = readFileSync(join(folder, "input.html"), "utf8");
    const [, packed = ""] = /id="data">([^<]*)</.exec(page) ?? [];
    return JSON.parse(gunzipSync(Buffer.from(packed, "base64")).toString());
  };

  it.each(["utf8", "utf16le"] as const)("are read as Windows saves them in %s", async (coding) => {
    const saved = (text: string) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, coding);
    const { hash } = JSON.parse((await runOn("run input --json", plan)).out);
    expect(JSON.parse((await runOn("run input --json", saved(plan))).out)).toMatchObject({ hash });
    expect(await replayed(saved(trace))).toEqual(await replayed(trace));
  });

  it.each([
    ["run input", `{\n"events": ${deep}}`, "more than 128 levels deep at line 2, column 138"],
    ["run input", '{\n\u00a0"seed": 1}', "unexpected character U+00A0 at line 2, column 1"],
    ["replay input -o x", `${trace}junk\n{"kind":"x","a":${deep}}`, "input:4:144: lists and maps"],
  ])("are refused with the place of a mistake (%#)", async (command, content, message) => {
    expect((await runOn(command, content)).err).toContain(message);
  });

  it.each(["run", "shrink", "replay -o x"])("are refused by %s above 512 MiB", async (command) => {
    writeFileSync(join(folder, "large"), "");
    truncateSync(join(folder, "large"), 512 * 2 ** 20 + 1);
    expect((await sim(`${command} large`)).err).toContain("large: it is larger than 512 MiB");
  });

  it("may be larger than files of policies", async () => {
    const { out } = await runOn("run input --json", plan.padEnd(17 * 2 ** 20));
    expect(JSON.parse(out)).toMatchObject({ seed: 1 });
  });

  it("lose no line without a remark on the page", async () => {
    expect(await replayed(`${trace}{"kind":"hea`)).toMatchObject({
      dropped: ["damaged lines (1)"],
    });
  });
});

/** Found before the run starts, so that no work is lost. */
describe("an output that is not writable", () => {
  it.each([
    ["run --nodes 2 --minutes 0.01 --trace absent/t", "cannot write the trace to"],
    ["run --nodes 2 --minutes 0.01 --trace .", "it is a directory"],
    ["shrink failing.json -o absent/q.json", "cannot write the plan to"],
    ["replay failing.trace -o absent/page.html", "cannot write the page to"],
    ["replay failing.trace -o .", "it is a directory"],
    [
      "farm --seeds 1 --nodes 2 --minutes 0.01 --out failing.json",
      "failing.json is not a directory",
    ],
    ["farm --seeds 1 --nodes 2 --minutes 0.01 --out failing.json/in", "cannot write the failing"],
  ])("is refused with its name and path: %s", async (args, message) => {
    writeFileSync(join(folder, "failing.json"), JSON.stringify(failing));
    const { code, err } = await sim(args);
    expect(code).toBe(1);
    expect(err).toContain(message);
    expect(err).not.toContain("this is a bug");
    expect(err.split("\n").length).toBe(2);
  });
});

describe("sim farm", () => {
  it("runs seeds over all profiles and summarizes them", async () => {
    const { code, out } = await sim("farm --seeds 2 --nodes 4 --minutes 0.1 --workers 1 --json");
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ seeds: 2, skipped: 0, failures: [] });
  });
});
