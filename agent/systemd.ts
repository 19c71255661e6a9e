/**
 * Integration with systemd: the proxy can use a socket opened by systemd, which survives restarts,
 * and systemd is notified when the agent is ready. Has no effect without systemd.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { GrapevineError } from "../core/errors.ts";

const FIRST_DESCRIPTOR = 3;
/** FileDescriptorName= of the socket unit. */
const PROXY = "http-proxy";
/** ExecStart= of the service unit passes this file. */
const PACKAGED_CONFIG = "/etc/grapevine/agent.yaml";

/** The inherited listening descriptor for the proxy; undefined if the agent opens its own. */
export function inheritedProxy(env: NodeJS.ProcessEnv, pid: number): number | undefined {
  // Child processes inherit the variables, but not the descriptors.
  if (Number(env["LISTEN_PID"]) !== pid) return undefined;
  const names = (env["LISTEN_FDNAMES"] ?? "").split(":").slice(0, Number(env["LISTEN_FDS"]));
  const at = names.indexOf(PROXY);
  return at < 0 ? undefined : FIRST_DESCRIPTOR + at;
}

/** Throws if the proxy is off but a listener was inherited: its clients would wait forever. */
export function refuseInheritedProxy(env: NodeJS.ProcessEnv, pid: number): void {
  if (inheritedProxy(env, pid) === undefined) return;
  throw new GrapevineError(
    "config_invalid",
    "httpProxy is off, but systemd listens on its socket; run `systemctl disable --now " +
      "grapevine.socket`, or remove httpProxy: off",
  );
}

/** For an agent with data threads that cannot give each of them a copy of the inherited listener. */
export function unsharable(): GrapevineError {
  return new GrapevineError(
    "config_invalid",
    "dataThreads need the package koffi to share a socket of systemd; install it, run " +
      "`systemctl disable --now grapevine.socket`, or set dataThreads: 0",
  );
}

/**
 * The address that the package's socket unit keeps open for the agent with this configuration file;
 * undefined if it does not.
 */
export async function socketUnitAddress(configPath: string): Promise<string | undefined> {
  if (configPath !== PACKAGED_CONFIG) return undefined;
  const show = ["show", "--property=ActiveState,Listen", "grapevine.socket"];
  try {
    const { stdout } = await promisify(execFile)("systemctl", show);
    if (!/^ActiveState=active$/m.test(stdout)) return undefined;
    return /^Listen=(\S+) \(Stream\)$/m.exec(stdout)?.[1];
  } catch {
    // The host does not run systemd.
    return undefined;
  }
}

/** Rejects if systemd expects a notification and it cannot be sent. */
export async function notifySystemd(
  env: NodeJS.ProcessEnv,
  ...state: readonly string[]
): Promise<void> {
  if (env["NOTIFY_SOCKET"] === undefined) return;
  // Node cannot write to Unix datagram sockets; this tool is part of systemd.
  await promisify(execFile)("systemd-notify", state);
}
