/** A program written against a release keeps working: nothing that it can use is renamed or removed. */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { type Declarations, declarationsOf, routesOf } from "./declarations.ts";
import { missingIn } from "./facts.ts";
import type { Transcript } from "./recorder.ts";
import { CURRENT, RELEASES, REPOSITORY, type Version } from "./releases.ts";
import { transcribe } from "./session.ts";
import { User } from "./user.ts";

/** The first three change the machine or a cluster. simulator.test.ts runs the simulator's. */
const NOT_IN_SESSION = /^(?:dns setup|capture clear|kubernetes uninstall|agent|sim .*)$/;
/** `grapevine leave` calls it, and it can be called only once. */
const LEAVE = "POST /v1/leave";
const TYPES_WITH_MEMBERS = `NodeOptions EmbeddedNode ConnectOptions ActorConnection ActorReferences
  ActorContext ActorOptions ActorAddress CallOptions GrapevineError RemoteError`.split(/\s+/);

function factsOfDeclarations({ commands, settings, errors, exports }: Declarations): string[] {
  return [
    ...commands.flatMap(({ path, flags, positionals }) =>
      [
        "exists",
        ...positionals.map((_, at) => `takes argument ${at + 1}`),
        ...flags.flatMap(({ name, short, kind, variable }) => [
          `--${name} ${kind === "switch" ? "is a switch" : "takes a value"}`,
          ...(kind === "many" ? [`--${name} may be repeated`] : []),
          ...[short, variable].flatMap((other) => (other ? `--${name} is also ${other}` : [])),
        ]),
      ].map((fact) => `${path.join(" ")} ${fact}`),
    ),
    ...settings.map((key) => `setting ${key}`),
    ...errors.map((code) => `error ${code}`),
    ...exports.map((name) => `export ${name}`),
  ];
}

function requirementsOf({ commands }: Declarations, earlier: Declarations): string[] {
  return commands
    .filter(({ path }) => earlier.commands.some((other) => `${other.path}` === `${path}`))
    .flatMap(({ path, flags, positionals }) => [
      ...flags.flatMap(({ name, required }) => (required ? `${path} --${name}` : [])),
      ...positionals.flatMap(({ required }, at) => (required ? `${path} argument ${at + 1}` : [])),
    ]);
}

function manifestOf({ folder }: Version): string[] {
  const { exports, bin } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return Object.keys({ ...exports, ...bin });
}

function metricsIn(folder: string, pattern: string): string[] {
  const sources = globSync(pattern, { cwd: folder }).map((file) =>
    readFileSync(join(folder, file), "utf8"),
  );
  return sources.join().match(/(?<=")grapevine_\w+(?=")/g) ?? [];
}

describe.each(RELEASES)("what release $name declares", (release) => {
  it("still exists: commands, flags, variables, settings, error codes and exports", async () => {
    const [then, now] = await Promise.all([declarationsOf(release), declarationsOf(CURRENT)]);
    expect(factsOfDeclarations(then).length).toBeGreaterThan(250);
    expect(missingIn(factsOfDeclarations(now), factsOfDeclarations(then))).toEqual([]);
    expect(missingIn(requirementsOf(then, then), requirementsOf(now, then))).toEqual([]);
    expect(missingIn(manifestOf(CURRENT), manifestOf(release))).toEqual([]);
  });

  it("still exists: metrics, including those that only a fault brings out", () => {
    const then = metricsIn(release.folder, "agent/**/*.ts");
    expect(then.length).toBeGreaterThan(10);
    expect(missingIn(metricsIn(dirname(CURRENT.command), "*.js"), then)).toEqual([]);
  });

  it("still exists: types, and their members", async () => {
    const index = readFileSync(join(release.folder, "index.ts"), "utf8");
    const names = [...index.matchAll(/\{([^}]*)\} from/g)].flatMap(
      ([, list = ""]) => list.match(/\b(?!type\b)\w+/g) ?? [],
    );
    const file = join(release.folder, "uses-types.ts");
    const lines = [
      'import type * as Then from "./index.ts";',
      `import type * as Now from "${REPOSITORY}index.ts";`,
      `export type { ${names.join(", ")} } from "${REPOSITORY}index.ts";`,
      "type None<Missing extends never> = Missing;",
      ...TYPES_WITH_MEMBERS.map(
        (type) => `export type Of${type} = None<Exclude<keyof Then.${type}, keyof Now.${type}>>;`,
      ),
    ];
    writeFileSync(file, lines.join("\n"));
    await using user = new User();
    const compilerOptions = {
      rewriteRelativeImportExtensions: false,
      typeRoots: [join(REPOSITORY, "node_modules/@types")],
    };
    const project = {
      extends: join(REPOSITORY, "tsconfig.json"),
      compilerOptions,
      include: [file],
    };
    const tsc = join(REPOSITORY, "node_modules/.bin/tsc");
    const { stdout } = await user.node([
      tsc,
      "--listFiles",
      "-p",
      user.write("tsconfig.json", project),
    ]);
    rmSync(file);
    expect(stdout).toContain(`${REPOSITORY}index.ts`);
    // A newer compiler may object to the release's own sources.
    expect(stdout.split("\n").filter((line) => line.includes("uses-types.ts("))).toEqual([]);
  });
});

describe.each(RELEASES)("a session written for release $name", (release) => {
  let original: Transcript;
  beforeAll(async () => {
    original = await transcribe(release, release, release);
  });

  it("uses every command and route of that release", async () => {
    const steps = [...original.map(({ step }) => step), LEAVE].map(
      (step) => `${step.replace(/^[!?] /, "")} `,
    );
    const commands = (await declarationsOf(release)).commands.map(({ path }) => path.join(" "));
    const routes = (await routesOf(release)).map(
      ({ method, path }) => `${method} ${path.replaceAll("*", "[^/ ]+")}`,
    );
    const unused = [...commands, ...routes].filter(
      (use) =>
        !NOT_IN_SESSION.test(use) && !steps.some((step) => new RegExp(`^${use}[ ?]`).test(step)),
    );
    expect(unused).toEqual([]);
  });

  it.concurrent.each([
    ["this version", CURRENT],
    ["that release's command and SDK against this agent", release],
  ])("gets the same outputs with %s", async (_, client) => {
    const now = await transcribe(release, client, CURRENT, original);
    const missing = original.flatMap(({ step, facts }, at) =>
      missingIn(now[at]?.facts ?? [], facts).map((fact) => `${step}: ${fact}`),
    );
    expect(missing).toEqual([]);
  });
});
