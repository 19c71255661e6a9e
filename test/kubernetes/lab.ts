/**
 * Real Kubernetes clusters and a bare host, cut off from the machine: see lab.sh. A lab outlives the
 * process that starts it, so that it can also be used by hand; its folder is all that identifies it.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { CONDA_BIN, findProgram, isMissing } from "../programs/programs.ts";
import * as polling from "../support/polling.ts";
import { agentImage, type Image, pauseImage, toolsImage, writeImage } from "./images.ts";

const SCRIPT = fileURLToPath(new URL("lab.sh", import.meta.url));
const LIFETIME_S = 7_200;
const NODES = { east: ["n1", "n2"], west: ["m1", "m2"] } as const;
export type ClusterName = keyof typeof NODES;
export const AGENT_IMAGE = "localhost/grapevine:test";
/** "lab" is the network that joins the others; the API servers are there. */
export const ADDRESSES = {
  lab: "10.200.0.1",
  n1: "10.200.0.11",
  n2: "10.200.0.12",
  h1: "10.200.0.13",
  m1: "10.200.0.21",
  m2: "10.200.0.22",
} as const;
export type Host = keyof typeof ADDRESSES;

export interface RunOptions {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Undefined if a lab can run on this machine. */
export function whyNoLab(): string | undefined {
  const lacksPrograms = isMissing(
    ...(["kube-apiserver", "kubelet", "kubectl", "helm", "etcd", "coredns"] as const),
    ...(["containerd", "crun", "host-local", "busybox", "nft", "ip", "curl", "openssl"] as const),
  );
  if (lacksPrograms) return "programs are missing; install them with: npm run programs";
  const probe = ["--pid", "--net", "--mount", "--uts", "--fork", "--mount-proc", "true"];
  return spawnSync("unshare", probe).status === 0 ? undefined : "it needs root and namespaces";
}

const POLL_MS = 300;

/** With the pace and the patience that a cluster needs. */
export function until<Result>(
  attempt: () => Result | Promise<Result>,
  timeoutMs = 180_000,
): Promise<Result> {
  return polling.until(attempt, timeoutMs, POLL_MS);
}

export class Lab {
  readonly folder: string;

  /** Refers to a lab; `up` starts it. */
  constructor(folder: string) {
    this.folder = folder;
  }

  get clusters(): readonly Cluster[] {
    const names = Object.keys(NODES) as ClusterName[];
    return names.filter((name) => existsSync(this.file(`${name}.conf`))).map(this.cluster, this);
  }

  cluster(name: ClusterName = "east"): Cluster {
    return new Cluster(this, name);
  }

  /** The same path on the machine and on all hosts of the lab. */
  file(name: string): string {
    return join(this.folder, name);
  }

  /** Afterwards, all nodes are ready and have the tools' image. */
  async up(clusters: readonly ClusterName[] = ["east"]): Promise<void> {
    if (existsSync(this.folder)) throw new Error(`${this.folder} exists; stop that lab first`);
    mkdirSync(this.folder, { recursive: true });
    writeImage(pauseImage(this.folder), this.file("pause.tar"));
    const log = openSync(this.file("lab.log"), "a");
    const namespaces = ["--pid", "--net", "--mount", "--uts", "--fork", "--mount-proc"];
    const outer = spawn("unshare", [...namespaces, "--kill-child", SCRIPT, "boot", ...clusters], {
      cwd: this.folder,
      env: this.#environment(),
      stdio: ["ignore", log, log],
      detached: true,
    });
    outer.unref();
    writeFileSync(this.file("outer.pid"), `${outer.pid}`);
    const tools = toolsImage(this.folder);
    await until(() => outer.exitCode !== null || existsSync(this.file("ready")), 600_000);
    if (outer.exitCode !== null) {
      throw new Error(`the lab did not start: ${readFileSync(this.file("lab.log"), "utf8")}`);
    }
    await this.load(tools);
  }

  async down(): Promise<void> {
    if (!existsSync(this.file("pause.tar"))) return;
    const first = this.#firstProcess();
    if (first !== undefined) {
      process.kill(first, "SIGKILL");
      await until(() => !existsSync(`/proc/${first}`));
    }
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Gives all nodes an image; it replaces one of the same name for containers that start later. */
  async load(image: Image): Promise<void> {
    const file = this.file(`${image.name.replace(/\W/g, "-")}.tar`);
    writeImage(image, file);
    await this.loadArchive(file);
    rmSync(file);
  }

  async loadArchive(file: string): Promise<void> {
    const command = ["ctr", "-n", "k8s.io", "images", "import", file];
    const nodes = this.clusters.flatMap(({ nodes }) => nodes);
    await Promise.all(nodes.map((node) => this.run(node, command)));
  }

  /** Packages this checkout as AGENT_IMAGE. It needs `npm run dashboard`. */
  async loadAgent(): Promise<void> {
    await this.load(await agentImage(this.folder, AGENT_IMAGE));
  }

  /** The process ends with the lab at the latest. Signals to it do not reach the command. */
  spawn(
    host: Host,
    command: readonly string[],
    env: RunOptions["env"] = {},
    stdio: "pipe" | "inherit" = "pipe",
  ): ChildProcess {
    const first = this.#firstProcess();
    if (first === undefined) throw new Error(`no lab runs in ${this.folder}`);
    const enter = ["-n", "-m", "-u"];
    const inner = host === "lab" ? [] : ["nsenter", "-t", this.pidOf(host), ...enter];
    const args = [
      "-t",
      `${first}`,
      "-p",
      ...enter,
      ...inner,
      "env",
      "-C",
      process.cwd(),
      ...command,
    ];
    return spawn("nsenter", args, { env: { ...this.#environment(), ...env }, stdio });
  }

  /** Starts a command in the background, with its output in NAME.log. `signal` ends it. */
  async start(
    name: string,
    host: Host,
    command: readonly string[],
    env: RunOptions["env"] = {},
  ): Promise<void> {
    const script = '"$@" >>"$0.log" 2>&1 </dev/null & echo $! >"$0.pid"';
    await this.run(host, ["sh", "-c", script, this.file(name), ...command], { env });
  }

  async signal(name: string, signal: "TERM" | "KILL"): Promise<void> {
    await this.run("lab", ["sh", "-c", `kill -${signal} ${this.pidOf(name)}`]);
  }

  /** As the lab's processes see it. */
  pidOf(name: string): string {
    return readFileSync(this.file(`${name}.pid`), "utf8").trim();
  }

  async attempt(
    host: Host,
    command: readonly string[],
    options: RunOptions = {},
  ): Promise<Outcome> {
    const child = this.spawn(host, command, options.env);
    child.stdin?.on("error", () => {}).end(options.input);
    const [code, stdout, stderr] = await Promise.all([
      new Promise<number | null>((resolve, reject) =>
        child.on("exit", resolve).on("error", reject),
      ),
      child.stdout === null ? "" : text(child.stdout),
      child.stderr === null ? "" : text(child.stderr),
    ]);
    return { code, stdout, stderr };
  }

  /** Gives the output, and throws unless the command succeeds. */
  async run(host: Host, command: readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(host, command, options);
    if (code !== 0) throw new Error(`${command.join(" ")} ended with ${code}: ${stderr}${stdout}`);
    return stdout;
  }

  /** Nothing is inherited, so no program sees the machine's kubeconfig or proxies. */
  #environment(): Record<string, string> {
    const path = [dirname(process.execPath), CONDA_BIN, process.env["PATH"], "/usr/sbin", "/sbin"];
    return {
      PATH: path.join(":"),
      HOME: this.folder,
      KUBECONFIG: this.file("east.conf"),
      CNI_BIN: dirname(findProgram("host-local") ?? ""),
      LIFETIME_S: `${LIFETIME_S}`,
      NO_COLOR: "1",
    };
  }

  /** The id may have been reused since, so the process must also work in this folder. */
  #firstProcess(): number | undefined {
    try {
      const outer = readFileSync(this.file("outer.pid"), "utf8");
      if (!readFileSync(`/proc/${outer}/environ`, "utf8").includes(`HOME=${this.folder}\0`)) {
        return undefined;
      }
      const { stdout } = spawnSync("pgrep", ["-P", outer], { encoding: "utf8" });
      return Number.parseInt(stdout, 10) || undefined;
    } catch {
      return undefined;
    }
  }
}

export class Cluster {
  readonly lab: Lab;
  readonly name: ClusterName;
  readonly nodes: readonly Host[];
  /** Points kubectl and helm at this cluster. */
  readonly env: Readonly<Record<string, string>>;

  constructor(lab: Lab, name: ClusterName) {
    this.lab = lab;
    this.name = name;
    this.nodes = NODES[name];
    this.env = { KUBECONFIG: lab.file(`${name}.conf`) };
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.lab.run("lab", ["kubectl", ...args], { env: this.env });
  }

  helm(...args: readonly string[]): Promise<string> {
    return this.lab.run("lab", ["helm", ...args], { env: this.env });
  }

  /** Takes YAML, or objects. */
  apply(manifest: string | readonly object[]): Promise<string> {
    const list = { apiVersion: "v1", kind: "List", items: manifest };
    const input = typeof manifest === "string" ? manifest : JSON.stringify(list);
    return this.lab.run("lab", ["kubectl", "apply", "-f", "-"], { env: this.env, input });
  }

  async get<Result>(...args: readonly string[]): Promise<Result> {
    return JSON.parse(await this.kubectl("get", ...args, "-o", "json"));
  }

  /** Runs a shell script in a pod, which is named as NAMESPACE/NAME. */
  exec(pod: string, script: string): Promise<string> {
    const [namespace = "", ...name] = pod.split("/");
    return this.kubectl("-n", namespace, "exec", name.join("/"), "--", "sh", "-c", script);
  }

  stopApiServer(): Promise<void> {
    return this.lab.signal(`${this.name}-apiserver`, "KILL");
  }

  /** Resolves once it is ready. */
  async startApiServer(): Promise<void> {
    await this.lab.run("lab", ["env", "-C", this.lab.folder, SCRIPT, "apiserver", this.name]);
  }
}
