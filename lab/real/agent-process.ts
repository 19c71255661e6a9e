/**
 * One real agent of a run: `grapevine agent` in its own process, behind the relay, with a data
 * directory that the plan may delete. It is started so that a signal from the terminal reaches only
 * this command, which then stops its agents itself.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { AgentClient } from "../../agent/api/agent-client.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { NodeId } from "../../core/types.ts";
import type { RelayGate } from "./relay.ts";

const CLI = createRequire(import.meta.url).resolve("#command");
const READY_MS = 60_000;
/** Characters of standard error kept for the report of a failure. */
const LOG_CHARACTERS = 4_000;
const DRAIN = "5s";
/** An agent that does not leave in time is killed. */
const LEAVE_MS = 12_000;
const MODE = { bind: "127.0.0.1:0", admin: "off", dns: "off" } as const;

export interface Gates {
  readonly control: RelayGate;
  readonly link: RelayGate;
}

export interface AgentPlace {
  readonly folder: string;
  readonly node: number;
  readonly id: NodeId;
  /** By default, "n" and the number of the node. */
  readonly name?: string;
  readonly namespace?: string;
  readonly zone: string;
  readonly gates: Gates;
  /** Makes it serve Gateways, at this address on loopback. */
  readonly gatewayHost?: string | undefined;
  /** HOST:PORT of the agents that it joins. */
  readonly seeds: readonly string[];
}

/** One run of an agent process. */
export interface AgentRun {
  /** HOST:PORT of its proxy. */
  readonly proxy: string;
  readonly client: AgentClient;
  /** Aborted when the run is over. */
  readonly over: AbortSignal;
  isPaused: boolean;
}

export class AgentProcess {
  readonly node: number;
  readonly id: NodeId;
  readonly name: string;
  life: AgentRun | undefined;
  /** Called when a process exits unexpectedly. */
  onLost: ((account: string) => void) | undefined;
  readonly #place: AgentPlace;
  #child: ChildProcess | undefined;
  #log = "";

  constructor(place: AgentPlace) {
    this.#place = place;
    this.node = place.node;
    this.id = place.id;
    this.name = place.name ?? `n${place.node}`;
  }

  get gatewayHost(): string | undefined {
    return this.#place.gatewayHost;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /**
   * Resolves when the agent is ready, reachable, and `begin` has completed; no fault affects it
   * before that.
   */
  async start(begin: (life: AgentRun) => Promise<void>): Promise<void> {
    const child = spawn(process.execPath, [CLI, ...this.#arguments()], {
      stdio: ["ignore", "pipe", "pipe"],
      env: environment(),
      detached: true,
    });
    this.#child = child;
    this.#log = "";
    const over = new AbortController();
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#log = (this.#log + text).slice(-LOG_CHARACTERS);
    });
    child.once("exit", (code, signal) => {
      over.abort();
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#shut();
      if (this.life === undefined) return;
      this.life = undefined;
      this.onLost?.(`the agent ${this.name} ended with ${signal ?? code}:\n${this.#log}`);
    });
    const line = await this.#readyLine(child);
    const field = (key: string) => new RegExp(`\\b${key}=(\\S+)`).exec(line)?.[1] ?? "";
    const port = (key: string) => Number(field(key).split(":").at(-1));
    await this.#place.gates.control.open(port("bind"), this.#place.gatewayHost);
    await this.#place.gates.link.open(port("link"));
    const client = new AgentClient(join(this.#place.folder, `${this.name}.sock`));
    const life = { proxy: field("proxy"), client, over: over.signal, isPaused: false };
    await begin(life);
    this.life = life;
  }

  /** Sends SIGKILL; its ports refuse connections from now on. */
  async kill(): Promise<void> {
    const child = this.#take();
    if (child === undefined) return;
    child.kill("SIGKILL");
    await exitOf(child);
  }

  /** Leaves gracefully. */
  async leave(): Promise<void> {
    const child = this.#child;
    if (child === undefined || this.life === undefined) return;
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), LEAVE_MS);
    // Peers finish their requests with it, so its ports stay open until it has exited.
    this.life = undefined;
    await exitOf(child);
    clearTimeout(timer);
    if (this.#child === child) this.#take();
  }

  pause(): void {
    if (this.life === undefined) return;
    this.life.isPaused = true;
    this.#child?.kill("SIGSTOP");
  }

  resume(): void {
    if (this.life !== undefined) this.life.isPaused = false;
    this.#child?.kill("SIGCONT");
  }

  /** Deletes everything on its disk except its key. */
  wipe(): void {
    rmSync(this.#dataDir, { recursive: true, force: true, maxRetries: 3 });
  }

  /** Kills the process immediately without waiting, for when this command itself exits. */
  killNow(): void {
    this.#child?.kill("SIGKILL");
  }

  get #dataDir(): string {
    return join(this.#place.folder, this.name);
  }

  #take(): ChildProcess | undefined {
    const child = this.#child;
    this.life = undefined;
    this.#child = undefined;
    this.#shut();
    return child;
  }

  #shut(): void {
    this.#place.gates.control.shut();
    this.#place.gates.link.shut();
  }

  #arguments(): string[] {
    const { folder, namespace, zone, gates, seeds, gatewayHost } = this.#place;
    return [
      ...["agent", "--name", this.name, "--identity", join(folder, `${this.name}.id`)],
      ...["--data-dir", this.#dataDir, "--socket", join(folder, `${this.name}.sock`)],
      ...[
        "--bind",
        gatewayHost ? `${gatewayHost}:0` : MODE.bind,
        "--advertise",
        gates.control.address,
      ],
      ...(gatewayHost === undefined ? [] : ["--label", "gateway=true"]),
      ...["--link-bind", MODE.bind, "--link-advertise", gates.link.address],
      ...["--http-proxy", MODE.bind, "--admin", MODE.admin, "--dns", MODE.dns],
      ...["--zone", zone, "--drain-timeout", DRAIN, "--log-level", "warn"],
      ...(namespace === undefined ? [] : ["--namespace", namespace]),
      ...seeds.filter((seed) => seed !== gates.control.address).flatMap((seed) => ["--join", seed]),
    ];
  }

  #readyLine(child: ChildProcess): Promise<string> {
    return new Promise((resolve, reject) => {
      const fail = (why: string) => {
        clearTimeout(timer);
        const message = `the agent ${this.name} ${why}:\n${this.#log}`;
        reject(new GrapevineError("agent_unreachable", message));
      };
      const timer = setTimeout(() => fail(`was not ready after ${READY_MS / 1_000} s`), READY_MS);
      let text = "";
      child.stdout?.setEncoding("utf8").on("data", (part: string) => {
        text += part;
        const line = /^grapevine agent ready .*$/m.exec(text)?.[0];
        if (line === undefined) return;
        clearTimeout(timer);
        text = "";
        resolve(line);
      });
      child.once("error", (error) => fail(`could not be started (${error.message})`));
      child.once("exit", (code) => fail(`ended with ${code} before it was ready`));
    });
  }
}

/** Excludes settings meant for the caller's own agent. */
function environment(): NodeJS.ProcessEnv {
  const own = Object.entries(process.env).filter(([name]) => !name.startsWith("GRAPEVINE_"));
  return { ...Object.fromEntries(own), NO_COLOR: "1" };
}

function exitOf(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once("exit", () => resolve()));
}
