/** Container images from this machine's programs, as archives that containerd imports. Nothing is pulled. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { stageCommand } from "../../packaging/npm/package.ts";
import { CONDA_BIN, findProgram, type Program } from "../programs/programs.ts";

/** BusyBox, curl, nft, ip and node. It sleeps until it is told to end. */
export const TOOLS_IMAGE = "localhost/tools:1";
export const SERVERS_IMAGE = "localhost/servers:1";
const IDLE = ["sh", "-c", "trap exit TERM; sleep 1000000 & wait"];
const PATH = "PATH=/usr/local/bin:/bin";

export interface Image {
  readonly name: string;
  /** Folders, each the root of one layer, from the lowest. */
  readonly layers: readonly string[];
  /** As in the OCI specification: Entrypoint, Cmd, Env, User. */
  readonly config?: Readonly<Record<string, unknown>>;
}

export function writeImage({ name, layers, config }: Image, file: string): void {
  const folder = mkdtempSync(`${file}-`);
  const digests = layers.map((root) => {
    execFileSync("tar", ["-C", root, "--sort=name", "-cf", join(folder, "layer"), "."]);
    const digest = execFileSync("sha256sum", [join(folder, "layer")], { encoding: "utf8" });
    renameSync(join(folder, "layer"), join(folder, digest.slice(0, 64)));
    return digest.slice(0, 64);
  });
  const description = {
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    os: "linux",
    config: { Env: [PATH], Cmd: IDLE, ...config },
    rootfs: { type: "layers", diff_ids: digests.map((digest) => `sha256:${digest}`) },
  };
  writeFileSync(join(folder, "config.json"), JSON.stringify(description));
  const manifest = [{ Config: "config.json", RepoTags: [name], Layers: digests }];
  writeFileSync(join(folder, "manifest.json"), JSON.stringify(manifest));
  execFileSync("tar", ["-C", folder, "-cf", file, "manifest.json", "config.json", ...digests]);
  rmSync(folder, { recursive: true });
}

/** Copies a program to /bin of a layer, with the libraries that it needs. */
export function addProgram(root: string, name: string, path: string): void {
  cpSync(realpathSync(path), join(root, "bin", name));
  addLibraries(root, path);
}

function addLibraries(root: string, path: string): void {
  const { stdout } = spawnSync("ldd", [path], { encoding: "utf8" });
  for (const library of stdout.match(/\/\S+/g) ?? []) {
    mkdirSync(dirname(join(root, library)), { recursive: true });
    cpSync(realpathSync(library), join(root, library));
  }
}

function add(root: string, program: Program): void {
  addProgram(root, program, findProgram(program) ?? program);
}

export function pauseImage(folder: string): Image {
  const root = join(folder, "pause-layer");
  if (!existsSync(root)) {
    add(root, "busybox");
    const applets = execFileSync(join(root, "bin/busybox"), ["--list"], { encoding: "utf8" });
    for (const applet of applets.trim().split("\n")) {
      if (applet !== "busybox") symlinkSync("busybox", join(root, "bin", applet));
    }
    mkdirSync(join(root, "tmp"));
    chmodSync(join(root, "tmp"), 0o1777);
  }
  return { name: "localhost/pause:1", layers: [root] };
}

export function toolsImage(folder: string): Image {
  const root = join(folder, "tools-layer");
  if (!existsSync(root)) {
    for (const program of ["curl", "nft", "ip"] as const) add(root, program);
    addProgram(root, "node", process.execPath);
    if (existsSync("/etc/protocols")) cpSync("/etc/protocols", join(root, "etc/protocols"));
  }
  return { name: TOOLS_IMAGE, layers: [...pauseImage(folder).layers, root] };
}

/** Debian builds Prometheus without the discovery of pods, so this one is conda-forge's. */
export const PROMETHEUS = join(CONDA_BIN, "prometheus");

/** Redis, PostgreSQL and Prometheus, on top of the tools. PostgreSQL finds its files by its own path. */
export function serversImage(folder: string): Image {
  const root = join(folder, "servers-layer");
  const postgresql = dirname(realpathSync(findProgram("postgres") ?? ""));
  if (!existsSync(root)) {
    for (const program of ["redis-server", "redis-cli"] as const) add(root, program);
    addProgram(root, "prometheus", PROMETHEUS);
    const installed = dirname(postgresql);
    const filter = (path: string) => !/\/(?:bitcode|llvmjit.*|man)$/.test(path);
    for (const path of [installed, installed.replace("/lib/", "/share/")]) {
      cpSync(path, join(root, path), { recursive: true, dereference: true, filter });
    }
    for (const name of ["postgres", "psql", "pg_basebackup"]) {
      addLibraries(root, join(postgresql, name));
    }
    mkdirSync(join(root, "etc"), { recursive: true });
    writeFileSync(join(root, "etc/passwd"), "postgres:x:999:999::/tmp:/bin/sh\n");
  }
  const config = { Env: [`${PATH}:${postgresql}`], User: "999" };
  return { name: SERVERS_IMAGE, layers: [...toolsImage(folder).layers, root], config };
}

/** The packaged command, laid out and configured as by packaging/Dockerfile, on top of the tools. */
export async function agentImage(folder: string, name: string): Promise<Image> {
  const root = join(folder, "agent-layer");
  rmSync(root, { recursive: true, force: true });
  await stageCommand(join(root, "opt/grapevine/app"));
  cpSync("packaging/grapevine.sh", join(root, "opt/grapevine/grapevine"));
  chmodSync(join(root, "opt/grapevine/grapevine"), 0o755);
  symlinkSync("/bin/node", join(root, "opt/grapevine/node"));
  for (const path of ["usr/local/bin", "var/lib/grapevine", "run/grapevine"]) {
    mkdirSync(join(root, path), { recursive: true });
    if (path.endsWith("grapevine")) chmodSync(join(root, path), 0o1777);
  }
  symlinkSync("/opt/grapevine/grapevine", join(root, "usr/local/bin/grapevine"));
  mkdirSync(join(root, "etc"));
  writeFileSync(join(root, "etc/passwd"), "root:x:0:0::/root:/bin/sh\n");
  writeFileSync(join(root, "etc/group"), "root:x:0:\n");
  const Env = [
    PATH,
    "GRAPEVINE_DATA_DIR=/var/lib/grapevine",
    "GRAPEVINE_SOCKET=/run/grapevine/agent.sock",
    "GRAPEVINE_VIP=127.77.0.0/16",
  ];
  const config = { Env, User: "10001", Entrypoint: ["grapevine"], Cmd: ["agent"] };
  return { name, layers: [...toolsImage(folder).layers, root], config };
}
