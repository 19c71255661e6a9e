/** Finds out whether this process can capture calls, and says what it lacks. */
import { readFileSync } from "node:fs";
import { GrapevineError } from "../../core/errors.ts";
import { loadNftables } from "../../transport/capture/nftables.ts";
import type { AgentConfig } from "../config/config.ts";

/** With their bits in /proc/PID/status. */
const CAPABILITIES = { CHOWN: 0n, SETGID: 6n, SETUID: 7n, NET_ADMIN: 12n, SYS_ADMIN: 21n };
type Capability = keyof typeof CAPABILITIES;

/** Throws `forbidden` or `config_invalid`. */
export function checkParentPrivileges({ capture, kubernetes }: AgentConfig): void {
  const what = kubernetes === "node" ? "--kubernetes node" : `--capture ${capture}`;
  checkPrivileges(what, Object.keys(CAPABILITIES) as Capability[]);
}

/** Throws unless this process can do what `what` needs. */
export function checkPrivileges(what: string, needed: readonly Capability[]): void {
  if (process.platform !== "linux" || !["x64", "arm64"].includes(process.arch)) {
    const instead = "use the proxy, or names with --vip";
    throw new GrapevineError("config_invalid", `${what} needs Linux on x64 or arm64; ${instead}`);
  }
  if (process.geteuid?.() !== 0) {
    const remedy = "run it with sudo (the proxy and `grapevine run` need no privileges)";
    throw new GrapevineError("forbidden", `${what} needs root; ${remedy}`);
  }
  const [, held = "0"] = /^CapEff:\s*(\w+)/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
  const missing = needed.filter(
    (name) => ((BigInt(`0x${held}`) >> CAPABILITIES[name]) & 1n) === 0n,
  );
  if (missing.length > 0) {
    const remedy = "add them to its container or service";
    throw new GrapevineError(
      "forbidden",
      `${what} lacks the capabilities ${missing.join(", ")}; ${remedy}`,
    );
  }
  try {
    loadNftables();
  } catch (cause) {
    const [why] = (cause as Error).message.split("\n", 1);
    const needs = "needs nftables and the optional package koffi; install them";
    throw new GrapevineError("config_invalid", `${what} ${needs} (${why})`, { cause });
  }
}
