/** Reads the tables from which a version parses its input, in a process that runs its sources. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Route } from "../../agent/api/route.ts";
import type { Command } from "../../cli/command.ts";
import { type Release, urlOf, type Version } from "./releases.ts";
import { User } from "./user.ts";

export interface Declarations {
  readonly commands: readonly Omit<Command, "run">[];
  readonly settings: readonly string[];
  readonly errors: readonly string[];
  readonly exports: readonly string[];
}

export async function declarationsOf(version: Version): Promise<Declarations> {
  const from = (path: string) => `(await import("${urlOf(version, path)}"))`;
  const errors = from("core/errors.ts");
  return (await evaluate(
    `{
    commands: (await ${from("cli/registry.ts")}.loadCommands()).map((command) => ({ ...command, flags: flagsOf(command) })),
    settings: ${from("agent/config/settings.ts")}.SETTING_KEYS,
    errors: Object.keys({ ...${errors}.REQUEST_ERRORS, ...${errors}.LOCAL_ERRORS }),
    exports: Object.keys(${from("index.ts")}),
  }`,
    `const { flagsOf } = ${from("cli/command.ts")};`,
  )) as Declarations;
}

export async function routesOf(release: Release): Promise<readonly Omit<Route, "handle">[]> {
  // The module keeps its table to itself.
  const [source, copy] = ["agent/api/routes.ts", "agent/api/exported-routes.ts"];
  const text = readFileSync(join(release.folder, source), "utf8");
  writeFileSync(join(release.folder, copy), `${text}\nexport default ROUTES;\n`);
  return (await evaluate(`(await import("${urlOf(release, copy)}")).default`)) as Route[];
}

export async function evaluate(expression: string, before = ""): Promise<unknown> {
  await using user = new User();
  const source = `${before} process.stdout.write(JSON.stringify(${expression}));`;
  const { code, json, stderr } = await user.node(["--input-type=module", "--eval", source]);
  if (code !== 0) throw new Error(stderr);
  return json;
}
