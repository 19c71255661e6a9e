/**
 * Which service of this host sends a request: the owner of the client's socket, found in /proc, and the
 * service whose port the same process listens on. A hint for people, never used for authorization: it
 * needs root or the same user, and knows only connections that are still open. Linux only.
 */
import { ProcReader } from "./proc-reader.ts";
import { readSockets, type SocketRow } from "./socket-table.ts";

/** A scan takes about 20 ms with 1,000 sockets on the host, and may use 1% of the time. */
const REST_TIMES = 100;
/** So much rest may come later: programs open their connections one after the other. */
const REST_OWED_MS_MAX = 1_000;
const REST_MS_MIN = 10;
/** Requests wait for the next look before they are counted. */
const REST_MS_MAX = 3_000;
/** A closed port may soon belong to another program. */
const KNOWN_MS = 60_000;
const KNOWN_MAX = 20_000;
/** Scanning the sockets of a process with more than this would take too long. */
const DESCRIPTORS_MAX = 8_192;
/** Processes that are read at the same time: one after the other takes seconds on a busy host. */
const BATCH = 32;

interface Owner {
  /** Undefined: a program that is no instance. */
  readonly service: string | undefined;
  readonly until: number;
}

export class SocketOwners {
  /** Services by the ports of this host on which their instances listen. */
  readonly #listeners: () => ReadonlyMap<number, string>;
  readonly #now: () => number;
  readonly #proc: ProcReader;
  readonly #owners = new Map<number, Owner>();
  /** Processes that are instances, for the ports that were looked for. */
  #processes: ReadonlyMap<string, string> = new Map();
  #portsSeen = "";
  #restUntil = 0;
  /** When there was enough rest for all looks so far. */
  #restedAt = 0;

  constructor(listeners: () => ReadonlyMap<number, string>, now: () => number) {
    this.#listeners = listeners;
    this.#now = now;
    this.#proc = new ProcReader(now);
  }

  /** The owner of a client port on this host; undefined if a look is needed. */
  ownerOf(port: number): Pick<Owner, "service"> | undefined {
    const owner = this.#owners.get(port);
    return owner === undefined || owner.until < this.#now() ? undefined : owner;
  }

  /** When the next look may begin. */
  get restUntil(): number {
    return this.#restUntil;
  }

  /** Finds the owners of all these ports; those that it does not find belong to no service. */
  async look(ports: ReadonlySet<number>): Promise<void> {
    const startedAt = this.#now();
    const found = await this.#find(ports).catch(() => new Map<number, string>());
    const now = this.#now();
    this.#restedAt = Math.max(this.#restedAt, now) + REST_TIMES * (now - startedAt);
    const restMs = this.#restedAt - REST_OWED_MS_MAX - now;
    this.#restUntil = now + Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, restMs));
    if (this.#owners.size > KNOWN_MAX) this.#owners.clear();
    for (const port of ports) {
      this.#owners.set(port, { service: found.get(port), until: now + KNOWN_MS });
    }
  }

  async #find(ports: ReadonlySet<number>): Promise<Map<number, string>> {
    const services = this.#listeners();
    const found = new Map<number, string>();
    if (services.size === 0) return found;
    const rows = await readSockets(this.#proc, (port, isListening) =>
      (isListening ? services : ports).has(port),
    );
    await this.#findProcesses(services, rows);
    const wanted = new Map(
      rows.filter((row) => !row.isListening).map((row) => [row.inode, row.port]),
    );
    for await (const [pid, inodes] of socketsOfAll(this.#proc, [...this.#processes.keys()])) {
      const service = this.#processes.get(pid);
      for (const inode of inodes) {
        const port = wanted.get(inode);
        if (port !== undefined && service !== undefined) found.set(port, service);
      }
    }
    return found;
  }

  /** Looks through all processes, but only after instances or their sockets have changed. */
  async #findProcesses(
    services: ReadonlyMap<number, string>,
    rows: readonly SocketRow[],
  ): Promise<void> {
    const listening = new Map<string, string>();
    for (const { isListening, port, inode } of rows) {
      const service = isListening ? services.get(port) : undefined;
      if (service !== undefined) listening.set(inode, service);
    }
    const seen = [...listening.keys()].sort().join();
    if (seen === this.#portsSeen) return;
    const processes = new Map<string, string>();
    const pids = (await this.#proc.list("/proc")).filter((name) => /^\d+$/.test(name));
    for await (const [pid, inodes] of socketsOfAll(this.#proc, pids)) {
      for (const inode of inodes) {
        const service = listening.get(inode);
        if (service !== undefined) processes.set(pid, service);
      }
    }
    this.#processes = processes;
    this.#portsSeen = seen;
  }
}

async function* socketsOfAll(
  proc: ProcReader,
  pids: readonly string[],
): AsyncIterable<[string, string[]]> {
  for (let at = 0; at < pids.length; at += BATCH) {
    const batch = pids.slice(at, at + BATCH);
    const read = batch.map(
      async (pid): Promise<[string, string[]]> => [pid, await socketsOf(proc, pid)],
    );
    yield* await Promise.all(read);
  }
}

/** Inodes of the sockets of a process; none if it has ended, or belongs to another user. */
async function socketsOf(proc: ProcReader, pid: string): Promise<string[]> {
  const folder = `/proc/${pid}/fd`;
  const descriptors = await proc.list(folder).catch(() => []);
  if (descriptors.length > DESCRIPTORS_MAX) return [];
  const links = await Promise.all(
    descriptors.map((descriptor) => proc.readLink(`${folder}/${descriptor}`).catch(() => "")),
  );
  return links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []);
}
