/** Finds and enters network namespaces. Entering one needs CAP_SYS_ADMIN. */
import { closeSync, openSync, readdirSync, readFileSync, statfsSync, statSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { HOST_NAMESPACE, type NetworkNamespace } from "./contract.ts";
import { systemCall } from "./libc.ts";

const CLONE_NEWNET = 0x4000_0000;
const NSFS_MAGIC = 0x6e73_6673;

const setNamespace = systemCall("setns");
let home: number | undefined;

export function isNamespace(path: string): boolean {
  return unlessGone(() => statfsSync(path).type) === NSFS_MAGIC;
}

/** Returns a descriptor. Opens nothing else, because opening a device may have effects. */
export function openNamespace(path: string): number {
  if (statfsSync(path).type !== NSFS_MAGIC) throw new Error(`${path} is not a namespace`);
  return openSync(path, "r");
}

/** Only this thread moves, and only while `work` runs. Sockets stay where they were created. */
export function within<Result>(namespace: number, work: () => Result): Result {
  home ??= openSync("/proc/thread-self/ns/net", "r");
  setNamespace(namespace, CLONE_NEWNET);
  try {
    return work();
  } finally {
    returnTo(home);
  }
}

function returnTo(namespace: number): void {
  try {
    setNamespace(namespace, CLONE_NEWNET);
  } catch {
    // Whatever this process did next would happen in the wrong network.
    process.abort();
  }
}

export function withinPath<Result>(path: string, work: () => Result): Result {
  const namespace = openNamespace(path);
  try {
    return within(namespace, work);
  } finally {
    closeSync(namespace);
  }
}

/** Those of the namespace in which the thread is, except loopback and link-local ones. */
export function currentAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return all.filter(({ internal, scopeid }) => !internal && !scopeid).map(({ address }) => address);
}

/** The ids of the processes that this one may inspect, by the inode of their namespace. */
export function processesByNamespace(): Map<number, string[]> {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  const found = Map.groupBy(
    pids,
    (pid) => unlessGone(() => statSync(`/proc/${pid}/ns/net`).ino) ?? 0,
  );
  found.delete(0);
  return found;
}

/**
 * The namespaces that are mounted in a folder such as /run/netns, except this process's own, which CRI-O
 * mounts there for pods in the node's network. Those at `known` paths are not entered.
 */
export function surveyNamespaces(folder: string, known: ReadonlySet<string>): NetworkNamespace[] {
  let processes: Map<number, string[]> | undefined;
  const own = statSync(HOST_NAMESPACE).ino;
  return (unlessGone(() => readdirSync(folder)) ?? []).flatMap((name) => {
    const path = join(folder, name);
    // The file appears before the namespace is mounted on it.
    if (!isNamespace(path) || unlessGone(() => statSync(path).ino) === own) return [];
    if (known.has(path)) return { path, addresses: [], cgroups: [] };
    const described = unlessGone(() => {
      processes ??= processesByNamespace();
      const cgroups = (processes.get(statSync(path).ino) ?? []).flatMap(
        (pid) => unlessGone(() => readFileSync(`/proc/${pid}/cgroup`, "utf8")) ?? [],
      );
      return {
        path,
        addresses: withinPath(path, currentAddresses),
        cgroups: [...new Set(cgroups)],
      };
    });
    return described ?? [];
  });
}

/** Undefined if a process or a file has gone, or may not be read. */
export function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ESRCH", "EACCES"].includes(code)) return undefined;
    throw error;
  }
}
