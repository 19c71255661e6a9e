/**
 * The data threads of an agent, seen from its main thread. It starts them, tells them about the mesh, and
 * replaces one that has crashed.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { RECORDS_LATE_MS_MAX } from "../../core/limits.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { NodeId } from "../../core/types.ts";
import type { InstanceView } from "../../core/view.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import { type HostPort, parseHostPort } from "../../transport/addresses.ts";
import { listenFailure } from "../../transport/http/listener-server.ts";
import {
  createLinkTransport,
  type LinkTransportOptions,
  type RunningLinkTransport,
} from "../../transport/link/link-transport.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import { listenAt } from "../listeners/listen.ts";
import type { ListenerTarget, ServiceListener } from "../listeners/service-listener.ts";
import { inheritedProxy } from "../systemd.ts";
import type { Log } from "../telemetry/log.ts";
import { attachThreads } from "./attached-threads.ts";
import type { Attachment, DataPlane, DataPlaneSources, ThreadsStatus } from "./data-plane.ts";
import { EndedCounts, worstBreaker } from "./merged-state.ts";
import type { ListenerData, Step, ThreadSetup, ThreadState, ToData } from "./messages.ts";
import { CAN_SHARE_PORTS, heldElsewhere, reservePort } from "./reserved-port.ts";
import { createSharedMemory, MemoryNumbers } from "./shared-memory.ts";
import { createThreadMetrics } from "./thread-metrics.ts";
import { type ReportSources, ThreadReports } from "./thread-reports.ts";
import { trustData } from "./thread-trust.ts";
import type { WholeUpdate } from "./thread-updates.ts";
import { ThreadUpdates } from "./thread-updates.ts";
import { ThreadWorker } from "./thread-worker.ts";

/** A thread that crashes again soon is restarted later each time. */
const RESTART_MS = 100;
const RESTART_MS_MAX = 5_000;
const STABLE_MS = 30_000;

type FixedSetup = Omit<
  ThreadSetup,
  "thread" | "now" | "monotonicNs" | "trust" | "updates" | "listeners"
>;

const SETTLED_MS_MAX = 1_000;

export class DataThreads implements DataPlane {
  readonly recordsLateMs = RECORDS_LATE_MS_MAX;
  readonly updates: ThreadUpdates;
  readonly shared: MemoryNumbers;
  /** What threads that have crashed had counted. */
  readonly #ended = new EndedCounts();
  readonly #setup: FixedSetup;
  readonly #trust: Trust;
  readonly #log: Log;
  readonly #wanted: number;
  readonly #problem: string;
  /** For applications. */
  readonly #listeners = new Map<number, ListenerData>();
  readonly #workers = new Map<number, ThreadWorker>();
  /** What was reported before `attach`. */
  readonly #early: (() => void)[] = [];
  #reports: ThreadReports | undefined;
  #node: ReportSources["node"] | undefined;
  #dataLoop: DataLoop = { loop: "net", problem: "" };
  #lastListener = 0;
  #restarts = 0;
  #pauseMs = RESTART_MS;
  #isOpen = false;
  /** The agent leaves or stops: threads are not replaced. */
  #isEnding = false;

  private constructor(setup: FixedSetup, trust: Trust, log: Log, wanted: number) {
    this.#setup = setup;
    this.#trust = trust;
    this.#log = log;
    this.#wanted = CAN_SHARE_PORTS ? wanted : 1;
    this.#problem =
      this.#wanted === wanted ? "" : "this system does not let several threads listen on a port";
    this.shared = new MemoryNumbers(setup.memory, 0);
    this.updates = new ThreadUpdates(setup.self, (message) => this.#tellAll(message));
    this.tellTrust();
  }

  /** Resolves once they listen. Rejects with `address_in_use` or `config_invalid`. */
  static async start(
    config: AgentConfig,
    trust: Trust,
    log: Log,
    count: number,
  ): Promise<DataThreads> {
    const { linkBind, dataLoop, namespace, sampledShare, egress } = config;
    const reserved = await listenAt(linkBind, "--link-bind", reservePort);
    try {
      const setup: FixedSetup = {
        dataLoop,
        namespace,
        sampledShare,
        propagation: config.propagation,
        drainTimeoutMs: config.drainTimeoutMs,
        allowedHosts: config.allowedHosts,
        kubernetesNames: config.kubernetesNames,
        trustedProxies: config.trustedProxies,
        memory: createSharedMemory(),
        self: trust.identity.id,
        privateKey: trust.identity.privateKey.raw,
        mesh: trust.mesh,
        link: reserved.address,
        isShared: CAN_SHARE_PORTS,
      };
      const threads = new DataThreads(setup, trust, log, count);
      threads.update({ kind: "egress", egress });
      await threads.#startAll();
      return threads;
    } finally {
      reserved.release();
    }
  }

  get dataLoop(): DataLoop {
    return this.#dataLoop;
  }

  status(): ThreadsStatus {
    const running = this.states().length;
    return { running, wanted: this.#wanted, restarts: this.#restarts, problem: this.#problem };
  }

  /** What the running threads were doing a moment ago. */
  states(): readonly ThreadState[] {
    return [...this.#workers.values()].flatMap(({ state }) => (state === undefined ? [] : [state]));
  }

  /** The main thread only dials: the data threads listen for other agents. */
  openLinks(options: Omit<LinkTransportOptions, "bind">): Promise<RunningLinkTransport> {
    return createLinkTransport({ ...options, bind: this.#setup.link, listening: "elsewhere" });
  }

  attach(sources: DataPlaneSources): Attachment {
    const reports = new ThreadReports(sources);
    this.#node = sources.node;
    this.#reports = reports;
    for (const handle of this.#early.splice(0)) handle();
    createThreadMetrics(sources.registry, () => this.status());
    return attachThreads(this, reports, sources);
  }

  update(change: WholeUpdate): void {
    this.updates.set(change);
  }

  snapshots(): readonly DataSnapshot[] {
    const own = this.#node === undefined ? [] : [this.#node().snapshot()];
    return this.#ended.addedTo([...own, ...this.states()]);
  }

  breakerOf(instance: InstanceView): BreakerState {
    const own = this.#node?.().requests.breakerOf(instance) ?? "closed";
    return worstBreaker([own, ...(this.#reports?.breakersOf(instance) ?? [])]);
  }

  /** A thread that does not respond in time is not waited for. */
  async settled(timeoutMs = SETTLED_MS_MAX): Promise<void> {
    const timeout = Promise.withResolvers<void>();
    const timer = setTimeout(timeout.resolve, timeoutMs);
    await Promise.race([this.ask({ kind: "settle" }), timeout.promise]);
    clearTimeout(timer);
    // Their records are read after the turn in which they arrive.
    await nextTurn();
  }

  /** After a change of the certificate, the trusted roots or the revoked certificates. */
  tellTrust(): void {
    this.updates.set({ kind: "trust", trust: trustData(this.#trust) });
  }

  /** A member is dead or has left. */
  tellGone(peer: NodeId, isDead: boolean): void {
    this.#tellAll({ kind: "gone", peer, isDead });
  }

  async listen(
    { host, port }: HostPort,
    name: string,
    target?: ListenerTarget,
  ): Promise<ServiceListener> {
    const descriptor = target === undefined ? inheritedProxy(process.env, process.pid) : undefined;
    const isGuest = target !== undefined && "service" in target && target.isGuest === true;
    const isCaptured = target !== undefined && "captured" in target;
    const reserved =
      descriptor !== undefined || isGuest || isCaptured
        ? heldElsewhere(host, port)
        : await reservePort(host, port).catch((error: Error) => {
            throw listenFailure(host, port, error);
          });
    const { address } = reserved;
    this.#lastListener += 1;
    const listener = this.#lastListener;
    const opened = { name, target, listener, address, descriptor };
    this.#listeners.set(listener, opened);
    const step = { kind: "listen", ...opened } as const;
    const failures = await Promise.all([...this.#workers.values()].map((each) => each.ask(step)));
    reserved.release();
    const end = (kind: "drain" | "close") => {
      this.#listeners.delete(listener);
      reserved.end();
      return this.ask({ kind, listener });
    };
    const failure = failures.find((each) => each !== undefined);
    if (failure !== undefined) {
      await end("close");
      throw failure;
    }
    return {
      address,
      port: parseHostPort(address)?.port ?? port,
      retire: () => void this.ask({ kind: "retire", listener }),
      stopListening: () => this.ask({ kind: "stopListening", listener }),
      drain: () => end("drain"),
      close: () => end("close"),
    };
  }

  async open(): Promise<void> {
    this.#isOpen = true;
    await this.ask({ kind: "open" });
  }

  /** Resolves once all threads have taken this step, and thus know everything that they were told before. */
  async ask(step: Step): Promise<void> {
    if (step.kind === "refuse" || step.kind === "stop") this.#isEnding = true;
    await Promise.all([...this.#workers.values()].map((worker) => worker.ask(step)));
  }

  async stop(): Promise<void> {
    await this.ask({ kind: "stop" });
    await this.#terminateAll();
  }

  async #startAll(): Promise<void> {
    const numbers = Array.from({ length: this.#wanted }, (_, at) => at + 1);
    try {
      const [first] = await Promise.all(numbers.map((thread) => this.#start(thread).ready));
      if (first !== undefined) this.#dataLoop = first.dataLoop;
    } catch (error) {
      this.#isEnding = true;
      await this.#terminateAll();
      throw error;
    }
  }

  #start(thread: number): ThreadWorker {
    const setup: ThreadSetup = {
      ...this.#setup,
      thread,
      trust: trustData(this.#trust),
      updates: this.updates.whole(),
      listeners: [...this.#listeners.values()],
      now: performance.now(),
      monotonicNs: process.hrtime.bigint(),
    };
    const startedAt = performance.now();
    const worker: ThreadWorker = new ThreadWorker(setup, {
      onMessage: (message) => {
        const handle = () => this.#reports?.onMessage(message, worker);
        if (this.#reports === undefined) this.#early.push(handle);
        else handle();
      },
      onEnded: (error) => this.#onEnded(thread, error, performance.now() - startedAt),
    });
    this.#workers.set(thread, worker);
    if (this.#isOpen) void worker.ask({ kind: "open" });
    return worker;
  }

  /** The others continue with its share of new connections until it is replaced. */
  #onEnded(thread: number, error: Error | undefined, livedMs: number): void {
    this.#ended.add(this.#workers.get(thread)?.state);
    this.#workers.delete(thread);
    this.shared.forget(thread);
    this.#reports?.onThreadEnded(thread);
    if (this.#isEnding) return;
    this.#restarts += 1;
    this.#pauseMs = livedMs > STABLE_MS ? RESTART_MS : Math.min(2 * this.#pauseMs, RESTART_MS_MAX);
    const what = `data thread ${thread} has crashed; its requests were cut off, and it is restarted`;
    this.#log.root.error({ err: error, thread }, what);
    setTimeout(() => this.#restart(thread), this.#pauseMs).unref();
  }

  #restart(thread: number): void {
    if (this.#isEnding) return;
    const worker = this.#start(thread);
    worker.ready.catch(async (error: unknown) => {
      this.#log.root.error({ err: error, thread }, `cannot restart data thread ${thread}`);
      await worker.terminate();
      this.#onEnded(thread, undefined, 0);
    });
  }

  #tellAll(message: ToData): void {
    for (const worker of this.#workers.values()) worker.tell(message);
  }

  async #terminateAll(): Promise<void> {
    await Promise.all([...this.#workers.values()].map((worker) => worker.terminate()));
  }
}
