/**
 * Determines which process opened a connection, so that a single relay in front of each agent can
 * treat each pair of agents differently. The kernel lists every socket with its two ports and an
 * inode, and the descriptors of each process refer to the inodes of its sockets.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { orUndefined } from "../../core/errors.ts";

const SOCKETS = "/proc/net/tcp";
const LOOPBACK = "0100007F";

export class Dialers {
  /** By socket inode. */
  readonly #owners = new Map<string, number>();
  readonly #pids: () => ReadonlyMap<number, number>;

  /** `pids` returns the running processes and their nodes. */
  constructor(pids: () => ReadonlyMap<number, number>) {
    this.#pids = pids;
  }

  static get isPossible(): boolean {
    return existsSync(SOCKETS);
  }

  /** The node whose process connected from `port` to `relayPort`, both on 127.0.0.1. */
  find(port: number, relayPort: number): number | undefined {
    const inode = socketNumber(port, relayPort);
    if (inode === undefined) return undefined;
    if (!this.#owners.has(inode)) this.#scan();
    return this.#owners.get(inode);
  }

  #scan(): void {
    this.#owners.clear();
    for (const [pid, node] of this.#pids()) {
      for (const inode of socketsOf(pid)) this.#owners.set(inode, node);
    }
  }
}

function socketNumber(port: number, relayPort: number): string | undefined {
  const hex = (number: number) => number.toString(16).toUpperCase().padStart(4, "0");
  const wanted = `${LOOPBACK}:${hex(port)} ${LOOPBACK}:${hex(relayPort)} `;
  const line = readFileSync(SOCKETS, "utf8")
    .split("\n")
    .find((each) => each.includes(wanted));
  // Slot, two addresses, state, queues, timer, retransmits, user, timeout, inode.
  return line?.trim().split(/\s+/)[9];
}

function socketsOf(pid: number): string[] {
  const folder = `/proc/${pid}/fd`;
  const found: string[] = [];
  try {
    for (const descriptor of readdirSync(folder)) {
      const inode = /^socket:\[(\d+)\]$/.exec(linkOf(`${folder}/${descriptor}`))?.[1];
      if (inode !== undefined) found.push(inode);
    }
  } catch {
    // The process has just exited.
  }
  return found;
}

function linkOf(path: string): string {
  return orUndefined(() => readlinkSync(path)) ?? "";
}
