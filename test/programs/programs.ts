/**
 * The programs that tests call and npm does not install, with their packages. This is the only
 * list: `npm run programs` installs from it, and tests ask it what they must leave out.
 */
import { accessSync, constants, readdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const PACKAGES = {
  curl: "curl",
  ip: "iproute2",
  nginx: "nginx",
  promtool: "prometheus",
  prometheus: "prometheus",
  chromium: "chromium",
  postgres: "postgresql",
  pgbouncer: "pgbouncer",
  psql: "postgresql-client",
  "redis-server": "redis-server",
  "redis-cli": "redis-tools",
  mmdebstrap: "mmdebstrap",
  "systemd-nspawn": "systemd-container",
  "systemd-socket-activate": "systemd",
  nft: "nftables",
  openssl: "openssl",
  busybox: "busybox-static",
  containerd: "containerd",
  crun: "crun",
  podman: "podman",
  netavark: "netavark",
  "aardvark-dns": "aardvark-dns",
  catatonit: "catatonit",
  iptables: "iptables",
  go: "golang-go",
  python3: "python3",
  "host-local": "containernetworking-plugins",
} as const;
export type PackagedProgram = keyof typeof PACKAGES;
export const PROGRAMS = Object.keys(PACKAGES) as readonly PackagedProgram[];
/** Debian lacks these, so they come from conda-forge. */
export const CONDA_PACKAGES = {
  "kube-apiserver": "kubernetes-server=1.34",
  kubelet: "kubernetes-node=1.34",
  kubectl: "kubernetes-client=1.34",
  helm: "kubernetes-helm=4",
  etcd: "etcd",
  coredns: "coredns",
} as const;
export type CondaProgram = keyof typeof CONDA_PACKAGES;
/** It lies outside the checkout, because it is large and `npm ci` would remove it. */
export const CONDA_PREFIX = join(homedir(), ".cache/grapevine/kubernetes-1.34");
export const CONDA_BIN = join(CONDA_PREFIX, "bin");
/** Debian's docker.io is unpacked here: installing it would start a daemon, or remove another Docker. */
export const DOCKER_ROOT = join(homedir(), ".cache/grapevine/docker");
export const DOCKER_PATH = ["usr/sbin", "usr/bin"].map((folder) => join(DOCKER_ROOT, folder));
/** Debian has no prometheus3; `npm run programs` builds it. */
export type Program = PackagedProgram | CondaProgram | "prometheus3" | "dockerd";
/** The folder of the programs that are built. */
export const BUILT = fileURLToPath(new URL("../../node_modules/.cache/programs", import.meta.url));

/** Names of the same program in other distributions. */
const ALIASES: Partial<Record<Program, readonly string[]>> = {
  chromium: ["chromium-browser", "google-chrome", "google-chrome-stable"],
};
/** Debian keeps the servers of PostgreSQL off the path, one folder for each version. */
const POSTGRESQL = "/usr/lib/postgresql";
/** Names a folder in which tests note the programs that they missed. */
export const MISSED = "GRAPEVINE_TEST_MISSED_PROGRAMS";

/** The path of an installed program, the newest if there are several; undefined if there is none. */
export function findProgram(program: Program): string | undefined {
  const path = (process.env["PATH"] ?? "").split(delimiter);
  const folders = [
    ...(isFromConda(program) ? [CONDA_BIN] : []),
    ...path,
    "/usr/sbin",
    "/sbin",
    "/usr/lib/cni",
    "/usr/lib/podman",
    BUILT,
    ...(program === "postgres" ? postgresql() : []),
  ];
  const names = [program, ...(ALIASES[program] ?? [])];
  return names
    .flatMap((name) =>
      (program === "dockerd" ? DOCKER_PATH : folders).map((folder) => join(folder, name)),
    )
    .find((file) => isExecutable(file));
}

export function isFromConda(program: Program): program is CondaProgram {
  return Object.hasOwn(CONDA_PACKAGES, program);
}

/** For `skipIf`: whether one of the programs is missing. The summary of the run then names it. */
export function isMissing(...programs: readonly Program[]): boolean {
  const missing = programs.filter((program) => findProgram(program) === undefined);
  const folder = process.env[MISSED];
  if (folder !== undefined) for (const program of missing) writeFileSync(join(folder, program), "");
  return missing.length > 0;
}

/** Without duplicates, in the order of the list. */
export function packagesOf(programs: readonly PackagedProgram[]): readonly string[] {
  return [...new Set(programs.map((program) => PACKAGES[program]))];
}

function postgresql(): readonly string[] {
  try {
    const versions = readdirSync(POSTGRESQL).sort((one, other) => Number(other) - Number(one));
    return versions.map((version) => join(POSTGRESQL, version, "bin"));
  } catch {
    return [];
  }
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
