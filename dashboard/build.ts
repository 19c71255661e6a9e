/** Builds the dashboard into dist/: run by `npm ci`, and by `npm run dashboard` after a change. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { readEntries } from "./troubleshooting.ts";

const GUIDE = new URL("../docs/guides/troubleshooting.md", import.meta.url);

const vite = await import("vite").catch(() => undefined);
// An installation without development dependencies runs agents, without their dashboard.
if (vite === undefined) {
  process.stderr.write("the dashboard is not built: vite is missing\n");
}

await vite?.build({
  root: fileURLToPath(new URL(".", import.meta.url)),
  configFile: false,
  logLevel: "warn",
  base: "./",
  define: { TROUBLESHOOTING: JSON.stringify(readEntries(readFileSync(GUIDE, "utf8"))) },
  // The page is served under a policy without inline scripts.
  build: {
    target: "es2024",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    emptyOutDir: true,
  },
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
});
