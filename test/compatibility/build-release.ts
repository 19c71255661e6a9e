/** Builds a release from the repository's history, with the dependencies that it locked. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { REPOSITORY, type Release } from "./releases.ts";

/** Releases run on this checkout's Node, so none needs the script that installs its own. */
const INSTALL = ["ci", "--ignore-scripts", "--prefer-offline", "--loglevel=error"];

/** Does nothing if its folder exists. To be packaged, a release needs its development tools. */
export function buildRelease(
  { name, commit, folder }: Pick<Release, "name" | "commit" | "folder">,
  { hasTools = false } = {},
): void {
  if (existsSync(folder)) return;
  if (git("cat-file", "-e", `${commit}^{commit}`).status !== 0) {
    const isShallow = String(git("rev-parse", "--is-shallow-repository").stdout).trim() === "true";
    const remedy = isShallow
      ? "this clone is shallow; run: git fetch --unshallow"
      : "run it in a git clone that has this commit";
    throw new Error(`this test builds release ${name} from the history: ${remedy}`);
  }
  process.stderr.write(`Building release ${name} in ${folder}\n`);
  // An interrupted build must not pass for a finished one.
  const cwd = `${folder}.partial`;
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  execFileSync("tar", ["-x"], { cwd, input: git("archive", commit).stdout });
  execFileSync("npm", [...INSTALL, hasTools ? "--include=dev" : "--omit=dev", `--prefix=${cwd}`], {
    cwd,
    stdio: ["ignore", "ignore", "inherit"],
  });
  renameSync(cwd, folder);
}

function git(...args: readonly string[]) {
  return spawnSync("git", args, { cwd: REPOSITORY, maxBuffer: 256 * 1_024 * 1_024 });
}
