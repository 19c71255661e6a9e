// Fills the compile cache after `npm ci`, so that the first agent or rehearsal starts as fast as later ones.
// Never fails the installation: without the cache, commands only start slower.
var major = Number(process.versions.node.split(".")[0]);
if (major >= 24) {
  Promise.all([import("node:module"), import("node:url")])
    .then(([module, url]) => {
      module.enableCompileCache(
        url.fileURLToPath(new URL("../node_modules/.cache/grapevine", import.meta.url)),
      );
      return Promise.all([
        import("./main.ts"),
        import("./commands/sim-try.ts"),
        import("../agent/daemon.ts"),
      ]);
    })
    .then(
      () => process.exit(0),
      () => process.exit(0),
    );
}
