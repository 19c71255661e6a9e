/** Takes Docker's programs out of Debian's packages. None of the packages' scripts runs. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { DOCKER_ROOT } from "./programs.ts";

/** `docker run --init` needs the second. */
const PACKAGES = ["docker.io", "tini"];

/** Returns whether it has succeeded. */
export function unpackDocker(): boolean {
  mkdirSync(dirname(DOCKER_ROOT), { recursive: true });
  const cwd = mkdtempSync(`${DOCKER_ROOT}-`);
  const succeeds = (command: string, ...args: readonly string[]) =>
    spawnSync(command, args, { cwd, stdio: "ignore" }).status === 0;
  const isUnpacked =
    succeeds("apt-get", "download", ...PACKAGES) &&
    readdirSync(cwd).every((file) => succeeds("dpkg-deb", "--extract", file, "root"));
  if (isUnpacked) {
    rmSync(DOCKER_ROOT, { recursive: true, force: true });
    renameSync(join(cwd, "root"), DOCKER_ROOT);
  }
  rmSync(cwd, { recursive: true, force: true });
  return isUnpacked;
}
