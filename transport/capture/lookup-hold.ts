/**
 * Holds a container's first lookup until its rules are loaded. An engine starts a program before it reports the container,
 * but every resolver first opens /etc/resolv.conf or /etc/hosts, which the engine mounts from a folder of that container.
 */
import { type FSWatcher, mkdirSync, readdirSync, statSync, watch } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { HOST_NAMESPACE } from "./contract.ts";
import type { ContainerFolders } from "./engine-client.ts";
import { Fanotify, type WaitingOpen } from "./fanotify.ts";
import { unlessGone } from "./namespaces.ts";

/** A container that cannot be captured starts this much later. */
const HOLD_MS_MAX = 10_000;
/** Each holds a descriptor. */
const HELD_OPENS_MAX = 256;
/** Podman makes a container's folder in two steps. */
const FOLDER_DELAYS_MS = [0, 5, 50];
const CONTAINER_ID = /^[0-9a-f]{64}$/;

/** Resolves once the network namespace with this inode is captured, or is known to have no labelled container. */
export type WhenSettled = (inode: number) => Promise<"captured" | "unlabelled">;

/**
 * While a folder is watched, any open of its files waits for this thread. So this thread must not open one synchronously.
 */
export class LookupHold {
  readonly #whenSettled: WhenSettled;
  readonly #fanotify = new Fanotify((open) => void this.#hold(open));
  readonly #ownInode = statSync(HOST_NAMESPACE).ino;
  #folders: ContainerFolders | undefined;
  #newFolders: FSWatcher | undefined;
  /** By id: true while the engine has not listed it. */
  readonly #watched = new Map<string, boolean>();
  #heldOpens = 0;

  /** Throws if the system cannot hold opens. */
  constructor(whenSettled: WhenSettled) {
    this.#whenSettled = whenSettled;
  }

  /** Watches each container from its creation, when its labels are not known yet. Throws if the folder is out of reach. */
  follow(folders: ContainerFolders): void {
    this.#newFolders?.close();
    this.#folders = folders;
    // Podman makes it with its first container.
    mkdirSync(folders.parent, { recursive: true, mode: 0o700 });
    this.#newFolders = watch(folders.parent, (_change, id) => {
      if (id !== null && CONTAINER_ID.test(id) && !this.#watched.has(id)) void this.#watchNew(id);
    }).on("error", () => {});
  }

  /** `listed`: the ids of all containers. `wanted`: those whose files a labelled container uses. */
  update(listed: ReadonlySet<string>, wanted: ReadonlySet<string>): void {
    if (this.#folders === undefined) return;
    const { parent } = this.#folders;
    const existing = new Set(unlessGone(() => readdirSync(parent)));
    for (const [id, isNew] of this.#watched) {
      if (wanted.has(id) || (isNew && existing.has(id) && !listed.has(id))) continue;
      this.#watched.delete(id);
      this.#mark("unwatch", id);
    }
    for (const id of wanted) if (this.#mark("watch", id)) this.#watched.set(id, false);
  }

  async #watchNew(id: string): Promise<void> {
    for (const delayMs of FOLDER_DELAYS_MS) {
      if (delayMs > 0) await delay(delayMs);
      if (!this.#mark("watch", id)) continue;
      this.#watched.set(id, true);
      return;
    }
  }

  /** Fails if the folder is gone, or the system has no more marks. That container's start is then reported if it is late. */
  #mark(action: "watch" | "unwatch", id: string): boolean {
    const { parent = "", inner = "" } = this.#folders ?? {};
    try {
      this.#fanotify[action](join(parent, id, inner));
      return true;
    } catch {
      return false;
    }
  }

  async #hold({ pid, allow }: WaitingOpen): Promise<void> {
    const inode = unlessGone(() => statSync(`/proc/${pid}/ns/net`).ino);
    if (inode === undefined || inode === this.#ownInode || this.#heldOpens >= HELD_OPENS_MAX) {
      allow(false);
      return;
    }
    this.#heldOpens += 1;
    const ended = new AbortController();
    const timeout = delay(HOLD_MS_MAX, "late", { signal: ended.signal });
    const outcome = await Promise.race([this.#whenSettled(inode), timeout]);
    ended.abort();
    this.#heldOpens -= 1;
    // A labelled container may still join the network of one without labels, and share its files.
    allow(outcome !== "unlabelled");
  }
}
