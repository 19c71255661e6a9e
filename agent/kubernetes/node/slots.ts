/** A node has two slots, each with ports and an identity of its own, so that an agent starts before its predecessor ends. */
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig, ListenAddress } from "../../config/config.ts";
import { NodeFiles } from "./node-files.ts";

const PORT_STEP = 10;
const RETRY_MS = 500;

export interface Slot {
  readonly number: 0 | 1;
  /** Whether an agent holds the other slot. */
  hasNeighbour(): Promise<boolean>;
  release(): void;
}

/** Waits while both are taken. The kernel frees a slot when its process ends. */
export async function takeSlot(
  folder: string,
  onWait: () => void,
  name = "grapevine",
): Promise<Slot> {
  // After a crash, the last slot is the one that the mesh and the bridge know best.
  const last = new NodeFiles(folder, 0).read("slot") === 1 ? 1 : 0;
  for (let round = 0; ; round += 1) {
    for (const number of [last, last === 0 ? 1 : 0] as const) {
      const lock = await hold(`\0${name}-slot-${number}`);
      if (lock === undefined) continue;
      const files = new NodeFiles(folder, number);
      files.write("slot", number);
      await files.flush();
      const hasNeighbour = async () =>
        (await hold(`\0${name}-slot-${1 - number}`))?.close() === undefined;
      return { number, hasNeighbour, release: () => void lock.close() };
    }
    if (round === 0) onWait();
    await sleep(RETRY_MS);
  }
}

function hold(name: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy()).unref();
    server.on("error", (error: NodeJS.ErrnoException) =>
      error.code === "EADDRINUSE" ? resolve(undefined) : reject(error),
    );
    server.listen(name, () => resolve(server));
  });
}

export function configOfSlot(config: AgentConfig, slot: number): AgentConfig {
  const moved = (address: ListenAddress) => ({ ...address, port: address.port + slot * PORT_STEP });
  const advertised = (address: string | undefined) =>
    address?.replace(/\d+$/, (port) => `${Number(port) + slot * PORT_STEP}`);
  return {
    ...config,
    dataDir: join(config.dataDir, `slot-${slot}`),
    bind: moved(config.bind),
    linkBind: moved(config.linkBind),
    advertise: advertised(config.advertise),
    linkAdvertise: advertised(config.linkAdvertise),
    httpProxy: config.httpProxy && moved(config.httpProxy),
    dns: config.dns && moved(config.dns),
  };
}
