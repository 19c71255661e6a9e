/** Removes the rules that agents have left in the network namespaces of this host. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { CAPTURE_PORT } from "./contract.ts";
import { isNamespace, processesByNamespace, unlessGone, withinPath } from "./namespaces.ts";
import { deleteTable, listTables } from "./nftables-netlink.ts";
import { TABLES } from "./rules.ts";

export interface Leftover {
  readonly path: string;
  /** Its rules were kept, because an agent listens there and would load them again. */
  readonly isInUse: boolean;
}

/** 127.0.0.1 and the port, listening, as /proc/net/tcp writes it. */
const LISTENER = `0100007F:${CAPTURE_PORT.toString(16).toUpperCase()} 00000000:0000 0A`;

/** Looks at the namespaces of all visible processes, and at those mounted in `folders`. */
export function clearLeftovers(folders: readonly string[]): Leftover[] {
  const paths = new Map<number, string>();
  for (const [inode, [pid]] of processesByNamespace()) paths.set(inode, `/proc/${pid}/ns/net`);
  for (const folder of folders) {
    for (const name of unlessGone(() => readdirSync(folder)) ?? []) {
      const path = join(folder, name);
      if (isNamespace(path)) paths.set(unlessGone(() => statSync(path).ino) ?? 0, path);
    }
  }
  const found = [...paths.values()].flatMap(
    (path) => unlessGone(() => withinPath(path, () => clearHere(path))) ?? [],
  );
  // These belong to the rules of the containers.
  if (!found.some(({ isInUse }) => isInUse)) {
    for (const name of [TABLES.docker, TABLES.podman]) deleteTable(name);
  }
  return found;
}

function clearHere(path: string): Leftover | undefined {
  const listed = listTables();
  const found = [TABLES.capture, TABLES.guard].filter((name) => listed.includes(`inet ${name}`));
  if (found.length === 0) return undefined;
  const isInUse = readFileSync("/proc/thread-self/net/tcp", "utf8").includes(LISTENER);
  if (!isInUse) for (const name of found) deleteTable(name);
  return { path, isInUse };
}
