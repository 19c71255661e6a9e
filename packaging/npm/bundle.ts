/**
 * Bundles the code with its dependencies, and the type declarations of the public API. An installed
 * package has no dependencies, so it starts in half the time of a checkout and cannot be changed by
 * other packages.
 */
import { execFileSync } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import nodeHttp from "node:http";
import { builtinModules } from "node:module";
import { join, resolve } from "node:path";
import { type OutputChunk, type Plugin, type RolldownOutput, rolldown } from "rolldown";
import { esmExternalRequirePlugin } from "rolldown/plugins";
import { dts } from "rolldown-plugin-dts";
import { packageFile, type Target, versionOf } from "../runtime.ts";

/** Platforms with a bundled libsodium; on others, Node's own ciphers are used. */
const SODIUM_TARGETS = ["linux-x64", "linux-arm64", "darwin-x64", "darwin-arm64"];
/**
 * Leaves out the native parts of ws, which make no measurable difference here, and a check in pino that
 * works only in CommonJS. Without them the bundle needs no `require`, so that it can itself be
 * bundled, to any format.
 */
const REPLACED = {
  "process.env.WS_NO_BUFFER_UTIL": '"1"',
  "process.env.WS_NO_UTF_8_VALIDATE": '"1"',
  "require.main": "undefined",
};
const NATIVE_BINDING =
  'module.exports = require("./native/" + process.platform + "-" + process.arch + "/sodium.node");';
/** All modules of Node but one: see `http`. */
const EXTERNAL = builtinModules.filter((name) => name !== "http").map(toPattern);
/**
 * Each thread keeps the source of its modules in memory, at two bytes per character if a single one is not ASCII. Names
 * and lines stay, for stack traces; licenses are in a file of their own.
 */
const COMPACT = {
  comments: false,
  minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
} as const;
const DECLARATIONS = "build/declarations";

/** `entries` maps output names in `folder` to source files. Returns the bundled modules. */
export async function bundleCode(
  entries: Readonly<Record<string, string>>,
  folder: string,
): Promise<readonly string[]> {
  const code = await rolldown({
    input: { ...entries },
    platform: "node",
    tsconfig: false,
    transform: { define: REPLACED },
    // Replaced by its portable version.
    resolve: { alias: { msgpackr$: "msgpackr/pack" } },
    plugins: [http, esmExternalRequirePlugin({ external: EXTERNAL }), pages],
  });
  const written = await code.write({
    dir: folder,
    format: "esm",
    entryFileNames: "[name].js",
    chunkFileNames: "[name]-[hash].js",
    ...COMPACT,
  });
  await code.close();
  return modulesOf(written);
}

/**
 * An import of node:http reads all its exports, among them WebSocket and with it the whole of fetch:
 * a tenth of an agent's start.
 */
const http: Plugin = {
  name: "http",
  resolveId: {
    order: "pre",
    handler: (source) => (/^(?:node:)?http$/.test(source) ? "\0http" : null),
  },
  load(id) {
    if (id !== "\0http") return null;
    const names = Object.keys(nodeHttp).filter((name) => !(name in globalThis));
    return `const http = process.getBuiltinModule("node:http");
      export default http;
      export const { ${names.join(", ")} } = http;`;
  },
};

/** Modules that read a page from files of the checkout; a package contains what they give. */
const PAGES = [
  { module: "/lab/replay/page-template.ts", name: "pageTemplate" },
  { module: "/dashboard/page-files.ts", name: "pageFiles" },
];

const pages: Plugin = {
  name: "pages",
  async load(id) {
    const page = PAGES.find(({ module }) => id.endsWith(module));
    if (page === undefined) return null;
    const read = ((await import(id)) as Record<string, () => unknown>)[page.name];
    const content = read?.();
    if (content === undefined) throw new Error(`${id} gives nothing; run: npm run dashboard`);
    return `export const ${page.name} = () => (${JSON.stringify(content)});`;
  },
};

/** sodium-native needs eighteen packages to find its binary; here it is next to the code. */
export async function bundleSodium(folder: string): Promise<readonly string[]> {
  const code = await rolldown({
    input: "sodium-native",
    platform: "node",
    tsconfig: false,
    plugins: [
      {
        name: "native-binary",
        load: (id) => (id.endsWith("/sodium-native/binding.js") ? NATIVE_BINDING : null),
      },
    ],
  });
  const written = await code.write({ file: join(folder, "sodium.cjs"), format: "cjs", ...COMPACT });
  await code.close();
  for (const target of SODIUM_TARGETS) {
    const prebuilt = `node_modules/sodium-native/prebuilds/${target}/sodium-native.node`;
    cpSync(prebuilt, join(folder, "native", target, "sodium.node"));
  }
  return modulesOf(written);
}

/** Without the wrapper, which only looks for the binary and warns of old functions. */
export function bundleKoffi(folder: string, targets: readonly Target[]): readonly string[] {
  for (const target of targets) {
    const binary = `${target.replace("-", "_")}/koffi.node`;
    const source = packageFile(`@koromix/koffi-${target}`, versionOf("koffi"), binary);
    cpSync(source, join(folder, "native", target, "koffi.node"));
  }
  const load = `module.exports = require("./native/" + process.platform + "-" + process.arch + "/koffi.node");\n`;
  writeFileSync(join(folder, "koffi.cjs"), load);
  return [resolve("node_modules/koffi/index.js")];
}

/** Creates a declaration file per entry, and one that they share. None may import other packages. */
export async function bundleDeclarations(
  entries: Readonly<Record<string, string>>,
  folder: string,
): Promise<void> {
  rmSync(DECLARATIONS, { recursive: true, force: true });
  execFileSync("node_modules/.bin/tsc", ["-p", "packaging/npm/declarations.json"], {
    stdio: "inherit",
  });
  const input = Object.fromEntries(
    Object.entries(entries).map(([name, source]) => [
      name,
      `./${join(DECLARATIONS, source.replace(/\.ts$/, ".d.ts"))}`,
    ]),
  );
  const declarations = await rolldown({
    input,
    tsconfig: false,
    external: (id) => !/^[./]/.test(id),
    plugins: [dts({ dtsOnly: true, generator: "oxc" })],
  });
  const { output } = await declarations.write({ dir: folder, format: "esm" });
  await declarations.close();
  const own = new Set(output.map(({ fileName }) => fileName));
  for (const chunk of output) {
    const foreign = chunk.type === "chunk" ? chunk.imports.filter((name) => !own.has(name)) : [];
    if (foreign.length === 0) continue;
    throw new Error(
      `${chunk.fileName} imports ${foreign.join(", ")}; users would have to install it. ` +
        "Declare the type in the sources instead of importing it from a package",
    );
  }
}

function toPattern(builtin: string): RegExp {
  return new RegExp(`^(?:node:)?${builtin}$`);
}

function modulesOf({ output }: RolldownOutput): readonly string[] {
  const chunks = output.filter((file): file is OutputChunk => file.type === "chunk");
  return chunks.flatMap(({ moduleIds }) => moduleIds);
}
