/**
 * Turns the clone that npm makes for `npm install git+…` into the npm package, because Node runs no
 * TypeScript from node_modules. packaging/prepare.js calls it, and only in such a clone.
 *
 * npm resolves dependencies before this runs. The manifest lists them all as `bundleDependencies`, so
 * that npm installs none beside the package: with --global, it would fail at that.
 */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, relative } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { stageNpmPackage } from "../npm/package.ts";

const STAGED = "build/npm";

if (!process.cwd().includes("/_cacache/tmp/git-clone")) {
  throw new Error("this would overwrite the checkout; build the package with: npm run package");
}
await stageNpmPackage(STAGED);
const files = readdirSync(STAGED);
for (const file of files) rmSync(file, { recursive: true, force: true });
cpSync(STAGED, ".", { recursive: true });

// npm has read the manifest of the checkout by now, and links the command that it names.
const command = manifest.bin.grapevine;
const entry = relative(dirname(command), "grapevine.js");
writeFileSync(command, `#!/usr/bin/env node\nimport "${entry}";\n`, { mode: 0o755 });

const published = JSON.parse(readFileSync("package.json", "utf8")) as object;
const packed = {
  ...published,
  bin: manifest.bin,
  files: [...files, command].map((file) => `/${file.replace("./", "")}`),
};
writeFileSync("package.json", `${JSON.stringify(packed, null, 2)}\n`);
