#!/usr/bin/env node
// The entry point. It is written for any version of Node, so that an old one gets a clear message
// instead of a syntax error. In a checkout, compiled code is cached in node_modules: this halves
// the startup time, and an agent never loads the type stripper, which takes 40 MB. An installed
// package is never written to; set NODE_COMPILE_CACHE there.
var major = Number(process.versions.node.split(".")[0]);
if (major < 24) {
  process.stderr.write(
    "grapevine needs Node 24 or newer; this is Node " +
      process.versions.node +
      " (" +
      process.execPath +
      ").\n" +
      "In a checkout, `npm ci` installs a suitable version: run `npx grapevine …` or an " +
      "npm script.\n",
  );
  process.exit(1);
}
// Without a listener, this signal opens Node's inspector, through which any local user could run code.
process.on("SIGUSR1", () => {});
// As soon as an agent is busy, V8 reserves 100 MB more for new objects, and never returns them. It reads
// the limit only when it starts, so the agent replaces its process, which keeps its id. Sockets from systemd,
// a channel to its parent and the port of a debugger would be lost. A failure would abort the process.
var flags = process.execArgv.concat(process.env.NODE_OPTIONS || "").join(" ");
if (
  process.argv[2] === "agent" &&
  process.platform !== "win32" &&
  typeof process.execve === "function" &&
  process.send === undefined &&
  process.env.LISTEN_FDS === undefined &&
  !/--inspect|semi.space.size/.test(flags) &&
  /\/node[^/]*$/.test(process.execPath) &&
  process.getBuiltinModule("node:fs").existsSync(process.execPath)
) {
  process.execve(
    process.execPath,
    [process.execPath, "--max-semi-space-size=16"].concat(process.execArgv, process.argv.slice(1)),
    process.env,
  );
}
// The signal may have come while Node was starting.
if (process.argv[2] === "agent" && process.features.inspector && !/--inspect/.test(flags)) {
  setImmediate(() => process.getBuiltinModule("node:inspector").close());
}
Promise.all([import("node:fs"), import("node:module"), import("node:url")])
  .then(([fs, module, url]) => {
    var dependencies = url.fileURLToPath(new URL("../node_modules", import.meta.url));
    if (!process.env.NODE_COMPILE_CACHE && fs.existsSync(dependencies))
      module.enableCompileCache(`${dependencies}/.cache/grapevine`);
    return import("./main.ts");
  })
  .then((main) => main.run(process.argv.slice(2)));
