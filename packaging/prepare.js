// The script `prepare`. npm runs it after installing a checkout's dependencies, and twice in the clone
// that it makes for `npm install git+…`: first to install there, then just before it packs the clone.
// It is JavaScript, because the Node that runs TypeScript may not be installed yet.
import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { join } from "node:path";

const here = realpathSync(".");
const { INIT_CWD = here, npm_config_global_prefix: prefix = "" } = process.env;

if (!/\/_cacache\/tmp\/git-clone[^/]*$/.test(here)) {
  run(process.execPath, "cli/warm-cache.js");
  run(process.execPath, "dashboard/build.ts");
} else if (realpathSync(INIT_CWD) !== here) {
  undoGlobalLink();
  // With --global, npm has installed nothing in the clone.
  if (!existsSync("node_modules"))
    run("npm", "ci", "--global=false", "--location=project", "--include=dev", `--prefix=${here}`);
  run("node_modules/.bin/node", "packaging/git/main.ts");
}

/**
 * npm passes --global on to its installation in the clone, which then links the clone into the place
 * of the package. The package would be unpacked through that link, and deleted with the clone.
 */
function undoGlobalLink() {
  const place = join(prefix, "lib/node_modules/grapevine");
  const isLink = existsSync(place) && lstatSync(place).isSymbolicLink();
  if (!isLink || realpathSync(place) !== here) return;
  unlinkSync(place);
  mkdirSync(place);
}

function run(command, ...args) {
  const { status, error } = spawnSync(command, args, { stdio: "inherit" });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}
