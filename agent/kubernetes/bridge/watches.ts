/** The watches of a bridge, and why any of them is not current. */
import { setMaxListeners } from "node:events";
import type { Logger } from "pino";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { type FollowOptions, follow } from "../../../transport/kubernetes/follow.ts";
import type { KubernetesObject } from "../objects.ts";

export class Watches {
  readonly #api: KubernetesApi;
  readonly #logger: Logger;
  readonly #stopped = new AbortController();
  readonly #problems = new Map<unknown, string>();

  constructor(api: KubernetesApi, logger: Logger) {
    this.#api = api;
    this.#logger = logger;
    // Each watch listens to it.
    setMaxListeners(0, this.#stopped.signal);
  }

  get problems(): readonly string[] {
    return [...this.#problems.values()];
  }

  add<Item extends KubernetesObject>(
    paths: string | readonly string[],
    options: Omit<FollowOptions<Item>, "signal" | "onProblem">,
  ): void {
    const onProblem = (problem: string) => {
      if (problem === "") this.#problems.delete(paths);
      else {
        if (this.#problems.size === 0) this.#logger.warn(`cannot watch the cluster: ${problem}`);
        this.#problems.set(paths, problem);
      }
    };
    void follow(this.#api, paths, { ...options, onProblem, signal: this.#stopped.signal });
  }

  stop(): void {
    this.#stopped.abort();
  }
}
