/**
 * The process that stays root when calls are captured. It starts the agent as an ordinary user, without any
 * capability, and does for it what needs privileges. It never reads from a connection of an application or a peer.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { closeSync } from "node:fs";
import { constants } from "node:os";
import { GrapevineError } from "../../core/errors.ts";
import { CHANNEL_VARIABLE, type ToAgent, type ToParent } from "../../transport/capture/contract.ts";
import {
  openDescriptorChannel,
  sendDescriptors,
} from "../../transport/capture/descriptor-channel.ts";
import { EngineClient } from "../../transport/capture/engine-client.ts";
import { EngineWatcher } from "../../transport/capture/engine-watcher.ts";
import { systemCall } from "../../transport/capture/libc.ts";
import { passOnLowPorts } from "../../transport/capture/low-ports.ts";
import { Privileged } from "../../transport/capture/privileged.ts";
import type { AgentConfig } from "../config/config.ts";
import { saveMemoryOfParent } from "../save-memory.ts";
import { engineSocketOf } from "./engine-socket.ts";
import { isFrozen } from "./heartbeat.ts";
import { checkParentPrivileges } from "./privileges.ts";
import { findUser, handOverFolders, type User } from "./user.ts";

const PR_SET_NO_NEW_PRIVS = 38;
const FIRST_INHERITED = 3;
/**
 * For the agent of a node without data threads. A change of Services makes V8 reserve all the room
 * for new objects that it may, and glibc gives each of V8's threads a heap whose end cannot be trimmed.
 */
const SMALL_HEAPS = { flags: ["--max-semi-space-size=4"], env: { MALLOC_ARENA_MAX: "1" } };
const SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP", "SIGUSR1", "SIGUSR2"] as const;

/** Resolves with the agent's exit code. Throws `forbidden` or `config_invalid` if it cannot be started. */
export async function runParent(config: AgentConfig): Promise<number> {
  const isNode = config.kubernetes === "node";
  checkParentPrivileges(config);
  const user = findUser(config.captureUser);
  handOverFolders(config, user);
  const privileged = new Privileged(
    isNode ? "node" : config.capture === "host" ? "host" : "containers",
    config.capture === "docker" || config.capture === "podman" ? config.capture : undefined,
  );
  const [channel, theirs] = openDescriptorChannel();
  const agent = startAgent(config, user, theirs);
  closeSync(theirs);
  if (isNode) saveMemoryOfParent();
  // If the agent has ended, "exit" follows.
  const tell = (message: ToAgent) => void agent.send(message, () => {});
  const ended = new Promise<number>((resolve, reject) => {
    agent.once("exit", (code, signal) =>
      resolve(code ?? 128 + constants.signals[signal ?? "SIGKILL"]),
    );
    agent.once("error", (cause) => {
      const what = `cannot run ${process.execPath} as user ${user.uid}: ${cause.message}`;
      reject(new GrapevineError("forbidden", `${what}; install it where every user can read it`));
    });
  });
  for (const signal of SIGNALS) process.on(signal, () => tell({ kind: "signal", signal }));
  if (isNode) process.on("SIGTERM", () => isFrozen(config) && kill(agent, user));
  agent.on("message", (request: ToParent) => tell(answer(privileged, request, channel)));
  const socket = engineSocketOf(config);
  if (socket !== undefined) {
    const onState = (state: Extract<ToAgent, { kind: "engine" }>["state"]) =>
      tell({ kind: "engine", state });
    const client = new EngineClient(socket);
    const isUsualDocker = config.capture === "docker" && config.engineSocket === undefined;
    void new EngineWatcher({ client, isUsualDocker, privileged, onState }).run();
  }
  return await ended;
}

function startAgent(config: AgentConfig, user: User, channel: number): ChildProcess {
  const { env, execPath, execArgv, argv, pid } = process;
  const count = env["LISTEN_PID"] === String(pid) ? Number(env["LISTEN_FDS"]) : 0;
  const inherited = Array.from({ length: count }, (_, at) => FIRST_INHERITED + at);
  // The defaults of these depend on the user.
  const paths = { "data-dir": config.dataDir, socket: config.socket };
  const flags = Object.entries(paths)
    .filter(([flag]) => config.source.flags[flag] === undefined)
    .map(([flag, path]) => `--${flag}=${path}`);
  // Gateways need them. The chart grants what this takes only if it is asked to.
  if (config.kubernetes === "node") passOnLowPorts();
  // The agent inherits this, so that no setuid program can give it privileges back.
  systemCall("prctl")(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  const isSmall = config.kubernetes === "node" && config.dataThreads === 0;
  const small = isSmall ? SMALL_HEAPS : { flags: [], env: {} };
  return spawn(execPath, [...execArgv, ...small.flags, ...argv.slice(1), ...flags], {
    ...user,
    // Ctrl-C would otherwise reach it twice.
    detached: true,
    stdio: ["ignore", "inherit", "inherit", ...inherited, channel, "ipc"],
    env: { ...small.env, ...env, [CHANNEL_VARIABLE]: String(FIRST_INHERITED + count) },
  });
}

/** A frozen agent would keep its pods' ports. Without CAP_KILL, only its own user may end it. */
function kill({ pid }: ChildProcess, user: User): void {
  spawnSync("sh", ["-c", `kill -KILL ${pid}`], { ...user, stdio: "ignore" });
}

function answer(privileged: Privileged, request: ToParent, channel: number): ToAgent {
  const id = request?.id;
  try {
    const { value, descriptors = [] } = privileged.handle(request);
    try {
      if (descriptors.length > 0) sendDescriptors(channel, descriptors);
    } finally {
      for (const each of descriptors) closeSync(each);
    }
    return { kind: "reply", id, value, descriptors: descriptors.length };
  } catch (error) {
    return { kind: "reply", id, error: (error as Error).message };
  }
}
