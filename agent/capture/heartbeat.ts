/**
 * Shows the kubelet that the agent of a node still works: the chart's probes read the age of a file. They cannot use a
 * port, because the two agents of an upgrade share the node's network.
 */
import { lstatSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { AgentConfig } from "../config/config.ts";

const BEAT_MS = 1_000;
/** The liveness probe gives up a little later. */
const FROZEN_MS = 25_000;

function fileOf({ socket }: AgentConfig): string {
  return join(dirname(socket), "alive");
}

export function isFrozen(config: AgentConfig): boolean {
  const beat = lstatSync(fileOf(config), { throwIfNoEntry: false });
  return beat !== undefined && Date.now() - beat.mtimeMs > FROZEN_MS;
}

/** Touches the file in each second in which the event loop turns and `isWorking` holds, for as long as the process runs. */
export function startHeartbeat(
  config: AgentConfig,
  isWorking: () => boolean,
  onError: (error: Error) => void,
): void {
  let hasFailed = false;
  const beat = () => {
    try {
      // An empty file needs no room on a full disk.
      if (isWorking()) writeFileSync(fileOf(config), "");
      hasFailed = false;
    } catch (error) {
      if (!hasFailed) onError(error as Error);
      hasFailed = true;
    }
  };
  beat();
  setInterval(beat, BEAT_MS).unref();
}
