/** The two versions under comparison, each packaged by its own code as users install it. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { buildRelease } from "../../test/compatibility/build-release.ts";
import { CURRENT, RELEASES, REPOSITORY, urlOf } from "../../test/compatibility/releases.ts";

export interface Version {
  readonly name: string;
  /** The file to run as `grapevine`. */
  readonly command: string;
  /** The URL of the module "grapevine". */
  readonly sdk: string;
}

export const CHECKOUT: Version = { ...CURRENT, name: "checkout" };

/** By default, the last release. The package is kept for later runs. */
export function packageCommit(
  revision = RELEASES.at(-1)?.name,
  progress: (text: string) => void,
): Version {
  const args = ["rev-parse", "--verify", "--quiet", "--end-of-options", `${revision}^{commit}`];
  const commit = spawnSync("git", args, { cwd: REPOSITORY, encoding: "utf8" }).stdout.trim();
  if (commit === "")
    throw new Error(`this clone has no commit ${revision}; try: git fetch --unshallow`);
  const name = commit.slice(0, 8);
  const sources = join(REPOSITORY, "build/compared", name);
  // Outside the sources, whose node_modules an installed package does not have.
  const folder = `${sources}-package`;
  if (!existsSync(folder)) {
    progress(`packaging ${name}`);
    buildRelease({ name, commit, folder: sources }, { hasTools: true });
    const script = `import { stageCommand } from "./packaging/npm/package.ts";
      await stageCommand(process.argv[1]);`;
    const partial = `${folder}.partial`;
    for (const step of [["dashboard/build.ts"], ["--input-type=module", "-e", script, partial]]) {
      execFileSync(process.execPath, step, { cwd: sources });
    }
    renameSync(partial, folder);
  }
  return { name, command: join(folder, "grapevine.js"), sdk: urlOf({ folder }, "index.js") };
}
