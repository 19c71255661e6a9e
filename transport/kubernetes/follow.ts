/** Keeps a copy of a collection of Kubernetes: one list, then watches that resume where the last has ended. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  ApiError,
  hasStatus,
  type KubernetesApi,
  type Listing,
  type ListOptions,
  withQuery,
} from "./api.ts";

/** The server ends each watch after one to two times this. */
const WATCH_MS = 60_000;
/** A watch that outlasts its term by this share has ended without a word. */
const OVERDUE_SHARE = 0.25;
const FIRST_RETRY_MS = 200;
const RETRY_MS_MAX = 5_000;
/** A watch that ends sooner, and without an event, counts as a failure. */
const BRIEF_WATCH_MS = 1_000;

export interface Watched {
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly resourceVersion?: string;
  };
}

export interface FollowOptions<Item> extends ListOptions<Item> {
  readonly signal: AbortSignal;
  /** Receives the whole collection, first after a complete list. Unchanged objects keep their identity. */
  readonly onChange: (items: readonly Item[], path: string) => void;
  /** Receives why the copy may be stale when that changes, and "" once it is current again. */
  readonly onProblem: (problem: string) => void;
  /** If given, it is called instead of onProblem when the server lacks the kind, which may come later. */
  readonly onAbsent?: () => void;
  readonly watchMs?: number;
}

/**
 * Resolves once the signal aborts. Until then, it outlasts every failure. Of several paths, which are
 * versions of one kind, it uses the first that the server has.
 */
export function follow<Item extends Watched>(
  api: KubernetesApi,
  paths: string | readonly string[],
  options: FollowOptions<Item>,
): Promise<void> {
  return new Follower(api, [paths].flat(), options).run();
}

class Follower<Item extends Watched> {
  readonly #api: KubernetesApi;
  readonly #paths: readonly string[];
  readonly #options: FollowOptions<Item>;
  #path = "";
  #items = new Map<string, Item>();
  /** Undefined if the next step is a list. */
  #version: string | undefined;
  #failures = 0;
  #problem = "";
  #isAbsent = false;

  constructor(api: KubernetesApi, paths: readonly string[], options: FollowOptions<Item>) {
    this.#api = api;
    this.#paths = paths;
    this.#options = options;
  }

  async run(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      let askedMs = 0;
      try {
        this.#version ??= await this.#list();
        const startedAt = performance.now();
        await this.#watch(this.#version);
        if (performance.now() - startedAt >= BRIEF_WATCH_MS) {
          this.#failures = 0;
          continue;
        }
      } catch (error) {
        if (signal.aborted) return;
        this.#onFailure(error as Error);
        if (error instanceof ApiError) askedMs = error.retryAfterMs;
      }
      const longestMs = Math.min(RETRY_MS_MAX, FIRST_RETRY_MS * 2 ** this.#failures);
      this.#failures += 1;
      const pauseMs = askedMs + longestMs * (0.5 + Math.random() / 2);
      await sleep(pauseMs, undefined, { signal }).catch(() => {});
    }
  }

  #onFailure(error: Error): void {
    // Only a list tries the other versions of the kind.
    const isRetired = hasStatus(error, 404) && this.#version !== undefined;
    // 410: the version is too old. 504: it is too new, as after a restore of the cluster's store.
    if (hasStatus(error, 404, 410, 504)) this.#version = undefined;
    if (hasStatus(error, 410) || (isRetired && this.#paths.length > 1)) return;
    const { onAbsent } = this.#options;
    const isAbsent = hasStatus(error, 404) && onAbsent !== undefined;
    this.#report(isAbsent ? "" : error.message);
    if (isAbsent && !this.#isAbsent) onAbsent();
    this.#isAbsent ||= isAbsent;
  }

  async #listAny([path = "", ...others]: readonly string[]): Promise<Listing<Item>> {
    this.#path = path;
    return await this.#api.list(path, this.#options).catch((error: unknown) => {
      if (hasStatus(error, 404) && others.length > 0) return this.#listAny(others);
      throw error;
    });
  }

  async #list(): Promise<string> {
    const { items, resourceVersion } = await this.#listAny(this.#paths);
    const former = this.#items;
    this.#items = new Map();
    for (const item of items) {
      const known = former.get(keyOf(item));
      const version = item.metadata.resourceVersion;
      const isSame = version !== undefined && known?.metadata.resourceVersion === version;
      this.#items.set(keyOf(item), isSame ? (known as Item) : item);
    }
    this.#isAbsent = false;
    this.#options.onChange([...this.#items.values()], this.#path);
    return resourceVersion;
  }

  async #watch(resourceVersion: string): Promise<void> {
    const { signal, watchMs = WATCH_MS, onChange } = this.#options;
    const termMs = watchMs * (1 + Math.random());
    const path = withQuery(this.#path, this.#options, {
      watch: "true",
      allowWatchBookmarks: "true",
      timeoutSeconds: `${Math.ceil(termMs / 1_000)}`,
      resourceVersion,
    });
    const answer = await this.#api.stream(path, termMs * (1 + OVERDUE_SHARE), signal);
    this.#report("");
    let rest = "";
    for await (const chunk of answer.setEncoding("utf8")) {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() as string;
      let isChanged = false;
      try {
        for (const line of lines) if (line.trim() !== "" && this.#take(line)) isChanged = true;
      } finally {
        if (isChanged) onChange([...this.#items.values()], this.#path);
      }
    }
  }

  /** Returns whether the event has changed the collection. */
  #take(line: string): boolean {
    const { type, object } = this.#read(line);
    if (type === "ERROR") {
      const { code = 0, message = "", details } = object as Status;
      const waitMs = (details?.retryAfterSeconds ?? 0) * 1_000;
      throw new ApiError(code, `watch ${this.#path}: ${code} ${message}`, waitMs);
    }
    const item = object as Item;
    this.#version = item.metadata.resourceVersion;
    this.#failures = 0;
    if (type === "DELETED") return this.#items.delete(keyOf(item));
    if (type !== "ADDED" && type !== "MODIFIED") return false;
    this.#items.set(keyOf(item), this.#options.trim?.(item) ?? item);
    return true;
  }

  #read(line: string): { readonly type: unknown; readonly object: unknown } {
    try {
      const { type, object } = JSON.parse(line) as { type: unknown; object: Watched };
      if (type === "ERROR" || typeof object.metadata.resourceVersion === "string") {
        return { type, object };
      }
    } catch {
      // It is reported below, like an event without a version.
    }
    // A resumed watch would send the same event again.
    this.#version = undefined;
    throw new ApiError(0, `watch ${this.#path}: an event is malformed`);
  }

  #report(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#options.onProblem(problem);
  }
}

interface Status {
  readonly code?: number;
  readonly message?: string;
  readonly details?: { readonly retryAfterSeconds?: number };
}

function keyOf({ metadata }: Watched): string {
  return `${metadata.namespace ?? ""}/${metadata.name}`;
}
