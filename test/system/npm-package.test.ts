/**
 * Tests the npm package like a user: it is built and packed once, and installed into an empty
 * project.
 */
import { type ExecFileException, execFile, execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { privateBytes } from "../../bench/harness/processes.ts";
import manifest from "../../package.json" with { type: "json" };
import { brokenLinks } from "../packaging/links.ts";
import { Fleet, get } from "../support/fleet.ts";

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
const TARBALL = join(CHECKOUT, `build/grapevine-${manifest.version}.tgz`);
/** Nearly half of it are native binaries, for epoll and encryption; a tenth is the manual. */
const TARBALL_BYTES_MAX = 3_700_000;
const PRIVATE_BYTES_MAX = 45 * 1_024 * 1_024;

/** Valid in every dialect, once `createNode` and `defineActor` are there. */
const CALL_AN_ACTOR = `
const Counter = defineActor("counter", () => {
  let total = 0;
  return {
    async add(by = 1) {
      total += by;
      return total;
    },
  };
});

async function main() {
  await using node = await createNode({ actors: [Counter], dev: true, logLevel: "error" });
  const total = await node.actor(Counter, "a").add(2);
  console.log("total", total);
}
void main();
`;
const IMPORTED = `import { createNode, defineActor } from "grapevine";\n${CALL_AN_ACTOR}`;
const REQUIRED = `const { createNode, defineActor } = require("grapevine");\n${CALL_AN_ACTOR}`;

/** Adds to what an earlier run in the same folder has saved. */
const DURABLE = IMPORTED.replace("() => {\n  let total = 0;", "(ctx) => {")
  .replace("total += by;\n      return total;", "return (ctx.state.total += by);")
  .replace("  };\n});", "  };\n}, { state: () => ({ total: 0 }) });");

let project: string;

beforeAll(async () => {
  project = mkdtempSync(join(tmpdir(), "grapevine-project-"));
  await run(process.execPath, ["packaging/main.ts", "npm"], CHECKOUT);
  await writeFile(join(project, "package.json"), '{ "private": true }');
  await run("npm", ["install", "--offline", "--no-audit", "--no-fund", TARBALL]);
}, 120_000);
afterAll(() => rmSync(project, { recursive: true, force: true }));

/** Returns standard output; error messages contain both outputs. */
function run(program: string, args: readonly string[], cwd = project): Promise<string> {
  return new Promise((resolve, reject) => {
    const done = (error: ExecFileException | null, stdout: string, stderr: string) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${program} ${args.join(" ")}: ${error.code}\n${stdout}${stderr}`));
    };
    execFile(program, args, { cwd, env: { ...process.env, NO_COLOR: "1" } }, done);
  });
}

async function runSource(file: string, source: string): Promise<string> {
  await writeFile(join(project, file), source);
  return await run(process.execPath, [file]);
}

describe("the npm package", () => {
  it("is small and has no dependencies", () => {
    expect(statSync(TARBALL).size).toBeLessThan(TARBALL_BYTES_MAX);
    const installed = readdirSync(join(project, "node_modules"));
    expect(installed.filter((name) => !name.startsWith("."))).toEqual(["grapevine"]);
  });

  it("contains the manual and the alert rules, and their links work", () => {
    const folder = join(project, "node_modules/grapevine");
    expect(readdirSync(join(folder, "telemetry"))).toContain("alerts.yaml");
    expect(brokenLinks(folder)).toEqual([]);
  });

  it("contains the command and the simulator", async () => {
    const grapevine = join(project, "node_modules/.bin/grapevine");
    expect(await run(grapevine, ["version"])).toMatch(/^grapevine \d+\.\d+\.\d+ /);
    const farm = await run(grapevine, ["sim", "farm", "--seeds", "1", "--nodes", "3", "--json"]);
    expect(JSON.parse(farm)).toMatchObject({ seeds: 1, failures: [] });
  });

  it.each([
    ["program.ts", IMPORTED],
    ["program.mjs", IMPORTED],
    ["program.cjs", REQUIRED],
  ])("can be used from %s", async (file, source) => {
    expect(await runSource(file, source)).toBe("total 2\n");
  });

  it.each(["esm", "cjs"] as const)("can be bundled with esbuild as %s", async (format) => {
    await writeFile(join(project, "bundled.ts"), IMPORTED);
    const elsewhere = mkdtempSync(join(tmpdir(), "grapevine-bundle-"));
    const outfile = join(elsewhere, format === "esm" ? "bundle.mjs" : "bundle.cjs");
    await build({
      absWorkingDir: project,
      entryPoints: ["bundled.ts"],
      bundle: true,
      platform: "node",
      format,
      outfile,
      logLevel: "error",
    });
    const output = await run(process.execPath, [outfile], elsewhere);
    rmSync(elsewhere, { recursive: true, force: true });
    expect(output).toBe("total 2\n");
  });

  it("saves durable actors, also from a bundle, and says that PostgreSQL needs pg", async () => {
    expect(await runSource("durable.mjs", DURABLE)).toBe("total 2\n");
    const bundle = { bundle: true, platform: "node", format: "cjs", logLevel: "error" } as const;
    await build({
      ...bundle,
      absWorkingDir: project,
      entryPoints: ["durable.mjs"],
      outfile: "durable.cjs",
    });
    expect(await run(process.execPath, ["durable.cjs"])).toBe("total 4\n");
    const store = (...args: string[]) =>
      run(join(project, "node_modules/.bin/grapevine"), ["store", ...args]);
    expect(JSON.parse(await store("get", "counter/a"))).toMatchObject({ state: { total: 4 } });
    await expect(store("list", "--store", "postgres://127.0.0.1:1/none")).rejects.toThrow(
      "npm install pg",
    );
  });

  it("loads an agent for createNode, and none for connect", async () => {
    const source = `
      import { registerHooks } from "node:module";
      const loaded = new Set();
      registerHooks({
        resolve(specifier, context, next) {
          loaded.add(specifier);
          return next(specifier, context);
        },
      });
      // What an agent keeps its state in.
      const hasAgent = () => loaded.has("node:sqlite");
      const { connect, createNode } = await import("grapevine");
      await connect({ socket: "/nowhere" }).catch((error) => console.log(error.code));
      console.log(hasAgent());
      await using node = await createNode({ dev: true, logLevel: "error" });
      console.log(hasAgent());
    `;
    const output = await runSource("loaded.mjs", source);
    expect(output).toBe("ERR_GRAPEVINE_AGENT_UNREACHABLE\nfalse\ntrue\n");
  });
});

/** The code in a page of the manual that begins with the name of this file. */
function exampleOf(page: string, file: string): string {
  const blocks = readFileSync(join(CHECKOUT, "docs/guides", page), "utf8").split(/^```\w*\n/m);
  const block = blocks.find((each) => each.startsWith(`// ${file}\n`));
  if (block === undefined) throw new Error(`${page} has no example ${file}`);
  return block;
}

/** Creates a folder in the project with the example of the test kit. */
async function kitExample(name: string, runner: "node:test" | "vitest"): Promise<string> {
  const folder = join(project, name);
  mkdirSync(join(folder, "node_modules"), { recursive: true });
  symlinkSync(join(CHECKOUT, "node_modules/vitest"), join(folder, "node_modules/vitest"));
  const test = exampleOf("testing-actors.md", "shop.test.ts").replace("node:test", runner);
  await writeFile(join(folder, "package.json"), '{ "type": "module" }');
  await writeFile(join(folder, "shop.ts"), exampleOf("actors.md", "shop.ts"));
  await writeFile(join(folder, "shop.test.ts"), test);
  return folder;
}

describe("grapevine/testing in the npm package", () => {
  it("runs the example of the manual in node:test, and fails it for a wrong actor", async () => {
    const folder = await kitExample("in-node", "node:test");
    const test = () => run(process.execPath, ["--test", "--test-reporter=spec"], folder);
    expect(await test()).toMatch(/pass 2\n.*fail 0/);
    const shop = exampleOf("actors.md", "shop.ts");
    await writeFile(join(folder, "shop.ts"), shop.replace("7 * 86_400_000", "8 * 86_400_000"));
    await expect(test()).rejects.toThrow(/CheckFailure: Seed 1 fails .*replay: "1(:none)?"/s);
  });

  it("runs it in vitest", async () => {
    const folder = await kitExample("in-vitest", "vitest");
    const vitest = join(CHECKOUT, "node_modules/vitest/vitest.mjs");
    expect(await run(process.execPath, [vitest, "run"], folder)).toMatch(/Tests +2 passed/);
  });

  it("is not loaded with grapevine, and neither is the simulator", async () => {
    const source = `
      import { registerHooks } from "node:module";
      let code = "";
      registerHooks({
        load(url, context, next) {
          const loaded = next(url, context);
          code += loaded.source ?? "";
          return loaded;
        },
      });
      for (const name of ["grapevine", "grapevine/testing"]) {
        await import(name);
        console.log(code.includes("CheckFailure"), code.includes("time stands still"));
      }
    `;
    expect(await runSource("light.mjs", source)).toBe("false false\ntrue true\n");
  });
});

describe("the declarations of the npm package", () => {
  const TSC = ["--noEmit", "--strict", "--module", "nodenext", "--types", "node"];

  /** Installs one of the versions that the checkout has. */
  function useNodeTypes(name: string): void {
    const folder = join(project, "node_modules/@types");
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    symlinkSync(join(CHECKOUT, "node_modules", name), join(folder, "node"));
  }

  it.each(["types-node-26", "types-node-25"])("require only %s", async (types) => {
    useNodeTypes(types);
    const wrong = `
      export async function wrong() {
        await using node = await createNode({ dev: true });
        // @ts-expect-error: it gives a number, which only real declarations know.
        const total: string = await node.actor(Counter, "a").add(2);
        return total;
      }
    `;
    await writeFile(join(project, "typed.mts"), IMPORTED + wrong);
    await run(join(CHECKOUT, "node_modules/.bin/tsc"), [...TSC, "typed.mts"]);
  });

  it("give scenarios the types of their actors", async () => {
    useNodeTypes("types-node-26");
    const folder = await kitExample("typed", "node:test");
    const wrong = `
      import { tell } from "grapevine";
      await check({ actors: [Cart] }, async (mesh) => {
        mesh.actor(Cart, "ada")[tell].add(tea);
        // @ts-expect-error: an item has a quantity.
        await mesh.untilDone(Cart, "ada").add({ sku: "tea" });
        // @ts-expect-error: the state has no total.
        return (await mesh.stateOf(Cart, "ada")).total;
      });
    `;
    await writeFile(join(folder, "shop.test.ts"), wrong, { flag: "a" });
    const args = [...TSC, "--allowImportingTsExtensions", "shop.test.ts"];
    await run(join(CHECKOUT, "node_modules/.bin/tsc"), args, folder);
  });
});

const FOREIGN_USER = ["--user", "--map-user=54321", "--map-group=54321"];
const canChangeUser = (() => {
  try {
    return execFileSync("unshare", [...FOREIGN_USER, "id", "-u"], { encoding: "utf8" }) !== "";
  } catch {
    return false;
  }
})();

describe("an agent of the npm package", () => {
  // Its start is measured by `npm run bench -- footprint`, because a busy machine would fail it here.
  it.runIf(process.platform === "linux")("uses little private memory", async () => {
    await using fleet = new Fleet(join(project, "node_modules/grapevine/grapevine.js"));
    const { pid } = await fleet.agent("small");
    expect(privateBytes(pid)).toBeLessThan(PRIVATE_BYTES_MAX);
  });

  // Needs user namespaces, which some containers forbid.
  it.runIf(canChangeUser)("runs as a user without a passwd entry and a home", async () => {
    const source = `
      delete process.env.HOME;
      const { spawn } = await import("node:child_process");
      const command = ["node_modules/grapevine/grapevine.js", "agent", "--dev"];
      const agent = spawn(process.execPath, command, { stdio: ["ignore", "pipe", "inherit"] });
      agent.stdout.once("data", (line) => {
        console.log(process.getuid(), String(line).split(" pid")[0]);
        agent.kill();
      });
    `;
    await writeFile(join(project, "foreign.mjs"), source);
    const output = await run("unshare", [...FOREIGN_USER, process.execPath, "foreign.mjs"]);
    expect(output).toBe("54321 grapevine agent ready\n");
  });
});

describe("an installation from a git URL", () => {
  let folder: string;
  let url: string;

  // A repository of its own has the changes that are not committed yet.
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "grapevine-git-"));
    const repository = join(folder, "repository");
    await run("git", ["init", "--quiet", repository]);
    const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
    const git = [`--git-dir=${repository}/.git`, `--work-tree=${CHECKOUT}`, ...author];
    await run("git", [...git, "add", "--all"], CHECKOUT);
    await run(
      "git",
      [...git, "commit", "--quiet", "--no-verify", "--no-gpg-sign", "-m", "All"],
      CHECKOUT,
    );
    url = `git+file://${repository}`;
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** The layout differs between npm's local and global installations. */
  it.concurrent.each([
    ["into a project", [], "", "node_modules/.bin"],
    ["with --global", ["--global"], "lib", "bin"],
  ])(
    "%s gives what the tarball gives",
    async (_, flags, below, bin) => {
      const prefix = mkdtempSync(join(folder, "prefix-"));
      await run("npm", ["install", "--prefer-offline", "--prefix", prefix, ...flags, url], prefix);
      const home = join(prefix, below);
      const installed = readdirSync(join(home, "node_modules"));
      expect(installed.filter((name) => !name.startsWith("."))).toEqual(["grapevine"]);
      // Chunks have a hash in their names.
      const filesOf = (root: string) =>
        readdirSync(join(root, "node_modules/grapevine")).filter(
          (name) => !/-.{8}\.js$/.test(name),
        );
      expect(filesOf(home).sort()).toEqual([...filesOf(project), "cli"].sort());

      await writeFile(join(home, "program.mjs"), IMPORTED);
      expect(await run(process.execPath, ["program.mjs"], home)).toBe("total 2\n");
      const command = join(prefix, bin, "grapevine");
      expect(await run(command, ["version"])).toMatch(/^grapevine \d/);
      await using fleet = new Fleet(command);
      const agent = await fleet.agent("a", { args: ["--data-threads", "1"] });
      const port = await fleet.server((_request, response) => response.end("hello"));
      await fleet.command(agent, ["register", "web", "--port", String(port)]);
      expect((await get(agent, "http://web.mesh/")).text).toBe("hello");
    },
    600_000,
  );
});

describe("npm pack in the checkout", () => {
  it("fails, and names the command that builds the package", async () => {
    await expect(run("npm", ["pack", "--dry-run"], CHECKOUT)).rejects.toThrow("npm run package");
  });
});
