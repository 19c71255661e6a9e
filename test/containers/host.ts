/**
 * A host with Podman or Docker, in namespaces of its own: whatever runs there sees none of this machine's processes,
 * sockets or networks, and ends with it. Its one image is nearly empty; containers get this machine's /usr.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { DOCKER_PATH, findProgram, isMissing } from "../programs/programs.ts";
import { CHECKOUT, CLI } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { configureDocker, DOCKER_SOCKET } from "./docker-files.ts";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "");
/** The same inside a host, for users who may not enter the folders above it. */
export const PUBLIC_ROOT = "/run/checkout";
export const IMAGE = "localhost/tools";
export const IS_LONG = process.env["GRAPEVINE_TEST_LONG"] === "1";
const SETUP = fileURLToPath(new URL("host.sh", import.meta.url));
const WAIT_MS_MAX = 60_000;
const POLL_MS = 100;

const isRoot = process.platform === "linux" && process.getuid?.() === 0;

export type Engine = "podman" | "docker";

export function lacksDocker(): boolean {
  return isMissing("dockerd", "containerd", "crun", "nft", "ip", "curl", "iptables") || !isRoot;
}

export function lacksContainers(): boolean {
  return (
    isMissing(
      "podman",
      "crun",
      "nft",
      "ip",
      "curl",
      "netavark",
      "aardvark-dns",
      "iptables",
      "catatonit",
    ) || !isRoot
  );
}

export interface Result {
  readonly code: number;
  /** Standard output, then standard error. */
  readonly text: string;
}

export interface Started {
  /** Inside the host. */
  readonly pid: number;
  readonly exited: Promise<unknown>;
  output(): string;
  /** After the program was stopped by a signal, because nsenter then stops, too. */
  resume(): void;
}

export interface StartedAgent extends Started {
  /** Of the process that serves requests. */
  readonly agentPid: number;
}

export class ContainerHost implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "grapevine-containers-"));
  /** The flags with which a container of IMAGE gets its programs. */
  volumes = "";
  /** Also the name of its command. */
  readonly engine: Engine;
  readonly #init: ChildProcess;
  readonly #env: NodeJS.ProcessEnv;
  #enter: readonly string[] = [];

  private constructor(engine: Engine) {
    this.engine = engine;
    // The agent runs as another user.
    chmodSync(this.folder, 0o755);
    const bin = join(this.folder, "bin");
    mkdirSync(bin);
    writeFileSync(join(bin, "grapevine"), `#!/bin/sh\nexec node ${this.#command()} "$@"\n`, {
      mode: 0o755,
    });
    const own = [bin, ...(engine === "docker" ? DOCKER_PATH : [])].join(":");
    this.#env = {
      PATH: `${own}:/run/node:${process.env["PATH"]}:/usr/sbin:/sbin`,
      HOME: this.folder,
      TMPDIR: "/run/tmp",
      NODE_COMPILE_CACHE: "/run/tmp",
      NO_COLOR: "1",
      CONTAINERS_CONF: join(this.folder, "containers.conf"),
      CONTAINERS_STORAGE_CONF: join(this.folder, "storage.conf"),
      DOCKER_HOST: `unix://${DOCKER_SOCKET}`,
    };
    const namespaces = [
      "--pid",
      "--fork",
      "--kill-child",
      "--mount-proc",
      "--net",
      "--uts",
      "--ipc",
    ];
    this.#init = spawn(
      "unshare",
      [...namespaces, "sh", SETUP, this.folder, ROOT, process.execPath],
      {
        stdio: ["pipe", "pipe", "inherit"],
        env: this.#env,
      },
    );
  }

  /** `mounts`: further paths of this machine that all containers can read. */
  static async start(
    mounts: readonly string[] = [],
    engine: Engine = "podman",
  ): Promise<ContainerHost> {
    const host = new ContainerHost(engine);
    try {
      await host.#boot(mounts);
      return host;
    } catch (error) {
      await host[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Runs a command of the shell. */
  attempt(command: string, timeoutMs = 5 * WAIT_MS_MAX): Promise<Result> {
    const options = { env: this.#env, timeout: timeoutMs, killSignal: "SIGKILL" } as const;
    return new Promise((resolve) => {
      execFile(
        "nsenter",
        [...this.#enter, "sh", "-ec", command],
        options,
        (error, stdout, stderr) =>
          resolve({
            code: error === null ? 0 : Number(error.code ?? 1),
            text: `${stdout}${stderr}`.trim(),
          }),
      );
    });
  }

  /** Returns its output; throws if it fails. */
  async run(command: string): Promise<string> {
    const { code, text } = await this.attempt(command);
    if (code !== 0) throw new Error(`${command}\nexited with ${code}: ${text}`);
    return text;
  }

  /** Repeats a command until its output matches, and returns that. */
  async until(command: string, wanted: RegExp): Promise<string> {
    return await waitFor(command, async () => (await this.attempt(command)).text, wanted);
  }

  /** Starts a program that keeps running. Resolves once its output matches. */
  async start(command: string, ready: RegExp): Promise<Started> {
    const child = spawn("nsenter", [...this.#enter, "sh", "-c", `echo $$; exec ${command}`], {
      env: this.#env,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        output += text;
      });
    }
    const exited = once(child, "exit").then(([code]) => code);
    const read = () => {
      if (child.exitCode !== null && !ready.test(output))
        throw new Error(`${command} has ended:\n${output}`);
      return output;
    };
    await waitFor(command, read, ready);
    return {
      pid: Number.parseInt(output, 10),
      exited,
      output: () => output,
      resume: () => child.kill("SIGCONT"),
    };
  }

  /** Podman's Docker-compatible API, at its usual socket in this host's own /run. */
  async startEngine(): Promise<Started> {
    await this.run("mkdir -p /run/podman");
    const engine = await this.start(
      "podman system service --time 0 unix:///run/podman/podman.sock",
      /^\d+\n/,
    );
    await this.until("curl -s --unix-socket /run/podman/podman.sock http://engine/_ping", /^OK$/);
    return engine;
  }

  /** At its usual socket in this host's own /run. */
  async startDocker(flags = ""): Promise<Started> {
    const config = `--config-file ${this.folder}/daemon.json`;
    const engine = await this.start(`dockerd ${config} ${flags}`, /API listen on/);
    if ((await this.run(`docker images --quiet ${IMAGE}`)) === "") await this.#importImage();
    return engine;
  }

  async startAgent(flags: string): Promise<StartedAgent> {
    const started = await this.start(`grapevine agent ${flags}`, /agent ready pid=\d+ /);
    return { ...started, agentPid: Number(/ready pid=(\d+)/.exec(started.output())?.[1]) };
  }

  async stop({ pid, exited }: Started, signal = "TERM"): Promise<unknown> {
    await this.run(`kill -${signal} ${pid}`);
    return await exited;
  }

  /** Resolves once the agent captures the container's calls. */
  async whenCaptured(name: string): Promise<void> {
    const list = "curl -s --unix-socket /run/grapevine/agent.sock http://agent/v1/capture";
    await this.until(list, new RegExp(`"name":"${name}","workload":"[^"]*","state":"captured"`));
  }

  /** Returns the path, which containers can read, too. */
  write(name: string, text: string): string {
    const path = join(this.folder, "files", name);
    writeFileSync(path, text);
    return path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = this.#init.exitCode === null ? once(this.#init, "exit") : undefined;
    this.#init.stdin?.end();
    await ended;
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** The packaged command where there is one, in a folder that the agent's user can read. */
  #command(): string {
    if (CLI === CHECKOUT) return `${PUBLIC_ROOT}/cli/grapevine.js`;
    const copy = join(this.folder, "command");
    cpSync(dirname(CLI), copy, { recursive: true });
    chmodSync(copy, 0o755);
    return join(copy, "grapevine.js");
  }

  async #boot(further: readonly string[]): Promise<void> {
    const failed = once(this.#init, "exit").then(() =>
      Promise.reject(new Error("the host has not started")),
    );
    await Promise.race([once(this.#init.stdout as NodeJS.ReadableStream, "data"), failed]);
    const { pid } = this.#init;
    const first = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    this.#enter = [
      "--target",
      first,
      "--pid",
      "--mount",
      "--net",
      "--uts",
      "--ipc",
      `--wdns=${ROOT}`,
    ];
    const [files, image] = [join(this.folder, "files"), join(this.folder, "image")];
    for (const path of [files, join(image, "etc"), join(image, "tmp")])
      mkdirSync(path, { recursive: true });
    for (const name of ["bin", "sbin", "lib", "lib64"])
      symlinkSync(`usr/${name}`, join(image, name));
    writeFileSync(join(image, "etc/passwd"), "root:x:0:0::/tmp:/bin/sh\n");
    const shared = ["/usr", "/etc/alternatives", ROOT, dirname(process.execPath), files];
    const mounts = [...new Set([...shared, ...further])];
    // As defaults of Podman's configuration, they would be mounted twice in a pod.
    this.volumes = mounts.map((each) => `--volume ${each}:${each}:ro`).join(" ");
    if (this.engine === "docker") {
      configureDocker(this.folder);
      await this.start(`containerd --config ${this.folder}/containerd.toml`, /successfully booted/);
    } else {
      this.#configurePodman();
      await this.#importImage();
    }
  }

  async #importImage(): Promise<void> {
    const path = `ENV PATH=${dirname(process.execPath)}:/usr/bin:/usr/sbin`;
    await this.run(
      `tar -C ${this.folder}/image -c . | ${this.engine} import --change '${path}' - ${IMAGE}`,
    );
  }

  #configurePodman(): void {
    const { folder } = this;
    const containers = [
      "[containers]",
      'cgroups = "disabled"',
      'log_driver = "k8s-file"',
      // Podman would raise these, which the machine may not permit.
      'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]',
      "keyring = false",
      "[engine]",
      'cgroup_manager = "cgroupfs"',
      'events_logger = "file"',
      `runtime = "${findProgram("crun")}"`,
      "stop_timeout = 0",
      "[network]",
      'network_backend = "netavark"',
      `network_config_dir = "${folder}/networks"`,
    ];
    writeFileSync(join(folder, "containers.conf"), `${containers.join("\n")}\n`);
    const storage = [
      'driver = "vfs"',
      'runroot = "/run/storage"',
      'graphroot = "/var/lib/storage"',
    ];
    writeFileSync(join(folder, "storage.conf"), `[storage]\n${storage.join("\n")}\n`);
  }
}

async function waitFor(
  what: string,
  read: () => Promise<string> | string,
  wanted: RegExp,
): Promise<string> {
  const isRight = (text: string) => wanted.test(text);
  return (await eventually(`${what}\nprints ${wanted}`, WAIT_MS_MAX, read, isRight, POLL_MS)).value;
}
