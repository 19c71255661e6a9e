/**
 * Finds out that the mesh is being removed from the cluster. All agents must learn it at the same time, which a signal
 * from their kubelets does not achieve, and also if their permissions go first. In doubt, the rules stay, and with them
 * the protection.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { follow } from "../../../transport/kubernetes/follow.ts";
import type { DataObject } from "../installation.ts";
import type { KubernetesObject, Namespace } from "../objects.ts";
import { daemonSetIn, REMOVAL_ANNOTATION } from "../uninstall.ts";

const ANSWER_MS_MAX = 3_000;

export class Removal {
  readonly #api: KubernetesApi;
  readonly #system: string;
  readonly #onBegin: () => void;
  readonly #stopped = new AbortController();
  #hasBegun = false;
  #isMapGone = false;
  #announced: string | undefined;

  /** `system`: the agents' namespace. `onBegin` is called at most once. */
  constructor(api: KubernetesApi, system: string, onBegin: () => void) {
    this.#api = api;
    this.#system = system;
    this.#onBegin = onBegin;
    void follow<Namespace>(api, "/api/v1/namespaces", {
      fieldSelector: `metadata.name=${system}`,
      signal: this.#stopped.signal,
      // The watches of the other kinds report the same problems.
      onProblem: () => {},
      onChange: ([own]) => {
        if (own?.metadata.deletionTimestamp !== undefined) this.#begin();
      },
    });
  }

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Takes each version of the chart's ConfigMap. A watch of the DaemonSet would send every agent each step of an upgrade. */
  notice(map: DataObject | undefined): void {
    this.#isMapGone = map === undefined;
    const announced = map?.metadata.annotations?.[REMOVAL_ANNOTATION];
    if (announced !== undefined && announced !== this.#announced) void this.check();
    this.#announced = announced;
  }

  /** Asks the API server. */
  async check(): Promise<void> {
    if (this.#hasBegun) return;
    try {
      const signal = AbortSignal.timeout(ANSWER_MS_MAX);
      const found = await this.#api.find<KubernetesObject>(daemonSetIn(this.#system), signal);
      const { deletionTimestamp, finalizers = [] } = found?.metadata ?? {};
      const isGoing = deletionTimestamp !== undefined && !finalizers.includes("orphan");
      if (found === undefined || isGoing) this.#begin();
    } catch (error) {
      if (!hasStatus(error, 401, 403)) return;
      // Open watches outlive the permissions, and show whether the rest of the chart follows these.
      if (!this.#isMapGone) await sleep(ANSWER_MS_MAX);
      if (this.#isMapGone) this.#begin();
    }
  }

  stop(): void {
    this.#stopped.abort();
  }

  #begin(): void {
    if (this.#hasBegun || this.#stopped.signal.aborted) return;
    this.#hasBegun = true;
    this.#onBegin();
  }
}
