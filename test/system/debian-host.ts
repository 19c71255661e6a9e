/**
 * A clean Debian with systemd as its first process, booted in a container that shares a network
 * namespace with the test's own processes. It lives in memory: a package manager waits for the disk
 * most of its time.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { accessSync, constants, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const RELEASE = "bookworm";
const BOOT_MS = 60_000;
/** The caller's variables mean nothing in there. */
const ENVIRONMENT = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", LANG: "C.UTF-8" };
const TOOLS = ["mmdebstrap", "systemd-nspawn", "ip", "nsenter", "dpkg-deb"];

/** Why no such host can be booted here; undefined if one can. */
export function obstacle(): string | undefined {
  if (process.platform !== "linux") return "it needs Linux";
  if (process.getuid?.() !== 0) return "it needs root";
  const missing = TOOLS.filter((tool) => !succeeds("which", tool));
  if (missing.length > 0) return `${missing.join(", ")} is missing`;
  if (!succeeds("unshare", "--mount", "--net", "true")) return "namespaces are forbidden";
  try {
    accessSync("/sys/fs/cgroup", constants.W_OK);
  } catch {
    return "control groups cannot be made";
  }
  return undefined;
}

function succeeds(command: string, ...args: readonly string[]): boolean {
  try {
    execFileSync(command, args, { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

/** The prefixes of what a host needs on this side; the id of the test's process follows. */
const NETWORK = "grapevine-";
const MEMORY = "grapevine-debian-";

/** Removes what tests left behind that were killed. */
export function removeLeftovers(): void {
  for (const network of readdirSync("/run/netns")) {
    if (isLeftover(network, NETWORK)) succeeds("ip", "netns", "del", network);
  }
  for (const folder of readdirSync(tmpdir())) {
    if (isLeftover(folder, MEMORY)) release(join(tmpdir(), folder));
  }
}

function isLeftover(name: string, prefix: string): boolean {
  const [, pid] = new RegExp(`^${prefix}(\\d+)(?:-|$)`).exec(name) ?? [];
  if (pid === undefined) return false;
  try {
    process.kill(Number(pid), 0);
    return false;
  } catch {
    return true;
  }
}

function release(memory: string): void {
  succeeds("umount", "--lazy", memory);
  rmSync(memory, { recursive: true, force: true });
}

export class DebianHost implements AsyncDisposable {
  /** Name of the network namespace; only its loopback interface exists. */
  readonly network: string;
  readonly #memory: string;
  readonly #root: string;
  #container: ChildProcess | undefined;
  #console = "";

  private constructor() {
    this.network = `${NETWORK}${process.pid}`;
    this.#memory = mkdtempSync(join(tmpdir(), `${MEMORY}${process.pid}-`));
    this.#root = join(this.#memory, "root");
  }

  /** Installs the base system with these packages, and boots it. */
  static async boot(...packages: readonly string[]): Promise<DebianHost> {
    const host = new DebianHost();
    try {
      execFileSync("ip", ["netns", "add", host.network]);
      removeLeftovers();
      execFileSync("ip", ["-n", host.network, "link", "set", "lo", "up"]);
      execFileSync("mount", ["-t", "tmpfs", "-o", "size=2g", "tmpfs", host.#memory]);
      const included = ["systemd", "systemd-sysv", "dbus", ...packages];
      const base = ["--variant=minbase", `--include=${included.join(",")}`];
      await promisify(execFile)("mmdebstrap", [...base, RELEASE, host.#root]);
      host.#start();
      await host.#untilBooted();
      return host;
    } catch (error) {
      await host[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** What to put before a command of the test so that it runs in the host's network. */
  get within(): readonly string[] {
    return ["ip", "netns", "exec", this.network];
  }

  /** Where a file of the host lies for the test. */
  path(file: string): string {
    return join(this.#root, file);
  }

  /** Runs a command on the host; gives its standard output without the last line break. */
  async run(command: string, ...args: readonly string[]): Promise<string> {
    const enter = ["--target", String(this.#init()), "--all", "--root", "--wd", command, ...args];
    const { stdout } = await promisify(execFile)("nsenter", enter, { env: ENVIRONMENT });
    return stdout.trimEnd();
  }

  async reboot(): Promise<void> {
    const exited = new Promise((resolve) => this.#container?.once("exit", resolve));
    await this.run("systemctl", "reboot");
    await exited;
    this.#start();
    await this.#untilBooted();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const container = this.#container;
    if (container?.exitCode === null) {
      const exited = new Promise((resolve) => container.once("exit", resolve));
      // The host's processes end with its first one, and not with the container's own.
      const init = this.#init();
      if (init === undefined) container.kill("SIGKILL");
      else process.kill(init, "SIGKILL");
      await exited;
    }
    release(this.#memory);
    succeeds("ip", "netns", "del", this.network);
  }

  #start(): void {
    const options = [
      ...["--directory", this.#root, "--machine", this.network, "--boot"],
      `--network-namespace-path=/run/netns/${this.network}`,
      // Its units may add links to that network, as those of a real host may.
      "--capability=CAP_NET_ADMIN",
      // Without systemd on this side. A reboot then ends the container.
      ...["--register=no", "--keep-unit", "--link-journal=no"],
      // It keeps its own /etc/resolv.conf.
      "--resolv-conf=off",
    ];
    // If this process is killed, the host shuts down.
    const args = ["--pdeathsig", "TERM", "systemd-nspawn", ...options];
    const container = spawn("setpriv", args, { stdio: ["ignore", "pipe", "pipe"] });
    for (const output of [container.stdout, container.stderr]) {
      output.setEncoding("utf8").on("data", (text: string) => {
        this.#console += text;
      });
    }
    this.#container = container;
  }

  /** Process id of its first process, seen from here; undefined while there is none. */
  #init(): number | undefined {
    const pid = this.#container?.pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    return children === "" ? undefined : Number(children.split(" ")[0]);
  }

  async #untilBooted(): Promise<void> {
    const until = performance.now() + BOOT_MS;
    while (performance.now() < until) {
      if (this.#init() !== undefined) {
        const state = await this.run("systemctl", "is-system-running").catch(
          (error: { readonly stdout?: string }) => error.stdout?.trim(),
        );
        if (state === "running") return;
        if (state === "degraded") {
          throw new Error(
            `units failed:\n${await this.run("systemctl", "--failed", "--no-pager")}`,
          );
        }
      }
      await sleep(100);
    }
    throw new Error(`it did not boot within ${BOOT_MS / 1_000} s:\n${this.#console}`);
  }
}
