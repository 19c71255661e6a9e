/** Where the container engine of an agent listens. */
import type { AgentConfig } from "../config/config.ts";

const USUAL = { docker: "/var/run/docker.sock", podman: "/run/podman/podman.sock" };

/** Undefined if the agent follows no engine. */
export function engineSocketOf({ capture, engineSocket }: AgentConfig): string | undefined {
  return capture === "docker" || capture === "podman"
    ? (engineSocket ?? USUAL[capture])
    : undefined;
}
