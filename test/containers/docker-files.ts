/** The configuration of a ContainerHost's Docker. All its paths lie in the host's own /run, /var/lib or folder. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findProgram } from "../programs/programs.ts";

export const DOCKER_SOCKET = "/run/docker.sock";
const CONTAINERD_SOCKET = "/run/containerd/containerd.sock";

/** Writes containerd.toml and daemon.json. */
export function configureDocker(folder: string): void {
  // The host's cgroups are read-only, and runc cannot do without them.
  const runtime = join(folder, "bin/runtime");
  const script = `#!/bin/sh\nexec ${findProgram("crun")} --cgroup-manager=disabled "$@"\n`;
  writeFileSync(runtime, script, { mode: 0o755 });
  const containerd = [
    "version = 2",
    'root = "/var/lib/containerd"',
    'state = "/run/containerd"',
    // The first would create /opt/containerd on the machine.
    'disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.grpc.v1.cri"]',
    `grpc = { address = "${CONTAINERD_SOCKET}" }`,
  ];
  writeFileSync(join(folder, "containerd.toml"), `${containerd.join("\n")}\n`);
  const daemon = {
    hosts: [`unix://${DOCKER_SOCKET}`],
    group: "root",
    containerd: CONTAINERD_SOCKET,
    "data-root": "/var/lib/docker",
    "exec-root": "/run/docker",
    pidfile: "/run/docker.pid",
    // The default is in the machine's /etc.
    "deprecated-key-path": "/var/lib/docker-key.json",
    runtimes: { plain: { path: runtime } },
    "default-runtime": "plain",
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
    "shutdown-timeout": 1,
  };
  writeFileSync(join(folder, "daemon.json"), JSON.stringify(daemon));
}
