/**
 * Keeps the list of labelled containers, in the privileged parent: whoever can open the engine's socket
 * is as good as root.
 */
import { closeSync, existsSync, fstatSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { readResolvers } from "../dns/resolv-conf.ts";
import {
  type Container,
  type EngineState,
  HOST_NAMESPACE,
  type PublishedPort,
} from "./contract.ts";
import { labelledIn, usualDockerFolders } from "./docker-folders.ts";
import type { ContainerFolders, EngineClient, InspectedContainer } from "./engine-client.ts";
import { LookupHold } from "./lookup-hold.ts";
import { currentAddresses, openNamespace, unlessGone, within } from "./namespaces.ts";
import type { Privileged } from "./privileged.ts";
import { isAddress, isPort } from "./rules.ts";

const LABEL_PREFIX = "grapevine.dev/";
const RETRY_MS = 500;
/** An engine may lose events, or be configured to keep none. */
const RESYNC_MS = 30_000;
/** A container may join the network of one that has itself joined another's. */
const JOINS_MAX = 8;
const IN_HOST_NETWORK =
  "it uses the host's network, where its calls cannot be told from others; give it a network of its own";
const UNSEEN =
  "the agent cannot see its process; run the agent on the engine's host, with its process ids and CAP_SYS_PTRACE";

interface Known {
  readonly container: Container;
  readonly pid: number;
  readonly inode: number | undefined;
  /** The container whose network it uses: itself, or one that may have no labels. */
  readonly ownerId: string;
  readonly published: readonly PublishedPort[];
}

export interface EngineWatcherOptions {
  readonly client: EngineClient;
  /** Whether it is the host's own Docker, whose files are in the usual place. */
  readonly isUsualDocker: boolean;
  readonly privileged: Pick<Privileged, "adopt" | "abandon" | "expose" | "whenCaptured">;
  readonly onState: (state: EngineState) => void;
}

export class EngineWatcher {
  readonly #options: EngineWatcherOptions;
  /** By id; undefined for labelled containers that do not run. */
  readonly #known = new Map<string, Known | undefined>();
  /** The paths that the agent was given, by inode. */
  readonly #paths = new Map<number, string>();
  readonly #changed = new Set<string>();
  /** For labelled containers that have not started yet: the container whose network each will use. */
  readonly #futureOwners = new Map<string, string>();
  #hold: LookupHold | undefined;
  /** Resolves after a synchronization that has not begun yet. */
  #nextSync = Promise.withResolvers<void>();
  #wake = Promise.withResolvers<void>();
  #adopted = 0;
  #hasListed = false;
  #reported = "";

  constructor(options: EngineWatcherOptions) {
    this.#options = options;
  }

  async run(): Promise<never> {
    if (this.#options.isUsualDocker) await this.#holdRestarts();
    for (;;) {
      const session = new AbortController();
      try {
        await this.#follow(session.signal);
      } catch (error) {
        this.#dropEnded();
        this.#report((error as Error).message);
      }
      session.abort();
      await delay(RETRY_MS);
    }
  }

  async #follow(signal: AbortSignal): Promise<never> {
    let ending: Error | undefined;
    const onChange = (id: string) => {
      this.#changed.add(id);
      this.#wake.resolve();
    };
    const changeAll = () => {
      for (const id of ["", ...this.#known.keys()]) onChange(id);
    };
    void this.#options.client
      .follow(new Date(), onChange, signal)
      .then(
        () => new Error("it has closed the connection"),
        (error: Error) => error,
      )
      .then((error) => {
        ending = error;
        this.#wake.resolve();
      });
    const timer = setInterval(changeAll, RESYNC_MS);
    signal.addEventListener("abort", () => clearInterval(timer));
    await this.#holdLookups();
    changeAll();
    while (ending === undefined) {
      this.#wake = Promise.withResolvers();
      const { resolve: onSynced } = this.#nextSync;
      this.#nextSync = Promise.withResolvers();
      await this.#sync().finally(onSynced);
      if (ending !== undefined) break;
      this.#report("");
      await this.#wake.promise;
    }
    throw ending;
  }

  async #holdRestarts(): Promise<void> {
    try {
      const folders = await usualDockerFolders();
      const labelled = await labelledIn(onHost(folders.parent), LABEL_PREFIX);
      if (labelled.size > 0) this.#holdIn(folders).update(labelled, labelled);
    } catch {
      // Docker has never run here, or keeps its files elsewhere. Its API will tell.
    }
  }

  async #holdLookups(): Promise<void> {
    try {
      this.#holdIn(await this.#options.client.containerFolders());
    } catch {
      // Containers are captured all the same, and the agent reports each that has been quicker.
    }
  }

  #holdIn({ parent, inner }: ContainerFolders): LookupHold {
    this.#hold ??= new LookupHold((inode) => this.#whenSettled(inode));
    this.#hold.follow({ parent: onHost(parent), inner });
    return this.#hold;
  }

  async #whenSettled(inode: number): Promise<"captured" | "unlabelled"> {
    if (!this.#paths.has(inode)) {
      // The engine answers for a starting container only once it runs, whether or not its event has arrived.
      for (const [id, known] of this.#known) if (!isRunning(known)) this.#changed.add(id);
      this.#wake.resolve();
      await this.#nextSync.promise;
    }
    const path = this.#paths.get(inode);
    if (path === undefined) return "unlabelled";
    await this.#options.privileged.whenCaptured(path);
    return "captured";
  }

  async #sync(): Promise<void> {
    const changed = new Set(this.#changed);
    this.#changed.clear();
    const listed = await this.#options.client.list();
    const ids = listed.filter(({ Labels }) => ownLabels(Labels).length > 0).map(({ Id }) => Id);
    for (const id of this.#known.keys()) if (!ids.includes(id)) this.#known.delete(id);
    for (const id of this.#futureOwners.keys())
      if (!ids.includes(id)) this.#futureOwners.delete(id);
    let failure: unknown;
    for (const id of ids) {
      try {
        const isChanged = changed.has(id) || changed.has(this.#known.get(id)?.ownerId ?? id);
        if (isChanged || !this.#known.has(id)) this.#known.set(id, await this.#inspect(id));
      } catch (error) {
        // A container that the engine cannot describe must not keep the others out.
        failure = error;
      }
    }
    this.#dropEnded();
    const owners = [...this.#known.values()].flatMap((known) => known?.ownerId ?? []);
    const wanted = new Set([...ids, ...owners, ...this.#futureOwners.values()]);
    this.#hold?.update(new Set(listed.map(({ Id }) => Id)), wanted);
    if (failure !== undefined) throw failure;
  }

  async #inspect(id: string): Promise<Known | undefined> {
    const { client } = this.#options;
    const inspected = await client.inspect(id);
    if (inspected === undefined) return undefined;
    const owner = await this.#ownerOf(inspected);
    if (/^(?:created|configured|initialized)$/.test(inspected.State.Status))
      this.#futureOwners.set(id, owner.Id);
    else this.#futureOwners.delete(id);
    if (!(inspected.State.Pid > 0)) return undefined;
    const { Name, Image, State, Config, ResolvConfPath } = inspected;
    const inherited = this.#known.get(id)?.container.imageLabels;
    const labels = Object.fromEntries(ownLabels(Config.Labels));
    const imageLabels =
      inherited ??
      ownLabels(await client.imageLabels(Image))
        .filter(([name, value]) => labels[name] === value)
        .map(([name]) => name);
    // The engine's own file, not one that the container could replace with a link.
    const resolvConf = ResolvConfPath ? await readHostFile(ResolvConfPath) : "";
    const unread = resolvConf === undefined ? unreadable(ResolvConfPath) : "";
    const descriptor = unlessGone(() => openNamespace(`/proc/${State.Pid}/ns/net`));
    const inode = descriptor === undefined ? undefined : fstatSync(descriptor).ino;
    const addresses = descriptor === undefined ? [] : addressesOf(inspected, descriptor);
    const namespace = descriptor === undefined ? undefined : this.#pathOf(descriptor);
    const container: Container = {
      id,
      name: Name.replace(/^\//, ""),
      labels,
      imageLabels,
      namespace,
      problem:
        descriptor === undefined ? UNSEEN : namespace === undefined ? IN_HOST_NETWORK : unread,
      addresses,
      resolvers: resolvConf === undefined ? [] : readResolvers(resolvConf),
      isReady:
        State.Status === "running" && !/^(?:starting|unhealthy)$/.test(State.Health?.Status ?? ""),
    };
    return { container, pid: State.Pid, inode, ownerId: owner.Id, published: publishedBy(owner) };
  }

  async #ownerOf(inspected: InspectedContainer): Promise<InspectedContainer> {
    let owner = inspected;
    for (let joins = 0; joins < JOINS_MAX; joins += 1) {
      const [, id] = /^container:(.+)$/.exec(owner.HostConfig?.NetworkMode ?? "") ?? [];
      const joined = id === undefined ? undefined : await this.#options.client.inspect(id);
      if (joined === undefined) break;
      owner = joined;
    }
    return owner;
  }

  /** Takes over the descriptor. */
  #pathOf(descriptor: number): string | undefined {
    const { ino: inode } = fstatSync(descriptor);
    if (this.#paths.has(inode) || inode === statSync(HOST_NAMESPACE).ino) closeSync(descriptor);
    else {
      // The system reuses the numbers of namespaces.
      this.#adopted += 1;
      const path = `net:[${inode}]#${this.#adopted}`;
      this.#paths.set(inode, path);
      this.#options.privileged.adopt(path, descriptor);
    }
    return this.#paths.get(inode);
  }

  /** Needs no engine: another container may get the address of one that ends while the engine is away. */
  #dropEnded(): void {
    for (const [id, known] of this.#known) {
      if (!isRunning(known)) this.#known.set(id, undefined);
    }
    const used = new Set([...this.#known.values()].map((known) => known?.inode));
    for (const [inode, path] of this.#paths) {
      if (used.has(inode)) continue;
      this.#paths.delete(inode);
      try {
        this.#options.privileged.abandon(path);
      } catch {
        // The namespace usually ends with its container, and its rules with it.
      }
    }
  }

  #report(problem: string): void {
    const running = [...this.#known.values()].flatMap((known) => known ?? []);
    // Until the engine has answered, the rules of an earlier agent are the best there is.
    this.#hasListed ||= problem === "" || running.length > 0;
    if (this.#hasListed) {
      this.#options.privileged.expose(
        running.flatMap(({ container: { namespace: path, addresses }, published }) =>
          path === undefined ? [] : { path, addresses, published },
        ),
      );
    }
    const containers = running.map(({ container }) => container);
    const text = JSON.stringify([containers, problem]);
    if (text !== this.#reported) this.#options.onState({ containers, problem });
    this.#reported = text;
  }
}

function isRunning(known: Known | undefined): boolean {
  if (known === undefined) return false;
  return unlessGone(() => statSync(`/proc/${known.pid}/ns/net`).ino) === known.inode;
}

function ownLabels(
  labels: Readonly<Record<string, string>> | null | undefined,
): [string, string][] {
  return Object.entries(labels ?? {}).filter(([name]) => name.startsWith(LABEL_PREFIX));
}

/** A parent in a container has other mounts than the engine, but sees the host's first process. */
function onHost(path: string): string {
  return existsSync(path) ? path : `/proc/1/root${path}`;
}

function readHostFile(path: string): Promise<string | undefined> {
  return readFile(onHost(path), "utf8").catch(() => undefined);
}

function unreadable(resolvConf = ""): string {
  return `the agent cannot read its DNS servers in ${resolvConf}; give it the engine's folder at that path`;
}

function publishedBy({ NetworkSettings }: InspectedContainer): PublishedPort[] {
  const tcp = Object.entries(NetworkSettings?.Ports ?? {}).filter(([key]) => key.endsWith("/tcp"));
  const published = tcp.flatMap(([key, bindings]) =>
    (bindings ?? []).map(({ HostIp, HostPort }) => ({
      // Podman leaves the wildcard out.
      host: HostIp || "0.0.0.0",
      port: Number(HostPort),
      containerPort: Number.parseInt(key, 10),
    })),
  );
  return published.filter(({ host, port }) => isAddress(host) && isPort(port));
}

/** The engine names none for a container that has joined the network of another. */
function addressesOf({ NetworkSettings }: InspectedContainer, namespace: number): string[] {
  const networks = Object.values(NetworkSettings?.Networks ?? {});
  const named = [
    ...networks.map(({ IPAddress }) => IPAddress),
    ...networks.map(({ GlobalIPv6Address }) => GlobalIPv6Address),
  ].flatMap((address) => address || []);
  if (named.length > 0) return named;
  const found = within(namespace, currentAddresses);
  return found.sort((one, other) => Number(one.includes(":")) - Number(other.includes(":")));
}
