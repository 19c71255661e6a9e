/**
 * Builds the npm package. It has its own manifest, because that of the checkout refers to
 * TypeScript sources, which Node does not run from node_modules.
 */
import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { gunzipSync } from "node:zlib";
import manifest from "../../package.json" with { type: "json" };
import { MESH_JSON_SCHEMA } from "../../rehearsal/files/mesh-schema.ts";
import { stageManual } from "../manual.ts";
import { configurationSchema } from "../reference/json-schema.ts";
import { isThisMachine, TARGETS, type Target } from "../runtime.ts";
import { bundleCode, bundleDeclarations, bundleKoffi, bundleSodium } from "./bundle.ts";
import { notices } from "./notices.ts";

/** The public modules, by file name in the package. */
const MODULES = { index: "index.ts", testing: "testing/index.ts" };
const COMMAND = "grapevine";
/** Already bundled into the dashboard. */
const PAGE_MODULES = ["node_modules/preact/dist/preact.js"];

/** Creates the package in `folder`, replacing its content. */
export async function stageNpmPackage(folder: string): Promise<void> {
  execFileSync(process.execPath, ["dashboard/build.ts"], { stdio: "inherit" });
  const modules = [
    ...(await stageCommand(folder, TARGETS)),
    ...PAGE_MODULES.map((path) => resolve(path)),
  ];
  await bundleDeclarations(MODULES, folder);
  stageManual(folder);
  writeFileSync(join(folder, "THIRD-PARTY-LICENSES.md"), notices(modules));
  writeJson(join(folder, "agent.schema.json"), configurationSchema());
  writeJson(join(folder, "mesh.schema.json"), MESH_JSON_SCHEMA);
}

/**
 * Creates the executable part of the package, replacing the content of `folder`. Returns the bundled modules.
 * Needs the dashboard, as `npm run dashboard` builds it. On platforms that are not among `targets`, agents will not use
 * epoll.
 */
export async function stageCommand(
  folder: string,
  targets: readonly Target[] = TARGETS.filter(isThisMachine),
): Promise<readonly string[]> {
  rmSync(folder, { recursive: true, force: true });
  const entries = {
    ...MODULES,
    [COMMAND]: manifest.bin.grapevine,
    "data-thread": manifest.imports["#data-thread"],
    "farm-worker": manifest.imports["#farm-worker"],
    "rehearsal-stand-in": manifest.imports["#rehearsal-stand-in"],
    "rehearsal-worker": manifest.imports["#rehearsal-worker"],
    "storage-thread": manifest.imports["#storage-thread"],
    "actor-store-thread": manifest.imports["#actor-store-thread"],
  };
  const modules = [
    ...(await bundleCode(entries, folder)),
    ...(await bundleSodium(folder)),
    ...bundleKoffi(folder, targets),
  ];
  chmodSync(join(folder, `${COMMAND}.js`), 0o755);
  writeJson(join(folder, "package.json"), publishedManifest());
  return modules;
}

function writeJson(file: string, value: object): void {
  writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`);
}

/** Packs a staged package into `destination`; returns the path of the tarball. */
export function packNpmPackage(folder: string, destination: string): string {
  const args = ["pack", `./${folder}`, "--pack-destination", destination, "--json"];
  const [packed] = JSON.parse(execFileSync("npm", args, { encoding: "utf8" }));
  const tarball = join(destination, packed.filename);
  recompress(tarball);
  return tarball;
}

/** Node's zlib, which npm uses, is tuned for speed: its result is 4% larger than that of gzip. */
function recompress(tarball: string): void {
  const input = gunzipSync(readFileSync(tarball));
  writeFileSync(tarball, execFileSync("gzip", ["-9n"], { input, maxBuffer: 2 * input.length }));
}

function publishedManifest() {
  const { name, version, description, license, type } = manifest;
  return {
    name,
    version,
    description,
    license,
    type,
    engines: { node: ">=24" },
    exports: {
      ".": { types: "./index.d.ts", default: "./index.js" },
      "./testing": { types: "./testing.d.ts", default: "./testing.js" },
      "./agent.schema.json": "./agent.schema.json",
      "./mesh.schema.json": "./mesh.schema.json",
      "./package.json": "./package.json",
    },
    imports: {
      "#command": `./${COMMAND}.js`,
      "#data-thread": "./data-thread.js",
      "#farm-worker": "./farm-worker.js",
      "#rehearsal-stand-in": "./rehearsal-stand-in.js",
      "#rehearsal-worker": "./rehearsal-worker.js",
      "#storage-thread": "./storage-thread.js",
      "#actor-store-thread": "./actor-store-thread.js",
      "#sodium": "./sodium.cjs",
      "#koffi": "./koffi.cjs",
    },
    peerDependencies: manifest.peerDependencies,
    peerDependenciesMeta: manifest.peerDependenciesMeta,
    bin: { grapevine: `./${COMMAND}.js` },
  };
}
