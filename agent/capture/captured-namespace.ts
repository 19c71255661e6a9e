/** The listeners, DNS servers and rules of one network namespace. */
import { closeSync } from "node:fs";
import {
  CAPTURE_PORT,
  type NamespaceRules,
  RESOLVERS_MAX,
} from "../../transport/capture/contract.ts";
import type { ParentLink } from "../../transport/capture/parent-link.ts";
import type { OpenServiceListener, ServiceListener } from "../listeners/service-listener.ts";
import {
  type CapturedCaller,
  isGuarding,
  type NamespaceState,
  type WantedNamespace,
} from "./wanted.ts";

export interface NamespaceSeams {
  readonly parent: Pick<ParentLink, "ask"> & Partial<Pick<ParentLink, "callerProblem">>;
  readonly openListener: OpenServiceListener;
  /** Throws if the agent's certificate does not permit the workload. */
  readonly refuseForeign: (workload: string) => void;
  /** Answers the queries that the namespace sends to these servers. */
  readonly openDns: (
    path: string,
    resolvers: readonly string[],
    workload: string | undefined,
  ) => Promise<Closable>;
  /** The namespace may have looked up names before it was captured. */
  readonly onLate?: (path: string) => void;
  readonly drainTimeoutMs: number;
}

export interface Closable {
  close(): Promise<void>;
}

interface OpenPort {
  readonly listener: ServiceListener;
  /** Threads listen on copies; this one is kept for a thread that restarts. */
  readonly descriptor: number;
}

const NO_RULES: NamespaceRules = {
  isCapturing: false,
  guardedPorts: [],
  hostAddresses: [],
  resolvers: [],
};

/** Calls of its methods must not overlap, except with the draining that they leave behind. */
export class CapturedNamespace {
  state: NamespaceState;
  readonly #path: string;
  readonly #seams: NamespaceSeams;
  readonly #ports: OpenPort[] = [];
  #dns: Closable | undefined;
  /** What the open sockets were opened for, and what the rules were loaded for. */
  #opened = "";
  #loaded = "";
  readonly #draining = new Map<ServiceListener, Promise<void>>();

  constructor({ path, name }: Pick<WantedNamespace, "path" | "name">, seams: NamespaceSeams) {
    this.#path = path;
    this.#seams = seams;
    this.state = { path, name, workload: "", state: "waiting", problem: "it is being set up" };
  }

  get isDrained(): boolean {
    return this.#draining.size === 0;
  }

  /** Never rejects: `state` tells the outcome. `targetsVersion` changes with the parent's targets. */
  async apply(
    wanted: WantedNamespace,
    hostAddresses: readonly string[],
    targetsVersion: number,
    verify: boolean,
  ): Promise<void> {
    const { path, name, caller, guardedPorts, openPorts, isExcluded = false } = wanted;
    const resolvers = wanted.resolvers?.slice(0, RESOLVERS_MAX) ?? [];
    // Sockets come first: a call that finds none is repeated only after a second.
    const waiting = isExcluded ? "" : await problemOf(this.#open(caller, resolvers));
    const rules: NamespaceRules = {
      isCapturing: !isExcluded,
      guardedPorts,
      openPorts,
      hostAddresses: isGuarding(wanted) ? hostAddresses : [],
      // The host's other names must not depend on a server that could not be opened.
      resolvers:
        waiting !== "" && caller !== undefined && caller.workload === undefined ? [] : resolvers,
    };
    const failure = await problemOf(this.#load(rules, targetsVersion, verify));
    if (isExcluded) await this.#closeSockets();
    const settled = isExcluded ? "excluded" : "captured";
    const state = failure !== "" ? "failed" : waiting !== "" ? "waiting" : settled;
    this.state = {
      path,
      name,
      workload: caller?.workload ?? "",
      state,
      problem: failure || waiting,
    };
  }

  /** Captures no further calls. The rules stay for open connections, whose addresses they translate. */
  async release(): Promise<void> {
    if (this.#ports.length > 0) await problemOf(this.#load(NO_RULES, 0, false));
    await this.#closeSockets();
  }

  async removeRules(): Promise<void> {
    this.#loaded = "";
    await this.#seams.parent.ask({ kind: "unload", path: this.#path });
  }

  retire(): void {
    for (const { listener } of this.#ports) listener.retire();
  }

  /** Open connections continue until they are idle, or the time for draining is over. DNS is still answered. */
  async stopListening(): Promise<void> {
    const ports = this.#ports.splice(0);
    this.#opened = "";
    for (const port of ports) this.#draining.set(port.listener, this.#drain(port));
    await Promise.all(ports.map(({ listener }) => listener.stopListening()));
  }

  async drained(): Promise<void> {
    await Promise.all(this.#draining.values());
  }

  async close(): Promise<void> {
    await this.#closeSockets();
    await Promise.all([...this.#draining.keys()].map((listener) => listener.close()));
  }

  async #closeSockets(): Promise<void> {
    const dns = this.#dns;
    this.#dns = undefined;
    await Promise.all([dns?.close(), this.stopListening()]);
  }

  async #drain({ listener, descriptor }: OpenPort): Promise<void> {
    const drained = listener.drain();
    closeSync(descriptor);
    const timer = setTimeout(() => void listener.close(), this.#seams.drainTimeoutMs);
    await drained;
    clearTimeout(timer);
    this.#draining.delete(listener);
  }

  async #open(caller: CapturedCaller | undefined, resolvers: readonly string[]): Promise<void> {
    const key = JSON.stringify([caller?.workload, caller?.pod, caller === undefined, resolvers]);
    if (key !== this.#opened) await this.#closeSockets();
    if (caller === undefined) throw new Error("it is not known yet who calls from it");
    const { workload } = caller;
    if (workload !== undefined) this.#seams.refuseForeign(workload);
    if (key === this.#opened) return;
    try {
      await this.#listen(caller);
      if (resolvers.length > 0)
        this.#dns = await this.#seams.openDns(this.#path, resolvers, workload);
      this.#opened = key;
    } catch (error) {
      await this.#closeSockets();
      throw error;
    }
  }

  async #listen({ workload, pod }: CapturedCaller): Promise<void> {
    const { parent, openListener } = this.#seams;
    const descriptors = await parent.ask({ kind: "listen", path: this.#path });
    const name = `capture:${workload ?? "host"}`;
    try {
      for (const host of ["127.0.0.1", "::1"]) {
        const [descriptor] = descriptors;
        if (descriptor === undefined) return;
        const captured = { descriptor, workload, pod };
        const listener = await openListener({ host, port: CAPTURE_PORT }, name, { captured });
        this.#ports.push({ listener, descriptor });
        descriptors.shift();
      }
    } finally {
      for (const unused of descriptors) closeSync(unused);
    }
  }

  async #load(rules: NamespaceRules, targetsVersion: number, verify: boolean): Promise<void> {
    const key = JSON.stringify([rules, targetsVersion]);
    if (key === this.#loaded && !verify) return;
    this.#loaded = "";
    const isLate = await this.#seams.parent.ask({ kind: "load", path: this.#path, rules, verify });
    if (isLate) this.#seams.onLate?.(this.#path);
    this.#loaded = key;
  }
}

/** Resolves with "" if the work succeeds. */
export function problemOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "",
    (error: Error) => error.message,
  );
}
